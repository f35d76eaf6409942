/* The data of a data-plane thread: its loop, its snapshots, its clients and its servers. Everything
 * here is for the worker's own thread unless it says otherwise. daemon/worker.h runs the thread. */
#ifndef TANIST_PROXY_WORKER_H
#define TANIST_PROXY_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "replication/base/prng.h"
#include "replication/base/slab.h"
#include "replication/publish/publish.h"
#include "proxy/core/route/balance.h"
#include "proxy/core/sql/classify_memo.h"
#include "proxy/core/route/freshness.h"
#include "proxy/core/route/statements.h"
#include "proxy/core/route/txkinds.h"
#include "proxy/core/commit/doubt.h"
#include "proxy/net/gather.h"
#include "proxy/net/inbuf.h"
#include "proxy/pool/prepared.h"
#include "proxy/pool/rule_state.h"
#include "proxy/pool/spread.h"
#include "proxy/pool/counters.h"
#include "gates.h"
#include "proxy.h"

struct client;
struct pool_group;
struct pool_watch;
struct tls_ctx;
struct topic;
struct verdicts;

/* Mailbox slots of a worker's loop above the topologies'. */
enum { WORKER_SLOT_CONFIG = REPL_CLUSTERS_MAX, WORKER_SLOT_NR };

enum {
    WORKER_BUF = 64 * 1024, /* one for all reads of the worker */
    /* A batch is kept until its answer begins, and a shared read from the moment it is queued. */
    WORKER_SPARES = 256,
    WORKER_SPARE_SIZE = 8 * 1024, /* longer ones are rare, and freed */
    WORKER_LEARNED =
        4096, /* statements that a replica refused; direct-mapped, so the oldest of a slot goes */
    WORKER_CLIENTS_MAX = 1 << 24 /* a client's slot fits 24 bits of its cancel key */
};

/* For so long a refused statement is not tried on a replica again: the function may have been altered. */
#define WORKER_LEARNED_FOR (600 * USEC_PER_SEC)

/* State of an epoch change for one cluster (drain.c). */
struct drain {
    bool active;
    uint64_t epoch;  /* to be acknowledged as drained */
    usec_t deadline; /* then transactions on the old writer are cut */
    bool busy;
};

/* Queues of reads that go to a server in one send (client/state/shared_queue.h). */
struct shared_queues {
    struct list open, sent;
    struct slab slab;
    uv_timer_t timer;
};

struct worker {
    struct loop loop;
    struct proxy *proxy;
    int id; /* its index for publish, in cancel keys, in limit.wanted */
    struct config *conf;
    int weak; /* client_weak_policy */
    struct tls_ctx *server_tls;
    struct topo_snapshot *topo[REPL_CLUSTERS_MAX]; /* NULL until the first one came */
    struct drain drains[REPL_CLUSTERS_MAX];
    struct balance_state balance[REPL_CLUSTERS_MAX];
    uint32_t in_flight[REPL_CLUSTERS_MAX][POOL_SLOTS];
    struct spread spread[REPL_CLUSTERS_MAX];
    struct rule_states rules;
    struct unflushed unflushed[REPL_CLUSTERS_MAX]; /* client/state/async_commits.h; at 0: nothing */
    uv_timer_t room_timer;
    struct list held[REPL_CLUSTERS_MAX]; /* clients that wait for a primary or for any replica */
    struct list
        fresh[REPL_CLUSTERS_MAX]; /* clients that wait for a fresh enough replica (route_wait.c) */
    struct list replica_waits;    /* client/transaction/replica_wait.h */
    uv_timer_t fresh_timer;       /* for the first of them to give up; fresh_due 0: not armed */
    usec_t fresh_due;
    struct prng prng;
    struct list clients;
    /* Clients that have not authenticated, the longest silent first (client/own/admit.h). */
    struct list logins;
    uint64_t logins_dropped; /* since the last log line */
    usec_t logins_log_at;    /* no further line before this time */
    struct list terminated;  /* clients that wait for a decision of termination.h */
    struct list cancels;     /* cancel requests under way to nodes (cancel.c) */
    struct client **slots;   /* by cancel-key slot */
    uint32_t n_slots, next_slot;
    uint64_t serial;     /* of the last client or server; see worker_serial */
    uint64_t statements; /* prepared on servers so far */
    uint32_t sweep;      /* the slot that client_timeouts_tick looks at next */
    struct slab client_slab, begin_slab, batch_slab;
    struct shared_queues shared;
    struct pool_group *groups; /* uthash by key */
    struct list pools;         /* of all groups */
    const struct pool_watch *watch;
    /* pool/verdicts.h; NULL unless this worker has been asked to judge a password. */
    struct verdicts *verdicts;
    struct list idle_closings; /* commands of its clients that want a database for themselves */
    struct control_gates control;
    struct topic *topics; /* uthash by key: channels that sessions listen to (listen.c) */
    uint64_t topics_ended;
    struct list syncing,
        synced; /* clients that wait to be up to date; that are, and will be told */
    uint64_t sync_asked;
    struct doubt_owed owed; /* by the server that is lost at this moment */
    struct pstmt_cache pstmts;
    struct classify_memo memo;
    struct statements costs;
    struct txkinds txkinds;
    uint32_t
        barred; /* bit i: somebody has asked for the writer of cluster i without a write lease */
    bool has_learned;
    usec_t learned_until[WORKER_LEARNED];
    uint64_t learned[WORKER_LEARNED];
    usec_t last_budgets;
    struct inbuf
        spare[WORKER_SPARES]; /* buffers for the next batches that are kept (client_retain) */
    uint32_t n_spare;
    uint8_t buf[WORKER_BUF];
    struct gather gather;
    uv_timer_t janitor;
    struct worker_stats stats;
    int heir; /* the way to the process that takes over, which gets our clients; -1: there is none */
    /* Sessions that cannot move to the heir end between two transactions. */
    bool overdue;
    bool leaving; /* sessions end where their transactions do, and no new ones are let in */
    bool stopping;
    _Atomic int64_t n_clients; /* relaxed; read by the listener to choose the least loaded */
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
/* The opposite, for who then waits (write_lease.h). */
static inline bool worker_bars(struct worker *w, int cluster, usec_t now)
{
    if (worker_has_write_lease(w, cluster, now))
        return false;
    w->barred |= 1U << cluster;
    return true;
}
static inline const struct topology *worker_topo(const struct worker *w, int cluster)
{
    return w->topo[cluster] ? &w->topo[cluster]->topo : NULL;
}

/* Returns whether a replica refused this statement within WORKER_LEARNED_FOR. */
bool worker_learned(const struct worker *w, struct slice sql);
/* Records that a replica refused this statement. It may displace the record of another one. */
void worker_learn(struct worker *w, struct slice sql);

#endif
