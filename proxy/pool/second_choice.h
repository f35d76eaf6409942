/* What a pool does with an idle connection that suits a waiter badly or not at all, mostly for its
 * marks (core/session/backend_marks.h). Worker's thread.
 *
 * Replacing it costs a login, and so does giving it marks while other sessions need it without. So the
 * waiter lets it go by, as long as a better connection is busy. That ends when the waiter has led the
 * queue for SECOND_CHOICE_LEADS, or has waited for SECOND_CHOICE_WAITS in all. */
#ifndef TANIST_POOL_SECOND_CHOICE_H
#define TANIST_POOL_SECOND_CHOICE_H

#include "replication/base/clock.h"

struct lease;
struct pool;
struct server;

#define SECOND_CHOICE_LEADS (100 * USEC_PER_MS)
#define SECOND_CHOICE_WAITS USEC_PER_SEC
/* For this time after a waiter has found a connection unfit, the pool's sessions count as mixed. */
#define SECOND_CHOICE_MIXED (10 * USEC_PER_SEC)

struct second_choice {
    usec_t mixed_until;
    /* The first waiter has this wait.since, and was first passed over at that time. */
    usec_t waits_since, passed_at;
};

enum second_choice_verdict {
    CHOICE_TAKE = 1,
    /* The lease waits, and the connection stays for others. */
    CHOICE_PASS,
    CHOICE_REPLACE
};

/* Decides for a lease that is the first in the queue or has just arrived, and an idle connection. */
enum second_choice_verdict second_choice_decide(const struct lease *l, const struct server *s);
/* Returns a waiter behind l that takes the idle connection, or NULL. */
struct lease *second_choice_next(const struct lease *l, const struct server *s);

#endif
