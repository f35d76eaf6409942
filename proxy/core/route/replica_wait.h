/* Whether a read waits for a replica that lacks a commit, or runs on the primary at once. These are
 * guesses from load and timing. A wrong one costs time, but cannot make a read stale. Pure.
 *
 * A rule that names a benchmark row was measured to gain 5 % there (doc/figures.md has the rows).
 * The rules for unflushed WAL and for the age of a commit were not measured by themselves. */
#ifndef TANIST_CORE_REPLICA_WAIT_H
#define TANIST_CORE_REPLICA_WAIT_H

#include "eligible.h"
#include "replay_delay.h"

/* A zeroed one describes idle nodes. */
struct replica_wait_facts {
    /* These arrays are indexed by node. Each may be NULL. */
    const struct replay_delay *delays;
    const uint32_t *in_flight;
    const usec_t *latency;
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
