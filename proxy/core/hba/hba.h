/* The rules of a pg_hba.conf and the user name maps of a pg_ident.conf, as one set, and the matching of a login against them.
 * hba_file.h builds a set from text, hba_rows.h from a server's views. A set that is built does not change and is counted by
 * references: any thread may match. No sockets, files or clock; matching allocates only to run a regular expression. */
#ifndef TANIST_CORE_HBA_H
#define TANIST_CORE_HBA_H

#include <stdint.h>

#include "replication/base/attrs.h"

struct hba;
struct sockaddr;

enum hba_method {
    HBA_REJECT = 1,
    HBA_TRUST,
    HBA_SCRAM,
    HBA_MD5,
    HBA_PASSWORD,
    HBA_CERT,
    HBA_PEER,
    HBA_SERVER, /* ldap, pam, radius, bsd: a login to a node judges the password */
    HBA_OTHER   /* gss, sspi, ident, oauth: the rule is unsupported */
};

enum hba_clientcert { HBA_CLIENTCERT_OFF, HBA_CLIENTCERT_VERIFY_CA, HBA_CLIENTCERT_VERIFY_FULL };

/* One line. The strings belong to the set. */
struct hba_rule {
    const char *file;
    int line;
    const char *text; /* the line, with no options but map, clientcert and clientname */
    enum hba_method method;
    const char *method_name;        /* "ldap" */
    enum hba_clientcert clientcert; /* HBA_CERT implies verify-full */
    bool clientname_dn;             /* the certificate's name is its DN, not its CN */
    bool needs_crl;                 /* the server checks the certificate against revocation lists */
    const char *map;                /* NULL: none */
    bool by_address;                /* it applies to some TCP addresses and not to all */
    bool trust_withheld;            /* it says trust, but the method is md5: see hba_rows.h */
    const char *unsupported;        /* why it cannot be honoured and what to do; NULL: it can */
};

/* One line of a user name map. */
struct hba_mapping {
    const char *file;
    int line;
    const char *unsupported;
};

enum hba_family { HBA_UNIX, HBA_IPV4, HBA_IPV6 };

struct hba_address {
    enum hba_family family;
    uint8_t bytes[16]; /* IPv4 uses the first four, and the others are zero */
};

struct hba_interface {
    struct hba_address address, mask;
};

/* The roles that a user is a member of, directly or not, with the user itself; none if there is no such user. A superuser is a
 * member only of what it was granted. */
struct hba_roles {
    const char *const *names;
    int n;
};

struct hba_login {
    const char *user, *database;
    struct hba_address address;
    bool tls;
    bool physical_replication;              /* replication=true; not replication=database */
    const struct hba_roles *roles;          /* NULL: not looked up */
    const struct hba_interface *interfaces; /* for samehost and samenet; NULL: unknown */
    int n_interfaces;
};

enum hba_outcome {
    HBA_NO_MATCH = 1, /* refuse: no line applies */
    HBA_MATCH,        /* the line decides; a rule's method may be HBA_REJECT */
    HBA_UNSUPPORTED,  /* refuse: a line that cannot be honoured might apply */
    HBA_NEEDS_ROLES /* the line depends on login.roles, which is NULL: look them up and ask again */
};

/* Everything is borrowed from the set. */
struct hba_result {
    enum hba_outcome outcome;
    const char *file; /* of the line; NULL: no line */
    int line;
    const struct hba_rule *rule; /* NULL for HBA_NO_MATCH, and from hba_map_user() */
    const char *reason;          /* for HBA_UNSUPPORTED */
};

/* Finds the first rule that applies to a login. */
struct hba_result hba_match(const struct hba *h, const struct hba_login *login);

/* Does the same for the first database that admits the login, if login->database does not. A line that only needs the role's password
 * is preferred. Without such a database, the result is that of login->database. */
struct hba_result hba_match_any_database(const struct hba *h, const struct hba_login *login);

/* Returns true if a line applies, and does not reject. */
bool hba_result_admits(const struct hba_result *r);

/* May system_user (a certificate's name, or the peer's user) log in as login->user? Without a map (NULL) the two names must be
 * equal. Only the user and the roles of the login are read. */
struct hba_result hba_map_user(const struct hba *h, const char *map, const char *system_user,
                               const struct hba_login *login);

/* An IPv4 address that came over an IPv6 socket becomes IPv4. Whatever is neither (NULL too) is HBA_UNIX. */
struct hba_address hba_address_of(const struct sockaddr *address);
/* Returns true for 127.0.0.0/8 and ::1. */
bool hba_address_is_loopback(const struct hba_address *a);
/* As hba_address_of, for a numeric address as text. False: it is none. */
bool hba_address_parse(const char *text, struct hba_address *out) MUST_CHECK;

/* Returns an empty set, which matches nothing, with one reference; NULL without memory. */
struct hba *hba_new(void);
void hba_ref(struct hba *h);
/* h may be NULL. */
void hba_unref(struct hba *h);

/* From now on a login must pass both sets, because either may be the one that a server uses. Takes `other`. Neither set may be shared
 * or restricted yet. hba_rule_at() and hba_mapping_at() still show only h. */
void hba_restrict(struct hba *h, struct hba *other);

/* Does any line have +group or samerole? samehost or samenet? */
bool hba_needs_roles(const struct hba *h);
bool hba_needs_interfaces(const struct hba *h);

/* The lines in their order, from 0; NULL behind the last. Borrowed. */
const struct hba_rule *hba_rule_at(const struct hba *h, int i);
const struct hba_mapping *hba_mapping_at(const struct hba *h, int i);

#endif
