/* When what was read for one login may serve another one (metadata/login_cache.h). Pure. */
#ifndef TANIST_CORE_LOGIN_REUSE_H
#define TANIST_CORE_LOGIN_REUSE_H

#include <stdint.h>

#include "replication/base/clock.h"

enum login_reuse {
    /* The value says nothing about roles, and serves for a second. */
    REUSE_BRIEFLY = 0,
    /* It serves for the TTL, while the roles are watched and none changes. */
    REUSE_WHILE_WATCHED,
    /* The same holds, but only while the primary is down. */
    REUSE_WITHOUT_PRIMARY,
    /* It serves for the TTL while the primary is down or slow, unless a role is known to have changed. */
    REUSE_WITHOUT_ANSWER
};

/* What is known about a cluster at one moment. */
struct login_terms {
    usec_t now, ttl;
    /* A role last changed no later than this. */
    usec_t changed_at;
    /* A change before this moment would be known. It is 0 while the watch has no result. */
    usec_t watched_until;
    /* This is proxy.defaults, which counts the commands that may change a role. */
    uint64_t defaults;
    bool primary_up;
    /* The watch sees no change of a password. */
    bool hides_passwords;
};

/* Below, `then` has the terms under which the read began, and t the present ones. */

/* Returns true if no role is known to have changed in between. */
bool login_reuse_unchanged(const struct login_terms *then, const struct login_terms *t);
/* Returns true if the value serves without another read. overdue says that such a read hangs. */
bool login_reuse_serves(enum login_reuse reuse, const struct login_terms *then,
                        const struct login_terms *t, bool overdue);
/* Returns how long a node's acceptance of a password serves. in_clear: the node has asked for the password itself, which may be that of
 * a directory. A change that the watch cannot see must count within a second too, unless the primary is down. */
usec_t login_reuse_password_ttl(const struct login_terms *t, bool in_clear);
/* Returns true if the value, however old, replaces a read that has failed for a passing reason. */
bool login_reuse_after_failure(enum login_reuse reuse, const struct login_terms *then,
                               const struct login_terms *t);
/* Returns true if the value is too old to serve without another read. */
bool login_reuse_expired(enum login_reuse reuse, const struct login_terms *then,
                         const struct login_terms *t);

#endif
