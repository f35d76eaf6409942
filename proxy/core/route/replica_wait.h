/* Whether a read waits for a replica that lacks a commit, or runs on the primary at once. These are
 * guesses from load and timing. A wrong one costs time, but cannot make a read stale. Pure.
 *
 * Each rule names the benchmark row in which it gains 5 % or more. A gain was measured by switching the rule on and off
 * in a running daemon, for 12 to 30 rounds. */
#ifndef TANIST_CORE_REPLICA_WAIT_H
#define TANIST_CORE_REPLICA_WAIT_H

#include "eligible.h"
#include "positions.h"

/* How long a replica takes to replay a commit. A zeroed one expects no delay.
 *
 * The lag does not tell that: just after a commit, a replica that needs a second for it lags as
 * little as one that needs a millisecond. So one missing position at a time is timed until the
 * replica has it, whether the read that missed it waits or not.
 * Benchmark row: the time of a page over a network, with replicas that are behind (64 % less). */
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

/* Returns true if the replica may soon have a commit of that age, and so is worth a position query although no read waits.
 * The last commit to a busy table is never that old. Benchmark row: point reads of a busy table. */
bool replay_delay_is_due(const struct replay_delay *d, usec_t age);

/* A zeroed one describes idle nodes. */
struct replica_wait_facts {
    /* The replay delay of each node, by index. It may be NULL. */
    const struct replay_delay *delays;
    /* Reads queued on the primary when the batch arrived (route_primary_delay). */
    bool primary_is_busy;
    /* The batch is one short read, and its session writes at least as often as it reads. */
    bool between_writes;
};

/* Judges the wait for replica `node`. `lacks` is what it lacks, and must not be CUTOFF_MET. */
enum replica_wait replica_wait_judge(const struct replica_wait_facts *f, const struct demand *d,
                                     const struct eligible_in *in, int node,
                                     const struct cutoff_result *lacks);

#endif
