#include "failed_runs.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/replica_faults.h"
#include "proxy/pool/server.h"
#include "shared_queue.h"

/* A read waits this long before its second run, so that another worker can notice the same crash
 * and start the second run of the read that caused it. */
static const usec_t NOTICE_WAIT = 50 * USEC_PER_MS;

/* -- crashes ----------------------------------------------------------------------------------- */

static _Atomic int32_t *second_runs_of(const struct client *c)
{
    return &c->w->proxy->second_runs[c->group->cluster];
}

static void end_turn(struct client *c)
{
    if (c->failed.counted)
        atomic_fetch_sub_explicit(second_runs_of(c), 1, memory_order_relaxed);
    c->failed.counted = false;
}

void failed_runs_note_sign(struct client *c, enum crash_sign sign)
{
    c->failed.any = true;
    c->failed.sign = (uint8_t)sign;
}

static bool runs_read(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->state == CLIENT_READY && batch_opened(b) && !c->doubt &&
           (c->on_replica || b->read || (b->bits & ~(unsigned)CLASS_TX_BEGIN) == CLASS_READ);
}

/* Returns true if tanist itself has ended the connection: for lack of a write lease, or to drain a
 * healthy node. */
static bool is_ended_on_purpose(const struct server *s, const struct err *e)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    const int node = s->pool->node;
    return !t || node >= t->n_nodes ||
           (e->code == ERR_STATE && t->nodes[node].unreadable != READ_DOWN);
}

static void add_crash(struct client *c, struct crash crash)
{
    c->failed.any = true;
    c->activity.runs_alone = true;
    crashes_add(&c->failed.crashes, crash);
    crashes_observe(&c->failed.crashes, worker_topo(c->w, c->group->cluster));
}

void failed_runs_on_lost(struct client *c, const struct server *s, const struct err *e)
{
    const usec_t now = worker_now();
    if (!runs_read(c) || is_ended_on_purpose(s, e))
        failed_runs_note_sign(c, CRASH_NONE);
    else if (e->code != ERR_SERVER)
        failed_runs_note_sign(c, e->code == ERR_STATE ? CRASH_SILENT : CRASH_UNEXPLAINED);
    if (c->failed.sign == CRASH_NONE)
        return;
    const struct topo_node *node = worker_node(s->w, c->group->cluster, s->pool->node);
    const struct crash crash = {.node = s->pool->node,
                                .sign = c->failed.sign,
                                .ran = now - c->batch->started,
                                .incarnation = node ? node->incarnation : 0};
    if (crash.sign == CRASH_WARNED)
        atomic_store_explicit(&c->w->proxy->warned_at[c->group->cluster], now,
                              memory_order_relaxed);
    atomic_store_explicit(&c->w->proxy->crashed_at[c->group->cluster][crash.node], now,
                          memory_order_relaxed);
    end_turn(c);
    add_crash(c, crash);
    /* The crash counts for the reads that are pipelined behind this one only if they may have
     * begun. That is so if this read's answer had arrived, and reading from the server was
     * paused. */
    if (!c->shared || c->shared->state < SHARED_SENT || !s->st.paused)
        return;
    const struct list *followers = &c->shared->followers;
    LIST_FOR_EACH (n, followers)
        add_crash(client_of(lease_at(n)), crash);
}

static bool gets_no_warnings(const struct client *c)
{
    const char *level = params_get(&c->session.params->p, "client_min_messages");
    return level && strcasecmp(level, "error") == 0;
}

bool failed_runs_must_wait(struct client *c)
{
    if (c->failed.sign == CRASH_NONE || c->failed.crashes.last.node == 0)
        return false;
    if (c->failed.sign == CRASH_WARNED || gets_no_warnings(c)) {
        c->failed.turn_since = worker_now();
        return true;
    }
    failed_runs_begin_turn(c);
    return false;
}

/* Returns true if a single backend may have crashed the read's server. A server that is down, and
 * has warned nobody, was lost as a whole. */
static bool may_follow_culprit(struct client *c, usec_t now)
{
    struct failed_runs *f = &c->failed;
    const int cluster = c->group->cluster;
    const struct topo_node *n = worker_node(c->w, cluster, f->crashes.last.node - 1);
    const usec_t warned_at =
        atomic_load_explicit(&c->w->proxy->warned_at[cluster], memory_order_relaxed);
    if (warned_at && warned_at >= f->turn_since - CRASHES_SHOWN_WITHIN)
        return true;
    crashes_observe(&f->crashes, worker_topo(c->w, cluster));
    return n && n->unreadable != READ_DOWN &&
           (f->crashes.last.crashed || now - f->turn_since < CRASHES_SHOWN_WITHIN);
}

bool failed_runs_awaits_turn(struct client *c, usec_t now)
{
    int32_t none = 0;
    BUG_ON(c->failed.counted);
    if (now - c->failed.turn_since < NOTICE_WAIT)
        return true;
    if (!may_follow_culprit(c, now))
        return false;
    c->failed.counted = atomic_compare_exchange_strong_explicit(
        second_runs_of(c), &none, 1, memory_order_relaxed, memory_order_relaxed);
    return !c->failed.counted;
}

void failed_runs_begin_turn(struct client *c)
{
    if (!c->failed.counted)
        atomic_fetch_add_explicit(second_runs_of(c), 1, memory_order_relaxed);
    c->failed.counted = true;
}

/* The topology may not show yet that a further node has crashed while the read waited for its turn,
 * so such nodes are added here. */
uint64_t failed_runs_crashed_nodes(const struct client *c)
{
    const struct failed_runs *f = &c->failed;
    uint64_t nodes = f->crashes.last.node ? route_bit(f->crashes.last.node - 1) : 0;
    for (int i = 0; f->turn_since && i < TOPO_NODES_MAX; i++)
        if (atomic_load_explicit(&c->w->proxy->crashed_at[c->group->cluster][i],
                                 memory_order_relaxed) >= f->turn_since)
            nodes |= route_bit(i);
    return nodes;
}

/* -- faults of one host ------------------------------------------------------------------------ */

void failed_runs_on_fault(struct client *c, enum host_fault fault, struct slice message)
{
    struct failed_runs *f = &c->failed;
    BUG_ON(!c->session.server);
    if (failed_runs_met_full_disk(c) || c->session.server->pool->node >= TOPO_NODES_MAX)
        return;
    free(f->message);
    f->message = message.p ? strndup(message.p, message.n) : NULL;
    f->fault = (uint8_t)fault;
    f->fault_node = (uint8_t)c->session.server->pool->node;
    f->any = true;
}

bool failed_runs_leaves_disk(struct client *c)
{
    if (c->failed.fault != HOST_FAULT_DISK_FULL)
        return false;
    c->failed.fault = HOST_FAULT_DISK_LEFT;
    return true;
}

/* -- the end of the request -------------------------------------------------------------------- */

void failed_runs_on_answer(struct client *c)
{
    const struct failed_runs *f = &c->failed;
    if (f->fault == HOST_FAULT_SUSPECTED && f->message && !c->on_replica &&
        c->batch->error == BATCH_FINE && c->group->pools[f->fault_node]) {
        replica_faults_file(c->group->pools[f->fault_node], slice_of(f->message));
        replica_faults_unfit(c->group->pools[f->fault_node]);
    }
    failed_runs_forget(c);
}

void failed_runs_forget(struct client *c)
{
    if (LIKELY(!c->failed.any))
        return;
    end_turn(c);
    free(c->failed.message);
    c->failed = (struct failed_runs){0};
}
