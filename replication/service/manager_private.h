/* The manager's own struct, for manager.c and service/ only. */
#ifndef TANIST_MANAGER_PRIVATE_H
#define TANIST_MANAGER_PRIVATE_H

#include <stdatomic.h>

#include "channels_private.h"
#include "replication/base/list.h"
#include "replication/cluster/cluster_state.h"
#include "replication/etcd/etcd_set.h"
#include "events.h"
#include "outage_check.h"
#include "query_private.h"
#include "shutdown_check.h"

/* Wakes the manager's loop for hints and wishes; one is under way at a time. */
struct manager_wake {
    struct loop_msg msg; /* first */
    _Atomic bool
        posted; /* exchange acq_rel by any thread; cleared by the manager before it looks */
    struct manager *owner;
};

struct manager {
    struct loop *loop;
    const struct clock *clock;
    struct publish *publish;
    struct actions *actions;
    struct etcd_set etcds;
    struct events *events;
    struct query_service *query;
    struct channels *channels;
    /* Dry runs that wait for the nodes (dry_run_check.c). */
    struct list dry_runs;
    struct repl_conf conf;
    int n_clusters;
    struct cluster *clusters[REPL_CLUSTERS_MAX];

    struct manager_wake wake;
    _Atomic uint64_t hints
        [REPL_CLUSTERS_MAX]; /* bit i: node i. fetch_or by any thread, exchange by the manager */
    /* Bit i: cluster i. Relaxed: fetch_or by any thread, exchange by the manager. */
    _Atomic uint64_t disk_hints;
    /* Bit i: node i has refused a server connection (login_check.h). Likewise. */
    _Atomic uint64_t login_hints[REPL_CLUSTERS_MAX];
    /* Bit i: a read has failed for a file of node i (fault_check.h). Likewise. */
    _Atomic uint64_t file_hints[REPL_CLUSTERS_MAX];
    /* For each cluster and kind of outcome (outage_check.h), bit i says that a pool's login to node
     * i has had that outcome. The memory order is as above. */
    _Atomic uint64_t outage_hints[REPL_CLUSTERS_MAX][OUTAGE_HINT_NR];
    /* A hash set of pids (shutdown_check.h). Relaxed: filled by any thread, emptied by the manager. */
    _Atomic uint32_t shutdown_backends[REPL_CLUSTERS_MAX][SHUTDOWN_BACKENDS_MAX];
    struct sample_requests wishes;

    bool started, freed;
    int closing;
    bool closed;
    void (*on_closed)(void *arg);
    void *closed_arg;
};

#endif
