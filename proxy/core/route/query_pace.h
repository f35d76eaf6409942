/* When the next position query is sent to a node. Pure. */
#ifndef TANIST_CORE_QUERY_PACE_H
#define TANIST_CORE_QUERY_PACE_H

#include <stdbool.h>

#include "replication/base/clock.h"

enum { QUERY_PACE_DEPTH = 4 };

/* The queries of one connection. A zeroed one has sent none. */
struct query_pace {
    /* The moments of the unanswered queries, oldest first. */
    usec_t asked_at[QUERY_PACE_DEPTH];
    int n;
    /* The fastest recent answer took this long. */
    usec_t round_trip;
};

/* Records a query that is sent after `now`. There must be room for it. */
void query_pace_sent(struct query_pace *p, usec_t now);
/* Records the answer to the oldest query, and returns the moment of that query. */
usec_t query_pace_answered(struct query_pace *p, usec_t now);
/* Returns true if a query is worth sending behind the unanswered ones, of which there must be some.
 * That spares a read the rest of their round trip, but not the wait for a busy node or worker. */
bool query_pace_overlaps(const struct query_pace *p, usec_t now);

/* A replica is expected to have a commit at this moment, and usually takes this long for one. */
struct replay_forecast {
    usec_t at, delay;
};

/* Returns when to ask the replica again. The pauses are shortest around the expected moment. */
usec_t query_pace_next_poll(struct replay_forecast forecast, usec_t last_asked);

#endif
