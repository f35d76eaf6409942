/* How far the announced primary is known to have written, and whether it still has all of that. Pure.
 *
 * A position alone does not show that a server came back from a snapshot, because the server soon writes past it again. So each new
 * incarnation of the postmaster is compared once, and the result is kept.
 *
 *     UNKNOWN -> CHECKING -> CONFIRMED -> CHECKING (after a restart)
 *                    `-----------`-----> SET_BACK */
#ifndef TANIST_CORE_ACKNOWLEDGED_H
#define TANIST_CORE_ACKNOWLEDGED_H

#include "replication/core/topology.h"

struct observation;
struct view;

enum acknowledged_state {
    ACKNOWLEDGED_UNKNOWN = 0,
    /* The primary runs in a new incarnation, and the replicas may have more than it has. */
    ACKNOWLEDGED_CHECKING,
    ACKNOWLEDGED_CONFIRMED,
    /* The primary lacks WAL that it had. Only acknowledged_reset() ends this state. */
    ACKNOWLEDGED_SET_BACK
};

struct acknowledged {
    enum acknowledged_state state;
    uint64_t system_identifier;
    uint32_t timeline;
    /* The primary's highest flush position, and the incarnation that reported it (0: not known). */
    lsn_t lsn;
    int64_t incarnation;
    /* The most that replicas and other members knew at `compared_at`, while CHECKING. */
    lsn_t others;
    usec_t compared_at;
    /* SET_BACK: the position up to which the primary may still have the old WAL, and since when that is known. */
    lsn_t kept;
    usec_t set_back_at;
};

/* Starts anew with a primary that had flushed `lsn` in `incarnation`. */
void acknowledged_reset(struct acknowledged *a, uint64_t system_identifier, uint32_t timeline,
                        lsn_t lsn, int64_t incarnation);

/* Compares the newest observation of node `primary` with what is known. `reported` is the highest position of that timeline that
 * other members know, or 0. Call it before each decision. */
void acknowledged_watch(struct acknowledged *a, const struct view *v, int primary, lsn_t reported,
                        usec_t now);

/* Returns a position up to which the WAL of a primary is from before its start; 0 if the primary does not tell any more. */
lsn_t acknowledged_before_start(const struct observation *o);

/* Returns the highest position that a replica has of the timeline of node `primary`; 0 if there is no such replica. A replica that
 * follows another primary does not count. */
lsn_t acknowledged_on_replicas(const struct view *v, int primary, uint64_t system_identifier,
                               uint32_t timeline);

#endif
