/* The terms that the three steps of routing share. demand.h says what a batch must see, eligible.h
 * which nodes may serve it, and choice.h which of them is best. Pure. */
#ifndef TANIST_CORE_ROUTE_H
#define TANIST_CORE_ROUTE_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/core/topology.h"
#include "freshness.h"

/* WAIT: a replica will have what the read needs in a moment; ask again with a newer snapshot, or when the time is over.
 * QUEUE: the nodes that may serve it have as much in flight as they may; ask again when one has less. */
enum route_kind { ROUTE_TO_NODE = 1, ROUTE_HOLD, ROUTE_REFUSE, ROUTE_WAIT, ROUTE_QUEUE };

#define ROUTE_REASONS(X)                                                                           \
    X(RR_READ, "read", "a read, on the chosen replica")                                            \
    X(RR_WRITE, "write", "not known to be a read")                                                 \
    X(RR_FORCED_PRIMARY, "forced-primary", "listener, rule, setting or hint asks for the primary") \
    X(RR_SPLIT_OFF, "split-off", "read_write_split is off")                                        \
    X(RR_DIRTY, "own-writes", "the session was on the primary, and its position is not known yet") \
    X(RR_FLOOR, "floor", "no replica has replayed what the session wrote or saw yet")              \
    X(RR_OPEN, "own-reads",                                                                        \
      "no other node is known yet to have what the session saw on a replica")                      \
    X(RR_NEW, "new-connection", "nothing was sampled of the replica since the connection to it")   \
    X(RR_BOUND, "max-lag", "no replica is known to be within max_lag")                             \
    X(RR_SHOWN, "primary-behind",                                                                  \
      "the primary does not show yet all that the session has seen on a replica")                  \
    X(RR_BACK, "back-in-time",                                                                     \
      "the primary was not proven in time to show what the session has seen on a replica")         \
    X(RR_NO_REPLICA, "no-replica", "no replica is eligible")                                       \
    X(RR_SHARE, "primary-share", "a read, on the primary as its share (primary_weight)")           \
    X(RR_FULL, "max-in-flight", "the node has as many statements in flight as it may")             \
    X(RR_ZONE, "allow-zones", "no node within allow_zones may serve it")                           \
    X(RR_NO_WRITER, "no-writer", "there is no primary now")                                        \
    X(RR_NO_WRITE_LEASE, "no-permit",                                                              \
      "this tanist has not reached etcd in time, and may not use the primary")                     \
    X(RR_RETRY, "retry", "it failed on a replica and runs again on the primary")                   \
    X(RR_ONLY_REPLICA, "replica-only", "the listener serves reads only")                           \
    X(RR_GOES_ON, "goes-on", "where its transaction began, or its session is bound")               \
    X(RR_RECENT, "recent-write",                                                                   \
      "no replica has replayed the last write to a table that it reads")                           \
    X(RR_LOCKED, "table-lock", "DDL holds or waits for a table that it may read")                  \
    X(RR_POSITION, "position", "the primary's WAL position or the WAL stream has not arrived yet") \
    X(RR_SETTINGS, "settings",                                                                     \
      "no replica is known to have the settings that the session has on the primary")              \
    X(RR_COLLATION, "collation",                                                                   \
      "no replica is known to have the primary's versions of the database's collations")           \
    X(RR_CATALOG, "new-catalog",                                                                   \
      "DDL may have changed what it reads, and the catalog is being loaded")                       \
    X(RR_CLOCK, "clock", "it uses the time, and a replica's clock could hide a commit from it")    \
    X(RR_UNCHECKED, "table-check", "a replica could not check its tables against concurrent DDL")  \
    X(RR_LOST, "lost-commit", "the present primary lacks what the session has written or read")

enum route_reason {
    RR_NONE = 0,
#define X(name, token, text) name,
    ROUTE_REASONS(X)
#undef X
        RR_NR
};

const char *route_reason_token(enum route_reason r);
const char *route_reason_text(enum route_reason r);

/* Lag limits of a database or a user, instead of the cluster's. */
struct route_lag {
    bool own; /* false: the manager's verdict holds */
    usec_t max_lag;
    uint64_t max_lag_bytes; /* 0: no limit */
    int resume_percent;
    uint64_t over; /* bit i: node i was over a limit and is not back below its share yet */
};

/* Returns true if node i may serve reads under these limits, and updates l->over. l may be NULL. */
bool route_within_lag(struct route_lag *l, const struct topo_node *n, int i);

/* Level acknowledged: a replica must have all WAL that the primary had flushed, and all that it had inserted, at these moments.
 * 0: no demand. */
struct route_need {
    usec_t flushed_at, inserted_at;
};

/* Returns the set that has only this node. Every set of nodes is a uint64_t of such bits. */
static inline uint64_t route_bit(int node)
{
    return UINT64_C(1) << node;
}

struct route_out {
    enum route_kind kind;
    enum route_reason reason;
    int node;
    /* Newer WAL positions would allow a replica, or another one. */
    bool want_sample;
    /* More than one node was eligible. */
    bool chose;
    /* The purpose of this ROUTE_WAIT is a better replica (choice.h). */
    bool rebalances;
    /* Room on any of these nodes ends a ROUTE_QUEUE. */
    uint64_t wanted;
};

enum route_fit {
    FIT_SERVES = 0,
    /* The replica lacks something that the read must see. */
    FIT_BEHIND,
    /* The replica has all that, but exceeds the lag limits. */
    FIT_LAGS,
    /* The replica is drained or in doubt, or a hint or rule prefers another one. */
    FIT_UNWANTED,
    /* The read asks for the primary. */
    FIT_NOT_PRIMARY,
    /* The primary's position or the WAL stream will tell in a moment whether the replica is behind. */
    FIT_PENDING
};

/* Each read on the primary raises the session's floor. While others write, a busy session would never find a lagging replica that
 * has it, unless the WAL stream tells the tables of those commits.
 * So a session that has been on the primary for this reason alone, for some time, waits longer once.
 *
 * route_note_behind keeps *behind_since, the beginning of that time or 0, up to date with a decision. route_wait_for returns how
 * long the next read may wait. */
struct route_waits {
    /* freshness_wait and catch_up_wait */
    usec_t usual, catch_up;
};
void route_note_behind(const struct route_out *out, usec_t *behind_since, usec_t now);
usec_t route_wait_for(struct route_waits waits, usec_t *behind_since, usec_t now);

/* Adds a transaction to *recent_writes, which has a bit for each of a session's last eight. */
static inline void route_note_transaction(uint8_t *recent_writes, bool wrote)
{
    *recent_writes = (uint8_t)(*recent_writes << 1 | wrote);
}
/* Returns true if at least half of those transactions wrote. Benchmark row: write-read. */
bool route_writes_often(uint8_t recent_writes);

/* The default of freshness_wait. */
enum { ROUTE_WAIT_DEFAULT = 20 * USEC_PER_MS };

/* Returns how much longer a read takes on the primary than on the fastest readable replica, or 0
 * unless the primary also has more in flight. Both arrays are indexed by node. */
usec_t route_primary_delay(const struct topology *t, const uint32_t *in_flight,
                           const usec_t *latency);
/* Returns true for a freshness_wait below the default, which a slow primary never prolongs. */
bool route_wait_is_strict(usec_t usual);
/* Returns how long a read may wait for the primary's position and the WAL stream. */
usec_t route_wait_for_position(usec_t usual);
/* Returns how long a read may wait for a replica while the primary has that delay.
 * Benchmark row: pages on nodes of equal CPU, with replicas that are behind. */
usec_t route_wait_beside(usec_t usual, usec_t primary_delay);

#endif
