/* In a password check, tanist logs in to a node with a client's password (pool/password_check.h).
 * This file decides which node is asked, and what its answer means. Pure. */
#ifndef TANIST_CORE_PASSWORD_RESULT_H
#define TANIST_CORE_PASSWORD_RESULT_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "replication/core/topology.h"
#include "creds.h"
#include "login_order.h"
#include "raw_name.h"

enum password_result {
    PASSWORD_NONE = 0,
    PASSWORD_ACCEPTED,
    PASSWORD_REFUSED,    /* the authentication failed */
    PASSWORD_UNCHECKED,  /* the node has not checked the password, and the operator must act */
    PASSWORD_DENIED,     /* the node refuses the login for another lasting reason */
    PASSWORD_UNAVAILABLE /* another node, or a later login, may do better */
};

struct password_outcome {
    enum password_result result;
    /* An acceptance has the least that logs in again. For CRED_PASSWORD that is only the kind. */
    struct creds creds;
    /* Every other result has a reason. */
    struct err err;
};

/* Sets of the ways in which a node can ask for a password. */
enum {
    PASSWORD_BY_SCRAM = 1 << CRED_SCRAM,
    PASSWORD_BY_MD5 = 1 << CRED_MD5,
    PASSWORD_BY_CLEARTEXT = 1 << CRED_PASSWORD,
    PASSWORD_BY_ANY = PASSWORD_BY_SCRAM | PASSWORD_BY_MD5 | PASSWORD_BY_CLEARTEXT
};

/* All but the password that a result depends on. Zero it first: its bytes are hashed. */
struct login_subject {
    uint8_t cluster;
    /* PASSWORD_BY_*: a node that asks in another way checks another password than the client's rule means. */
    uint8_t methods;
    /* pg_hba.conf has separate lines for physical replication. */
    bool physical;
    /* The session will not be of this user in this database, so the user needs no right to it. */
    bool password_only;
    char user[RAW_NAME_MAX + 1], database[RAW_NAME_MAX + 1];
};

/* The keyed hash of a subject and a password. Returns 0 or ERR_STATE. */
int password_result_hash(const struct crypto_key *key, const struct login_subject *s,
                         struct slice password, struct crypto_key *out) MUST_CHECK;

/* Returns the node to ask: the primary, else a replica that serves reads; -1 if there is none. Bit i of tried excludes node i. */
int password_result_node(const struct topology *t, uint64_t tried);

/* Checks a node's first authentication request (enum auth_code); login_order.h checks the rest. Returns what it asks for, or
 * CRED_NONE and an error for password_result_of_error() if the node would not check the password that the subject means. */
enum cred_kind password_result_asked(const struct login_subject *s, uint32_t request,
                                     struct err *e);

/* What the failure e of a login means, which had come as far as `order`. Its first request has passed password_result_asked(). */
enum password_result password_result_of_error(const struct login_subject *s, const struct err *e,
                                              enum login_order order);

#endif
