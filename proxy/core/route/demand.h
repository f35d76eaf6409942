/* The first step of routing: what must this batch see? The answer, a demand, is fixed when the batch
 * arrives, and one function judges every replica by it. Pure.
 *
 * A read that uses the time compares the replica's clock with times that the primary has stored. A
 * replica whose clock may be behind by d therefore counts as having only the commits that are older
 * than d. After the read has waited for d, those are all that it must see. */
#ifndef TANIST_CORE_DEMAND_H
#define TANIST_CORE_DEMAND_H

#include "cutoff.h"
#include "route.h"

/* Who can tell that a replica has the commits which the primary has shown. */
enum shown_proof {
    SHOWN_BY_PRIMARY = 0,
    /* The primary is out of reach: a position that it has given, or those of the replicas. */
    SHOWN_BY_ANY,
    /* The write lease had ended, so the primary may have been replaced. */
    SHOWN_BY_REPLICAS
};

/* Whether a read gets a time from its node's clock. */
enum time_use {
    TIME_UNUSED = 0,
    /* Statements that are not known yet may get the time at which the read begins. */
    TIME_POSSIBLE,
    TIME_USED
};

/* The cutoffs of a read besides its session's past, fixed at its arrival. 0 demands nothing. */
struct read_cutoffs {
    /* The last writes to its tables through this process, as inferred from their statements. */
    struct route_need tables;
    /* The last such write that the session may have seen (freshness_has_inferred_part). */
    usec_t seen_write_at;
    /* It must see every commit that the primary showed at this moment, whoever has made it. */
    usec_t shown_at;
    enum shown_proof shown_proof;
    /* The last commit to its tables that the stream had brought. With consistency_scope = local
     * this one is not promised. */
    lsn_t streamed;
    /* The time that it gets must not precede a commit before this moment to its tables. */
    usec_t timed_at;
    /* The read may wait for the flush of WAL that is not known to have a commit. */
    bool awaits_flush;
};

struct demand_in {
    /* The batch is safe on a replica, and read_write_split is on. */
    bool read, split;
    /* A listener, rule, setting or hint asks for this kind of node. force_replica prevails. */
    bool force_primary, force_replica;
    /* Another reason why the batch needs the primary although it reads, or RR_NONE. */
    enum route_reason needs_primary;
    /* The batch has failed on a replica. */
    bool retry;
    /* DDL holds or waits for a table that the batch may read. */
    bool locked;
    /* The session has never run a statement that may write. */
    bool only_reads;
    enum consistency level;
    enum time_use time;
    struct freshness *session;
    struct read_cutoffs cutoffs;
    /* The read's arrival, and the age of data that session and hint allow then. 0 is no limit. */
    usec_t began, max_lag, hinted_max_lag;
};

struct demand {
    /* The reason why the batch needs the primary, or RR_NONE if a replica will do. */
    enum route_reason primary;
    /* The batch must not stay on a replica; it must not fall back to the primary. */
    bool asks_for_primary, replica_only;
    /* The batch must see what the session has written and read, if follows_session is set. */
    bool follows_session;
    /* The session has only read, and its level is global. These affect nothing but the reason. */
    bool only_reads, is_global;
    enum time_use time;
    struct freshness *session;
    struct read_cutoffs cutoffs;
    /* It must see every commit before the moment `oldest`, if bounded is set. */
    bool bounded;
    usec_t oldest;
};

/* Returns the demand of a batch. The result borrows in->session, which must not be NULL. */
struct demand demand_of(const struct demand_in *in);
/* Sets anew which kind of node the batch needs, as a lock or a reload may change that during a wait.
 * It reads the members of *in up to `locked`, and leaves what the batch must see as it is. */
void demand_place(struct demand *d, const struct demand_in *in);
/* Returns true if the replica's clock rules the read out, whatever the replica has replayed. */
bool demand_rejects_clock(const struct demand *d, const struct topo_node *n);

/* What a node lacks of a demand. It is all zero if the node meets the demand. */
struct shortfall {
    struct cutoff_result commits;
    enum route_reason reason;
    /* Only a sample of the manager can end it. */
    bool needs_sample;
    /* Only the replica's clock is behind, and will have caught up at this moment; else 0. */
    usec_t ready_at;
};

/* Returns how far a replica is. `known` has the position history of each node, or is NULL. */
struct progress demand_progress(const struct topology *t, const struct positions *known, int node,
                                usec_t now);
/* Returns what a replica that is as far as `at` lacks. Call freshness_update first. This is the one
 * judge of a replica's freshness: for routing, the check after an answer, a lone Parse, transactions
 * and EXPLAIN ROUTE. */
struct shortfall demand_of_replica(const struct demand *d, const struct topology *t, int node,
                                   const struct progress *at, const struct wal_facts *wal);
/* Returns what the primary lacks, if it shows all commits up to `visible`: it can show a commit
 * later than a replica does. `wal` is about the tables that the session has read on replicas. */
struct shortfall demand_of_primary(const struct demand *d, lsn_t visible,
                                   const struct wal_facts *wal);

#endif
