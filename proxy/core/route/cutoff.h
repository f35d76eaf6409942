/* The rule for fresh reads. Pure.
 *
 * Whatever a read must see is a cutoff: the commits up to a position P, or those before a moment.
 * For a moment, P is the first position of the primary that was asked for after it.
 *
 *   A node meets the cutoff if it has reached P. Once the WAL stream has reached P, it suffices
 *   that the node has reached the last commit to the tables that are read.
 *
 * In the second case the stream has brought every commit up to P. So each of them is either on the
 * node, or changed nothing that the read uses. */
#ifndef TANIST_CORE_CUTOFF_H
#define TANIST_CORE_CUTOFF_H

#include "positions.h"
#include "table_commits.h"

/* A zeroed cutoff demands nothing. */
struct cutoff {
    /* P, on the primary's timeline. If it is 0, the moment applies. */
    lsn_t lsn;
    usec_t moment;
    /* The commits before the moment may not have waited for their flush. */
    bool unflushed;
    /* Nothing says that, but they include all that the primary has shown. */
    bool shown;
};

/* How far a node was before the read was sent. */
struct progress {
    /* It showed every commit up to here, on the primary's timeline. */
    lsn_t lsn;
    /* It showed all that the primary had flushed, and inserted, before these moments. */
    usec_t flushed_at, inserted_at;
    /* Its clock had reached the time that the primary's showed at this moment. */
    usec_t clock_at;
};

/* What is known of the primary's WAL at `now`. All of it counts on the primary's timeline. */
struct wal_facts {
    /* NULL: no position may be used or expected. */
    const struct positions *primary;
    struct table_commits commits;
    usec_t now;
    /* Commits are expected to flush the WAL in a moment. */
    bool flushes_soon;
};

/* Each state is further from serving the read than those before it. */
enum cutoff_state {
    CUTOFF_MET = 0,
    /* The node will probably do, but P is not known or the stream has not reached it. */
    CUTOFF_LIKELY,
    /* The same is missing, and it may well show that the node is behind. */
    CUTOFF_UNKNOWN,
    CUTOFF_BEHIND,
    /* The node needs WAL that the primary has not flushed, and therefore does not send. */
    CUTOFF_UNFLUSHED
};

/* A state, and what can change it. Members that do not apply are 0. */
struct cutoff_result {
    enum cutoff_state state;
    /* A position of the primary that is asked for after this moment. */
    usec_t position_after;
    /* The stream's arrival at this position, and the node's at that one. */
    lsn_t stream_at, node_at;
};

/* Applies the rule. Only CUTOFF_MET is a promise; the other states are estimates. */
struct cutoff_result cutoff_check(struct cutoff c, const struct progress *node,
                                  const struct wal_facts *wal);
/* Returns true if a WAL stream runs, and is close enough to the primary to be worth waiting for. */
bool cutoff_stream_keeps_up(const struct wal_facts *wal);
/* Returns true if the primary has inserted p, and is not known to have flushed it. */
bool cutoff_is_unflushed(lsn_t p, const struct wal_facts *wal);
/* Makes *all the result for its own cutoffs and that of `more` together. */
void cutoff_merge(struct cutoff_result *all, const struct cutoff_result *more);

/* Returns the earliest moment, up to wal->now, by which the primary is known to have flushed `lsn`. */
usec_t cutoff_flushed_by(const struct wal_facts *wal, lsn_t lsn);

/* Returns true if the state waits only for the primary's position or for the stream. */
static inline bool cutoff_is_pending(enum cutoff_state s)
{
    return s == CUTOFF_LIKELY || s == CUTOFF_UNKNOWN;
}

#endif
