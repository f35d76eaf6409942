/* The TCP rules of a pg_hba.conf as sets of logins, which init compares with each other. Pure.
 * proxy/core/hba matches single logins instead.
 *
 * A list of rules is text: a line for each, with the fields of struct init_rule between tabs. */
#ifndef TANIST_CORE_INIT_RULE_H
#define TANIST_CORE_INIT_RULE_H

#include "replication/base/str.h"

/* The slices are borrowed, and have the syntax of pg_hba.conf. */
struct init_rule {
    /* Its line; 0: it stands in an included file. For a new rule this is the line before which it
     * goes, and 0 is the end of the file. */
    unsigned line;
    struct slice type, databases, users, network, method, options;
};

enum init_method {
    INIT_METHOD_REJECT = 1,
    INIT_METHOD_TRUST,
    /* The role's stored password decides. */
    INIT_METHOD_STORED,
    /* ldap, pam, radius or bsd. */
    INIT_METHOD_EXTERNAL,
    /* The client needs something that tanist cannot pass on, such as a certificate. */
    INIT_METHOD_OTHER
};

/* Reads the first rule of *list, and moves *list behind it. Returns false at the end. */
bool init_rule_next(const char **list, struct init_rule *r) MUST_CHECK;

/* Appends the rule to a list. */
void init_rule_append(const struct init_rule *r, struct strbuf *list);

/* Appends the rule as in pg_hba.conf, without a newline and without its options, which may hold a
 * password. */
void init_rule_format(const struct init_rule *r, struct strbuf *b);

/* Returns the kind of the rule's method. */
enum init_method init_rule_method(const struct init_rule *r);

/* Returns true if the rule's type applies to a connection with or without TLS. */
bool init_rule_carries(const struct init_rule *r, bool tls);

/* Returns true if the rule is known to apply to all of a network or address. */
bool init_rule_contains(const struct init_rule *r, struct slice network);

/* Returns true if only the server can tell the rule's addresses: a host name, samehost or samenet. */
bool init_rule_is_by_name(const struct init_rule *r);

/* Returns true if r is known to name every database and role of `inner`. */
bool init_rule_covers(const struct init_rule *r, const struct init_rule *inner);

/* Returns true if the rules may have a database and a role in common. */
bool init_rule_overlaps(const struct init_rule *a, const struct init_rule *b);

/* Narrows the rule to one database and one role. Returns false if it has no such plain names. */
bool init_rule_sample(struct init_rule *r) MUST_CHECK;

#endif
