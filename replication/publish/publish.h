/* Delivery of topology snapshots to workers, and their acknowledgements.
 *
 * The manager builds a snapshot, takes one reference for each worker, exchanges it into that worker's mailbox slot
 * (base/loop.h) and drops what was unread there: latest wins. The worker swaps its private pointer and stores adopted,
 * later drained. A promotion waits until every worker has drained the no-writer epoch; a worker that does not answer
 * aborts the plan.
 *
 * adopted(e): the worker makes no new use of the old writer, idle connections to it are closed.
 * drained(e): no transaction is left on the old writer.
 *
 * The epoch of a snapshot rises when routing rules change. A snapshot that brings only new
 * positions wakes only the workers that wait for one. The others adopt it before their next
 * event. */
#ifndef TANIST_PUBLISH_H
#define TANIST_PUBLISH_H

#include <stdatomic.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/loop.h"
#include "replication/core/topology.h"
#include "replication/conf/repl_conf.h"

struct topo_snapshot {
    _Atomic uint32_t refs; /* acq_rel on the last drop */
    struct topology topo;  /* immutable after publish */
};

void topo_snapshot_ref(struct topo_snapshot *s);
void topo_snapshot_unref(struct topo_snapshot *s); /* NULL is fine */

enum { PUBLISH_WORKERS_MAX = 64 };

/* The mailbox slot for a cluster on every worker loop. */
#define PUBLISH_SLOT(cluster) \
    (cluster) /* 0 .. REPL_CLUSTERS_MAX-1; higher slots belong to the proxy */

struct publish;

/* Created and freed on the manager thread; workers are registered before they start. */
struct publish *publish_new(struct loop *manager_loop);
void publish_free(struct publish *p); /* after all workers have ended */
/* Returns the worker's index. */
int publish_add_worker(struct publish *p, struct loop *worker);

/* Manager thread: hands t to all workers. Asserts that epoch and version never go back. */
void publish_topology(struct publish *p, int cluster, const struct topology *t);
/* Manager thread: the last one published, borrowed until the next; NULL before the first. */
const struct topology *publish_current(const struct publish *p, int cluster);
/* Manager thread: have all workers adopted / drained at least this epoch? */
bool publish_all_adopted(const struct publish *p, int cluster, uint64_t epoch);
bool publish_all_drained(const struct publish *p, int cluster, uint64_t epoch);

/* Worker thread: release-stores the acknowledgement and wakes the manager (publish_on_ack's callback). */
void publish_ack_adopted(struct publish *p, int worker, int cluster, uint64_t epoch);
void publish_ack_drained(struct publish *p, int worker, int cluster, uint64_t epoch);
/* Worker thread, cheap: a client's batch on the writer of its snapshot ended just now. A sign of life that no probe can
 * give while our own connections to the writer fail; 0 takes it back. */
void publish_heard(struct publish *p, int worker, int cluster, usec_t at);
/* Manager thread: when any worker heard so last; 0 never. */
usec_t publish_heard_at(const struct publish *p, int cluster);
/* Worker thread: a client was told of a commit that only the writer need have. */
void publish_weak(struct publish *p, int worker, int cluster, usec_t at);
/* Any thread: returns the number of those commits, and sets *last to the time of the last. */
uint64_t publish_weak_count(const struct publish *p, int cluster, usec_t *last);
/* Worker thread: a client has waited so long for a primary or a server connection. */
void publish_waited(struct publish *p, int worker, int cluster, usec_t waited);
/* Manager thread: returns the longest of these waits since the last call. */
usec_t publish_take_longest_wait(struct publish *p, int cluster);
void publish_on_ack(struct publish *p, void (*cb)(void *arg), void *arg);

/* Manager thread: until when this tanist's clients may use the writer, and hear from it. USEC_NEVER before the first call: a daemon
 * without etcd needs no write lease. Who has waited for a new one goes on soon after (proxy/daemon/write_lease.h). */
void publish_write_lease(struct publish *p, int cluster, usec_t until);
/* Any thread, cheap. */
usec_t publish_write_lease_until(const struct publish *p, int cluster);
/* Why logins are refused: a constant sentence of core/decide/readiness.h, or NULL if they are not. There
 * are two because a write lease runs out by the clock, between two calls of the manager. */
struct publish_refusals {
    const char *with_write_lease, *without_write_lease;
    /* This member serves nobody but the console (cut_off.h and site_boot.h of core/coordination). */
    bool cut_off;
};
/* Manager thread. */
void publish_refusals(struct publish *p, int cluster, struct publish_refusals r);
/* Any thread, cheap: the one that applies at `now`. */
const char *publish_refusal(const struct publish *p, int cluster, usec_t now);
/* Any thread, cheap. */
bool publish_is_cut_off(const struct publish *p, int cluster);

/* What the LISTEN connections of a cluster (channels.h) hold up during a change of its primary.
 * Their owner bounds the time. */
enum publish_delay {
    PUBLISH_DELAY_NONE = 0,
    /* publish_all_drained is false. */
    PUBLISH_DELAY_DRAIN,
    /* Workers that have no primary get no snapshot that has one. */
    PUBLISH_DELAY_PRIMARY
};
/* Manager thread. Delivers the newest snapshot if it is no longer held up. */
void publish_delay(struct publish *p, int cluster, enum publish_delay delay);
/* Manager thread: cb is called before workers get a snapshot with another epoch or primary, and
 * after their acknowledgements during PUBLISH_DELAY_DRAIN. It may call publish_delay. NULL ends it. */
void publish_on_change(struct publish *p, void (*cb)(void *arg, int cluster), void *arg);
/* Manager thread: publish_all_drained without regard to a delay. */
bool publish_workers_drained(const struct publish *p, int cluster, uint64_t epoch);

/* Manager thread: another process, from which this one has taken over, still serves clients. Before the writer changes it must end, and
 * nothing counts as drained until it has. end: tells it to; NULL: it has ended. */
void publish_elder(struct publish *p, void (*end)(void *arg), void *arg);
/* A failover begins. */
void publish_elder_ends(struct publish *p);

#endif
