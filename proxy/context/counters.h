/* Counters of one worker. They are plain: only the worker's thread touches them; readers gather on that thread (stats.h). Times in
 * microseconds. */
#ifndef TANIST_CONTEXT_COUNTERS_H
#define TANIST_CONTEXT_COUNTERS_H

#include <stdint.h>

#include "replication/core/topology.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/sql/classify.h"

/* Places for pools of one database and user: by node, and some more for nodes that are gone but still in use. */
enum { POOL_SLOTS = TOPO_NODES_MAX + 64 };

struct group_stats { /* of a database and user */
    uint64_t assignments, xacts, queries, received, sent;
    uint64_t xact_time, query_time, wait_time;
    uint64_t client_parses, server_parses, binds, logins;
    uint64_t retries;  /* ran again on another node, unseen */
    uint64_t held;     /* waited for a primary */
    uint64_t in_doubt; /* answered 08007 */
    uint64_t resolved; /* commits whose answer was lost, and that were found to be there */
    uint64_t lost;     /* answered 40001 because the server went away */
    uint64_t weak, weak_refused; /* weak_commits.h */
    uint64_t timeouts;           /* requests cancelled and clients disconnected by a time limit */
    uint64_t shared_reads;       /* reads that were sent behind another client's request */
    uint64_t shared_sends;       /* sends that carried such reads */
    uint64_t shared_repeats;     /* those of the reads that ran again on their own */
    /* These count by statement, as SHOW READS does. */
    uint64_t reads, replica_reads;
};

/* How often a time was at most 128 us, 256 us, ..., 67 s, and longer: each has its own count. */
enum { TIME_BUCKETS = 20, TIME_FIRST = 7 };
struct time_counts {
    uint64_t sum;
    uint64_t n[TIME_BUCKETS + 1];
};

static inline uint64_t time_bucket_end(int i)
{
    return UINT64_C(1) << (TIME_FIRST + i);
}

static inline void time_count(struct time_counts *c, usec_t time)
{
    const uint64_t t = time > 0 ? (uint64_t)time : 0;
    const uint64_t over = (t ? t - 1 : 0) >> TIME_FIRST;
    const int i = over ? 64 - __builtin_clzll(over) : 0;
    c->n[i < TIME_BUCKETS ? i : TIME_BUCKETS]++;
    c->sum += t;
}

struct node_stats {
    uint64_t reads, writes; /* batches sent there */
    uint64_t connects, connect_failures;
};

struct worker_stats {
    struct node_stats nodes[REPL_CLUSTERS_MAX][POOL_SLOTS];
    uint64_t routes[32]; /* by enum route_reason */
    uint64_t
        classes[REASON_NR];    /* of requests that were routed, by what their text was taken for */
    uint64_t hints, hints_odd; /* in comments; and those of which something was not understood */
    uint64_t learned;          /* reads that a replica refused */
    /* These reads were sent unconfirmed, and had to run again. */
    uint64_t refuted;
    uint64_t position_queries;
    /* Reads on replicas that may have missed commits through other tanists. */
    uint64_t local_fallbacks;
    struct time_counts statements, transactions, waits;
};

/* The counters of a user that is forgotten go to another one of the database. */
void counters_inherit(struct group_stats *to, const struct group_stats *from);

#endif
