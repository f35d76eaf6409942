/* How long a replica takes to replay a commit. Pure.
 *
 * The lag does not tell that: just after a commit, a replica that needs a second for it lags as
 * little as one that needs a millisecond. So one missing position at a time is timed until the
 * replica has it, whether the read that missed it waits or not.
 * Benchmark row: the time of a page over a network, with replicas that are behind. */
#ifndef TANIST_CORE_REPLAY_DELAY_H
#define TANIST_CORE_REPLAY_DELAY_H

#include "positions.h"

/* A zeroed one expects no delay. */
struct replay_delay {
    usec_t expected;
    /* The position that is being timed, or 0, and the moment by which it was flushed. */
    lsn_t target;
    usec_t since;
};

/* Records that a read misses on the replica a position that was flushed by then.
 * If the replica's history shows the position that was being timed, this updates d->expected and begins to time `lsn`. */
void replay_delay_miss(struct replay_delay *d, const struct positions *replica, lsn_t lsn,
                       usec_t flushed_by);

#endif
