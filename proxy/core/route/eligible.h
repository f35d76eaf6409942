/* The second step of routing: which nodes may serve this demand? If none may, this step also says
 * whether the batch waits or is refused. It reads no load: the caller judges whether a wait pays.
 *
 * Pure. The functions bring the session's freshness and scope.lag up to date with the snapshot, and
 * change nothing else. So they may be called any number of times for one batch. */
#ifndef TANIST_CORE_ELIGIBLE_H
#define TANIST_CORE_ELIGIBLE_H

#include "demand.h"
#include "rules.h"

/* The nodes that settings, rule and hint allow. */
struct route_scope {
    /* The node that a hint names, or 0 for any. */
    uint64_t only;
    /* The nodes outside of allow_zones. No batch ever uses them. */
    uint64_t forbidden;
    /* The replicas that are in none of the read's groups. */
    uint64_t excluded;
    /* The groups of a rule in the order of preference, as indexes into group_nodes. */
    const uint8_t *groups;
    const uint64_t *group_nodes;
    int n_groups;
    /* NULL stands for the cluster's lag limits. */
    struct route_lag *lag;
    enum no_replica when_no_replica;
    uint32_t primary_weight;
};

/* What the batch still has time to wait for. */
struct route_time {
    /* The batch may wait for a replica that lags by no more than `wait`. */
    bool for_replica;
    usec_t wait;
    /* It may wait for the primary's position and the stream before it is sent, and after that. */
    bool for_position, for_confirmation;
    /* monotonic_wait is on, and the batch may wait until the primary shows what it must see.
     * It fails when that wait is over. */
    bool monotonic, for_primary;
};

/* What a read does about a replica that lacks a commit (replica_wait.h). */
enum replica_wait {
    REPLICA_AWAITED = 1,
    /* The read does not wait, but the replica's position is still of interest. */
    REPLICA_TOO_LATE,
    /* The primary would serve the read for less, so the replica is not even asked. */
    REPLICA_UNWANTED
};

struct eligible_in {
    const struct topology *topo;
    usec_t now;
    struct route_scope scope;
    struct route_time time;
    /* The nodes to which logins have just failed, and the nodes that are at max_in_flight. */
    uint64_t avoid, full;
    /* The replicas that would give another answer: because of their settings, and because of their
     * collations. */
    uint64_t differing, other_collations;
    /* This tanist has no write lease, so it may not use the primary. */
    bool barred;
    /* The batch may run twice on the primary, because it certainly has no effect. */
    bool harmless;
    /* The facts about the batch's tables. */
    struct wal_facts wal;
    /* Returns the commits to the tables that the session has read on replicas. Only a batch for the
     * primary needs them, so they are not looked up in advance. It may be NULL. */
    struct table_commits (*commits_to_seen)(const void *arg);
    /* Returns a position up to which every commit is visible on the primary. If this pointer is
     * NULL, the position in the topology applies. */
    lsn_t (*visible)(const void *arg);
    /* Is called for each replica that lacks something. It must be set if the batch may read. */
    enum replica_wait (*judge_wait)(const struct demand *d, const struct eligible_in *in, int node,
                                    const struct cutoff_result *lacks);
    /* The argument of the callbacks above. */
    const void *arg;
    /* The positions of each node, or NULL. */
    const struct positions *known;
};

enum eligible_basis {
    /* The batch needs the primary, and no replica was considered. */
    ELIGIBLE_PRIMARY = 1,
    /* A replica meets the demand. */
    ELIGIBLE_REPLICAS,
    /* A replica would do, but none meets the demand. */
    ELIGIBLE_FALLBACK
};

struct eligible {
    enum eligible_basis basis;
    enum route_kind kind;
    enum route_reason reason;
    /* The nodes that may serve the batch now (ROUTE_TO_NODE) or once they have room (ROUTE_QUEUE). */
    uint64_t nodes;
    /* The replicas that meet the demand, and those with room that are worth waiting for. */
    uint64_t fresh, soon;
    /* Newer WAL positions could change the result. */
    bool want_sample;
    /* The answer of these nodes must be held until the demand is known to be met. */
    uint64_t unconfirmed;
    /* The replicas that lack a flushed commit, and whose positions are worth asking for. */
    uint64_t behind;
    /* The replicas that are worth waiting for, and can become eligible without a sample of the
     * manager. */
    uint64_t by_query;
    /* What the nearest replica lacks, if none is eligible, and what the primary does. */
    struct shortfall replica_lacks, primary_lacks;
};

/* Returns true if replica n lags so little that the batch has the time to wait for it. */
static inline bool eligible_is_near(const struct eligible_in *in, const struct topo_node *n)
{
    return in->time.for_replica && (!n->lag_known || n->lag <= in->time.wait);
}

/* Returns the reason why nothing may be sent to the primary, or RR_NONE. */
enum route_reason eligible_primary_obstacle(const struct eligible_in *in);
/* Returns what the primary lacks, if it shows all commits up to `visible`. */
struct shortfall eligible_primary_shortfall(const struct demand *d, const struct eligible_in *in,
                                            lsn_t visible);
/* Returns why a replica would give another answer than the primary although it had every commit, or
 * RR_NONE. */
enum route_reason eligible_difference(const struct demand *d, const struct eligible_in *in,
                                      int node);
/* Returns what a replica lacks now. Call freshness_update first. */
struct shortfall eligible_shortfall(const struct demand *d, const struct eligible_in *in, int node);

/* Returns the nodes for a batch that has no server connection. in->topo must not be NULL. */
struct eligible eligible_nodes(const struct demand *d, const struct eligible_in *in);
/* Returns true if a batch that already waits for WAL positions should go on waiting. `e` is the
 * result of eligible_nodes for the same input. */
bool eligible_waits(const struct demand *d, const struct eligible_in *in, const struct eligible *e);
/* Returns whether a further read may use the session's open connection to a node, or why not. */
enum route_fit eligible_fit(const struct demand *d, const struct eligible_in *in, int node);

#endif
