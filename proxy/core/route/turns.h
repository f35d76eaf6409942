/* When sessions that read without a pause may choose their replica anew. Pure; one for each worker and cluster.
 *
 * The last read binds such a session to its replica (freshness.h), so it has to wait for a sample that sets it free. A sample
 * costs the manager and a node about as much as two reads, and serves all who wait for it: sessions go in groups, ten in a
 * second, and a session is in no more than each of them. */
#ifndef TANIST_CORE_TURNS_H
#define TANIST_CORE_TURNS_H

#include <stdbool.h>

#include "replication/base/clock.h"

#define TURNS_GAP   (100 * USEC_PER_MS)
#define TURNS_GROUP (1 * USEC_PER_MS) /* who comes so soon after the first one is of its group */

struct turns { /* zeroed at first */
    usec_t began;
};

/* May a session that chose at chosen_at begin to wait for another choice? */
static inline bool turns_may(const struct turns *t, usec_t chosen_at, usec_t now)
{
    const usec_t age = now - t->began;
    return now - chosen_at > TURNS_GAP && (age > TURNS_GAP || age <= TURNS_GROUP);
}

/* One does. */
static inline void turns_take(struct turns *t, usec_t now)
{
    if (now - t->began > TURNS_GAP)
        t->began = now;
}

#endif
