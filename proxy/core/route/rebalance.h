/* The pace at which sessions rebalance (choice.h). Pure; each worker has one for each cluster.
 *
 * A sample costs the manager and a node about as much as two reads, and serves all sessions that
 * wait for it. So sessions rebalance in groups, ten times in a second. */
#ifndef TANIST_CORE_REBALANCE_H
#define TANIST_CORE_REBALANCE_H

#include "replication/base/clock.h"

#define REBALANCE_GAP (100 * USEC_PER_MS)
/* A session that comes this soon after the first one joins its group. */
#define REBALANCE_GROUP (1 * USEC_PER_MS)

struct rebalance_pace {
    usec_t began;
};

/* Returns true if a session that last had a choice at chosen_at may wait for another one. */
static inline bool rebalance_is_due(const struct rebalance_pace *t, usec_t chosen_at, usec_t now)
{
    const usec_t age = now - t->began;
    return now - chosen_at > REBALANCE_GAP && (age > REBALANCE_GAP || age <= REBALANCE_GROUP);
}

/* Records that a session begins that wait. */
static inline void rebalance_begin(struct rebalance_pace *t, usec_t now)
{
    if (now - t->began > REBALANCE_GAP)
        t->began = now;
}

#endif
