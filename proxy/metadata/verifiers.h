/* The source of LOOKUP_VERIFIER. auth_query runs after each login has begun, because a SCRAM exchange
 * with an outdated salt cannot be repeated. Manager's thread. */
#ifndef TANIST_METADATA_VERIFIERS_H
#define TANIST_METADATA_VERIFIERS_H

#include "login_cache.h"
#include "watch.h"

struct config;

/* The state for a cluster. */
struct verifiers {
    /* The last auth_query was refused at this time for want of a right, or it is 0. */
    usec_t denied_at;
    /* A new password is stored so, and 0 iterations mean the default. Workers read both, relaxed. */
    _Atomic bool md5;
    _Atomic uint32_t iterations;
};

/* Any thread. Returns true if auth_query has its default, and so tells the role's OID too. */
bool verifiers_by_default_query(const struct config *c);
/* Adopts a reload: a query that the new method does not need is no longer shown as failing. */
void verifiers_configure(struct proxy *p);

/* These are members of the rows in login_sources and watch_table. */
int verifiers_admit(const struct login_entry *e, const struct login_request *r, struct err *why);
void verifiers_read(struct login_entry *e, const struct login_request *first);
watch_parser verifiers_parse_settings;

#endif
