/* The data of a data-plane thread: its loop, its snapshots, its clients and its servers. Everything
 * here is for the worker's own thread unless it says otherwise. daemon/worker.h runs the thread. */
#ifndef TANIST_PROXY_WORKER_H
#define TANIST_PROXY_WORKER_H

#include <stdatomic.h>
#include <stdint.h>

#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "replication/base/prng.h"
#include "replication/publish/publish.h"
#include "proxy/core/route/read_counts.h"
#include "proxy/core/route/statements.h"
#include "proxy/net/gather.h"
#include "gates.h"
#include "proxy.h"
#include "wait.h"
#include "worker_parts.h"

struct pool_watch;
struct node_tls;
struct tls_ctx;

/* Mailbox slots of a worker's loop above the topologies'. */
enum { WORKER_SLOT_CONFIG = REPL_CLUSTERS_MAX, WORKER_SLOT_NR };

enum {
    WORKER_BUF = 64 * 1024, /* one for all reads of the worker */
    WORKER_LEARNED =
        4096, /* statements that a replica refused; direct-mapped, so the oldest of a slot goes */
    WORKER_CLIENTS_MAX = 1 << 24 /* a client's slot fits 24 bits of its cancel key */
};

/* For so long a refused statement is not tried on a replica again: the function may have been altered. */
#define WORKER_LEARNED_FOR (600 * USEC_PER_SEC)

/* The statements that a replica has refused. */
struct worker_learned {
    bool any;
    usec_t until[WORKER_LEARNED];
    uint64_t hashes[WORKER_LEARNED];
};

struct worker {
    /* Owner: proxy/daemon. */
    struct loop loop;
    struct proxy *proxy;
    int id; /* its index for publish, in cancel keys, in limit.wanted */
    struct config *conf;
    int weak; /* client_weak_policy */
    struct node_tls *node_tls;
    struct topo_snapshot *topo[REPL_CLUSTERS_MAX]; /* NULL until the first one came */
    int n_topos;                                   /* the entries from this index on are NULL */
    const struct pool_watch *watch;
    struct worker_life life;
    _Atomic int64_t n_clients; /* relaxed; read by the listener to choose the least loaded */

    /* Owner: proxy/context. */
    uint64_t serial; /* of the last client or server; see worker_serial */
    uint32_t barred; /* bit i: a client waits for the write lease of cluster i */
    /* For each cluster, the time at which a client began to wait for its write lease. */
    usec_t barred_at[REPL_CLUSTERS_MAX];
    struct worker_learned learned;
    struct waits waits;

    /* Owner: proxy/pool. */
    struct worker_pools pools;
    struct spread spread[REPL_CLUSTERS_MAX];
    struct rule_states rules;
    struct pstmt_cache pstmts;
    /* pool/password_queue.h; NULL unless this worker has been asked to check a password. */
    struct password_queue *password_queue;

    /* Owner: proxy/session/prepared. This many statements were prepared on servers so far. */
    uint64_t statements;

    /* Owner: proxy/session/listen. */
    struct worker_listen listen;

    /* Owner: proxy/client/state. */
    struct worker_requests requests;
    struct shared_queues shared;
    struct statements costs;
    struct read_counts read_counts[REPL_CLUSTERS_MAX];

    /* Owner: proxy/client/transaction. */
    struct worker_transactions transactions;

    /* Owner: proxy/client/own. */
    struct worker_logins logins;
    struct list idle_closings; /* commands of its clients that want a database for themselves */

    /* Owner: proxy/client/route. */
    struct worker_routing routing;

    /* Owner: proxy/client. */
    struct worker_clients clients;

    /* Owner: proxy/admin. */
    struct control_gates control;

    /* Owner: none. Any folder counts, draws numbers, and uses the buffers during one event. */
    struct worker_stats stats;
    struct prng prng;
    struct gather gather;
    uint8_t buf[WORKER_BUF];
};

/* A number for a client or a server that no other one of the process gets. */
static inline uint64_t worker_serial(struct worker *w)
{
    return w->serial += PROXY_WORKERS_MAX;
}
static inline usec_t worker_now(void)
{
    return clock_now(clock_real());
}
/* May clients use the cluster's writer, and hear from it? */
static inline bool worker_has_write_lease(const struct worker *w, int cluster, usec_t now)
{
    return LIKELY(now < publish_write_lease_until(w->proxy->publish, cluster));
}
/* The opposite of worker_has_write_lease, for who then waits (write_lease.h). */
static inline bool worker_bars(struct worker *w, int cluster, usec_t now)
{
    if (worker_has_write_lease(w, cluster, now))
        return false;
    if (!(w->barred & 1U << cluster))
        w->barred_at[cluster] = now;
    w->barred |= 1U << cluster;
    return true;
}
/* Returns true if the write lease is back. The caller must then wake those that wait for it. */
static inline bool worker_unbars(struct worker *w, int cluster, usec_t now)
{
    if (!worker_has_write_lease(w, cluster, now))
        return false;
    w->barred &= ~(1U << cluster);
    return true;
}
static inline const struct topology *worker_topo(const struct worker *w, int cluster)
{
    return w->topo[cluster] ? &w->topo[cluster]->topo : NULL;
}

/* Returns a node of the worker's topology of that cluster. Returns NULL before the first topology,
 * and after a reload has removed the node. */
static inline const struct topo_node *worker_node(const struct worker *w, int cluster, int node)
{
    const struct topology *t = worker_topo(w, cluster);
    return t && node < t->n_nodes ? &t->nodes[node] : NULL;
}

/* Returns whether a replica refused this statement within WORKER_LEARNED_FOR. */
bool worker_learned(const struct worker *w, struct slice sql);
/* Records that a replica refused this statement. It may displace the record of another one. */
void worker_learn(struct worker *w, struct slice sql);

#endif
