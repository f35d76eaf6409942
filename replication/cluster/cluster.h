/* One cluster's life, and its tick. Manager's loop only.
 *
 * observe (nodes) -> view -> decide (here) -> act (cluster_failover.h) -> publish. Probe callbacks
 * only record and mark dirty; decisions run from a timer. */
#ifndef TANIST_CLUSTER_H
#define TANIST_CLUSTER_H

#include "cluster_state.h"

/* What a cluster borrows from the manager. */
struct cluster_env {
    struct loop *loop;
    const struct clock *clock;
    struct publish *publish;
    struct actions *actions;
    struct sample_requests *wishes; /* of all clusters */
    const struct etcd_set *etcds;
};

/* Reads the journal. Returns owned, or NULL with e set. */
struct cluster *cluster_new(const struct cluster_env *env, const struct repl_conf *conf, int index,
                            struct err *e);
/* Publishes a first snapshot, and starts the probes and the tick. */
void cluster_start(struct cluster *c);
/* A worker has acknowledged a snapshot: continues what waits for that. */
void cluster_acked(struct cluster *c);
/* Leaves etcd, closes every handle and calls done. Call it once; c stays readable. */
void cluster_close(struct cluster *c, void (*done)(void *arg), void *arg);
/* Continues cluster_close() after an answer of etcd or a tick. */
void cluster_parted(struct cluster *c);
/* Counts one handle or node of a closing cluster as closed. arg is the cluster. */
void cluster_closed_one(void *arg);
/* Frees a cluster whose close has ended. c may be NULL. */
void cluster_free(struct cluster *c);

#endif
