/* The parts of struct worker that folders above this one write. worker.h names the owner of each.
 * They are declared here because a worker contains them, and any folder may read them. */
#ifndef TANIST_CONTEXT_WORKER_PARTS_H
#define TANIST_CONTEXT_WORKER_PARTS_H

#include <stdint.h>

#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "replication/base/slab.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/route/rules.h"
#include "proxy/core/route/gate.h"
#include "proxy/core/route/rebalance.h"
#include "proxy/core/route/balance.h"
#include "proxy/core/route/freshness.h"
#include "proxy/core/route/replica_wait.h"
#include "proxy/core/route/txkinds.h"
#include "proxy/core/sql/classify_memo.h"
#include "proxy/net/inbuf.h"
#include "counters.h"
#include "proxy/core/route/gate_history.h"

struct pstmt_cache {
    struct pstmt *all;
    struct pstmt *last; /* asked for; a Parse is looked at, and then forwarded. May be NULL */
    struct list unused; /* oldest first */
    size_t bytes, unused_bytes;
};

struct rule_states {
    struct rule_state *by_name;
    struct rule_state **by_index;
    /* Moves with each reload; 0 until there has been a rule. */
    uint32_t generation;
};

/* State of an epoch change for one cluster (drain.c). */
struct drain {
    bool active;
    uint64_t epoch;  /* to be acknowledged as drained */
    usec_t deadline; /* then transactions on the old writer are cut */
    bool busy;
};

/* What the process has asked of a worker, and the timer of its periodic work. */
struct worker_life {
    struct drain drains[REPL_CLUSTERS_MAX];
    uv_timer_t janitor;
    struct loop_task end_moved;
    usec_t last_budgets;
    /* This socket leads to the new process, which gets our clients. It is -1 if there is none. */
    int successor_fd;
    /* Sessions that cannot move to the new process end between two transactions. */
    bool overdue;
    /* Sessions end where their transactions do, and no new ones are let in. */
    bool leaving;
    bool stopping;
};

struct worker_clients {
    struct list all;
    struct slab slab;
    /* A client's slot is a part of its cancel key. */
    struct client **slots;
    uint32_t n_slots, next_slot;
    /* A process id has its slot XOR this random number, so that those of two processes differ. */
    uint32_t pid_mask;
    /* client_timeouts_tick checks this slot next. */
    uint32_t sweep;
    /* The last look at the virtual address (client/virtual_address.h). */
    bool address_lost;
    usec_t address_checked_at;
};

/* The clients that have not authenticated (client/own/admit.h). */
struct worker_logins {
    /* The client that has been silent longest comes first. */
    struct list all;
    /* This many were closed since the last log line, and the next line is not due before log_at. */
    uint64_t dropped;
    usec_t log_at;
};

/* A batch is kept until its answer begins, and a shared read from the moment it is queued. Buffers
 * longer than WORKER_SPARE_SIZE are rare, and are freed. */
enum { WORKER_SPARES = 256, WORKER_SPARE_SIZE = 8 * 1024 };

struct worker_requests {
    struct slab slab;
    /* These buffers serve the next batches that are kept (client_retain). */
    struct inbuf spare[WORKER_SPARES];
    uint32_t n_spare;
    /* See client/state/async_commits.h. An entry whose `at` is 0 is empty. */
    struct unflushed unflushed[REPL_CLUSTERS_MAX];
};

/* Queues of reads that go to a server in one send (client/state/shared_queue.h). */
struct shared_queues {
    struct list open, sent;
    struct slab slab;
    uv_timer_t timer;
};

struct worker_transactions {
    struct slab slab;
    struct txkinds kinds;
    /* These transactions count in read_locks.holders. */
    struct list holders;
    struct worker_gates {
        struct gate_baseline baseline;
        /* When a gate last asked the manager for a sample. */
        usec_t sampled_at;
        /* The snapshot of the last gate, and the insert position at which it was first seen. */
        struct gate_snapshot snapshot;
        lsn_t inserted;
        /* The stream has brought all commits that this one sees. Its xmax is 0 at first. */
        struct gate_snapshot streamed;
        /* They belong to this incarnation of the primary. */
        int64_t incarnation;
    } gates[REPL_CLUSTERS_MAX];
};

struct worker_routing {
    struct balance_state balance[REPL_CLUSTERS_MAX];
    struct rebalance_pace rebalance[REPL_CLUSTERS_MAX];
    struct classify_memo memo;
    /* The lag thresholds of the read that is being routed, if its session has widened them. */
    struct route_lag session_lag;
    /* The state of client/route/fresh_reads.h for each cluster. */
    struct worker_fresh {
        struct replay_delay delays[TOPO_NODES_MAX];
        /* No read without the primary is reported before this moment. */
        usec_t reports_at;
        /* Until then no read waits for the flush of its session's past. */
        usec_t flushes_late_until;
    } fresh[REPL_CLUSTERS_MAX];
};

struct worker_pools {
    /* The groups are a uthash by key, and the list has the pools of all of them. */
    struct pool_group *groups;
    struct list all;
    uint32_t in_flight[REPL_CLUSTERS_MAX][POOL_SLOTS];
    /* These cancel requests are under way to nodes (cancel.h). */
    struct list cancels;
    /* The number of the last lookup before a cancel request. */
    uint64_t cancel_lookups;
    /* See position_query.h. An entry is NULL until the first snapshot of its cluster. */
    struct position_queries *positions[REPL_CLUSTERS_MAX];
};

struct worker_listen {
    /* The channels that sessions listen to are a uthash by key. */
    struct topic *topics;
    /* The worker has extended its sessions' cursors up to `head`, when the backlog had that tail. */
    uint64_t tail, head;
    /* Sessions with unread notifications wait for their turn, or for room at their clients. */
    struct list due, blocked;
    /* Others wait for the conversion that is under way. It and the last answered one may be NULL
     * (listen_convert.h). */
    struct list converting;
    struct conversion *conversion, *converted;
    /* `run` is set while this message is posted. */
    struct loop_msg turn;
    /* The buffer for backlog_read is NULL until the first LISTEN. */
    uint8_t *chunk;
    /* Sessions wait in `syncing` for earlier notifications, and in `synced` to be woken. */
    struct list syncing, synced;
    uint64_t sync_asked;
};

struct spread { /* of a cluster */
    uint8_t tier[TOPO_NODES_MAX];
    usec_t latency[TOPO_NODES_MAX]; /* smoothed; 0: not known */
    uint64_t measured;              /* bit i: node i was, since the last tick */
    uint64_t limited;               /* bit i: node i has a max_in_flight */
    /* References, which keep the entries of every node of the snapshot. */
    struct limit *limits[TOPO_NODES_MAX];
    /* Bit i: node i is in that group. */
    uint64_t group_nodes[RULE_GROUPS_MAX];
    uint32_t generation; /* moves when nodes change their indexes */
};

#endif
