/* A value of the login cache. It is immutable once its source has filled it, and the last reference
 * wipes it. Any thread. */
#ifndef TANIST_METADATA_LOGIN_VALUE_H
#define TANIST_METADATA_LOGIN_VALUE_H

#include <stdatomic.h>

#include "proxy/core/hba/hba.h"
#include "proxy/core/password_result.h"

/* What auth_query says about a role. Only the last two have a verifier. */
enum role_standing {
    STANDING_UNKNOWN = 0,
    STANDING_NO_PASSWORD,
    STANDING_EXPIRED,
    STANDING_NO_LOGIN,
    STANDING_GOOD,
    STANDING_NR
};

struct login_value {
    _Atomic uint32_t refs;
    /* The role, or its verifier, was found. A full cache gives up other values first. */
    bool exists;
    /* The value may serve logins that begin later. */
    bool reusable;
    /* The OID of the role is 0 if there is none, or if it is not known. */
    uint32_t oid;
    /* The hash of ROLES_DEFAULTS_SQL for that role, or 0 if it was not read. */
    uint64_t defaults;
    /* Each kind fills one member. Pointers lead to the extra bytes. */
    union {
        struct {
            enum role_standing standing;
            char verifier[SCRAM_VERIFIER_TEXT_MAX];
            usec_t read_at;
        };
        struct {
            /* The roles of a replica may be older than the primary's. */
            bool can_login, from_replica;
            struct hba_roles roles;
        };
        struct {
            const struct hba_interface *interfaces;
            int n_interfaces;
        };
        const char *system_user;
        /* Its creds have no password in clear: each client brings that. */
        struct password_outcome check;
    };
};

/* Returns a reference to a zeroed value that extra bytes follow, or NULL and e. */
struct login_value *login_value_new(size_t extra, struct err *e) MUST_CHECK;
/* Gives a reference back. NULL is fine. */
void login_value_unref(struct login_value *v);

#endif
