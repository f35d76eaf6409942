#include "publish.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"

struct publish_worker {
    struct loop *loop;
    /* Written by the worker (release), read by the manager (acquire). */
    _Atomic uint64_t adopted[REPL_CLUSTERS_MAX];
    _Atomic uint64_t drained[REPL_CLUSTERS_MAX];
    _Atomic usec_t heard[REPL_CLUSTERS_MAX]; /* relaxed: a time that is a little old is as good */
    _Atomic uint64_t weak[REPL_CLUSTERS_MAX];
    _Atomic usec_t weak_at[REPL_CLUSTERS_MAX]; /* relaxed; before the count, which is a release */
    _Atomic usec_t longest_wait[REPL_CLUSTERS_MAX]; /* relaxed; the manager sets it to 0 */
};

/* A worker's acknowledgement wakes the manager with this message; one is under way at a time, because the callback
 * looks at all acknowledgements anyway. */
struct publish_wake {
    struct loop_msg msg; /* first */
    _Atomic bool posted; /* exchange acq_rel, worker sets, manager clears before it looks */
    struct publish *owner;
};

struct publish {
    struct loop *manager;
    struct publish_wake wake;
    int n_workers;
    struct publish_worker workers[PUBLISH_WORKERS_MAX];
    uint64_t last_epoch[REPL_CLUSTERS_MAX], last_version[REPL_CLUSTERS_MAX];
    struct topo_snapshot *current[REPL_CLUSTERS_MAX]; /* the last one, for publish_current */
    _Atomic usec_t write_leases[REPL_CLUSTERS_MAX];   /* relaxed */
    /* Relaxed; [1]: with a write lease. */
    _Atomic(const char *) refusals[REPL_CLUSTERS_MAX][2];
    _Atomic bool cut_off[REPL_CLUSTERS_MAX]; /* relaxed */
    void (*on_ack)(void *arg);
    void *on_ack_arg;
    void (*on_change)(void *arg, int cluster);
    void *on_change_arg;
    enum publish_delay delays[REPL_CLUSTERS_MAX];
    /* The last snapshot that the workers got: its version, and whether it has a primary. */
    struct {
        uint64_t version;
        bool has_primary;
    } delivered[REPL_CLUSTERS_MAX];
    void (*elder_end)(void *arg); /* NULL: there is no elder process */
    void *elder_arg;
    bool elder_ending;
    bool freed; /* while a wake was under way: its run frees */
};

void topo_snapshot_ref(struct topo_snapshot *s)
{
    atomic_fetch_add_explicit(&s->refs, 1, memory_order_relaxed);
}

void topo_snapshot_unref(struct topo_snapshot *s)
{
    if (s && atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) == 1)
        free(s);
}

static void wake_run(struct loop_msg *m, struct loop *on)
{
    struct publish_wake *w = (struct publish_wake *)(void *)m;
    struct publish *p = w->owner;
    (void)on;
    atomic_store_explicit(&w->posted, false, memory_order_release);
    if (p->freed) {
        free(p);
        return;
    }
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        if (p->on_change && p->delays[i] == PUBLISH_DELAY_DRAIN)
            p->on_change(p->on_change_arg, i);
    if (p->on_ack)
        p->on_ack(p->on_ack_arg);
}

struct publish *publish_new(struct loop *manager_loop)
{
    struct publish *p = calloc(1, sizeof(*p));
    if (!p)
        return NULL;
    p->manager = manager_loop;
    p->wake.msg.run = wake_run;
    p->wake.owner = p;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        atomic_init(&p->write_leases[i], USEC_NEVER);
    return p;
}

void publish_free(struct publish *p)
{
    if (!p)
        return;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        topo_snapshot_unref(p->current[i]);
        p->current[i] = NULL;
    }
    if (atomic_load_explicit(&p->wake.posted, memory_order_acquire))
        p->freed = true;
    else
        free(p);
}

int publish_add_worker(struct publish *p, struct loop *worker)
{
    BUG_ON(p->n_workers >= PUBLISH_WORKERS_MAX);
    p->workers[p->n_workers].loop = worker;
    return p->n_workers++;
}

/* Most snapshots bring only new positions. A worker needs those with its next request. */
static bool is_routine(const struct publish *p, int cluster, const struct topology *t)
{
    const struct topology *was = publish_current(p, cluster);
    uint8_t changes[TOPO_NODES_MAX];
    return was && was->version == p->delivered[cluster].version && was->epoch == t->epoch &&
           was->writer == t->writer && topology_diff(was, t, changes) == 0;
}

static void deliver_snapshot(struct publish *p, int cluster, bool lazily)
{
    struct topo_snapshot *s = p->current[cluster];
    if (!s || s->topo.version == p->delivered[cluster].version)
        return;
    const bool has_primary = s->topo.writer >= 0;
    if (p->delays[cluster] == PUBLISH_DELAY_PRIMARY && has_primary &&
        !p->delivered[cluster].has_primary)
        return;
    p->delivered[cluster].version = s->topo.version;
    p->delivered[cluster].has_primary = has_primary;
    for (int i = 0; i < p->n_workers; i++) {
        struct loop *to = p->workers[i].loop;
        topo_snapshot_ref(s);
        topo_snapshot_unref(lazily ? loop_mail_lazily(to, PUBLISH_SLOT(cluster), s)
                                   : loop_mail(to, PUBLISH_SLOT(cluster), s));
    }
}

void publish_topology(struct publish *p, int cluster, const struct topology *t)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    BUG_ON(t->epoch < p->last_epoch[cluster]);
    BUG_ON(t->version <= p->last_version[cluster]);
    p->last_epoch[cluster] = t->epoch;
    p->last_version[cluster] = t->version;
    const struct topology *was = publish_current(p, cluster);
    if (was && was->writer >= 0 &&
        (t->writer < 0 || strcmp(was->nodes[was->writer].name, t->nodes[t->writer].name) != 0))
        publish_elder_ends(p);
    const bool changed = was && (was->epoch != t->epoch || was->writer != t->writer);
    const bool routine = is_routine(p, cluster, t);
    struct topo_snapshot *s = malloc(sizeof(*s));
    if (!s)
        return; /* the workers keep the last snapshot; the next publish carries everything */
    atomic_init(&s->refs, 1);
    topology_copy(&s->topo, t);
    topo_snapshot_unref(p->current[cluster]);
    p->current[cluster] = s;
    if (changed && p->on_change)
        p->on_change(p->on_change_arg, cluster);
    deliver_snapshot(p, cluster, routine);
}

void publish_write_lease(struct publish *p, int cluster, usec_t until)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    atomic_store_explicit(&p->write_leases[cluster], until, memory_order_relaxed);
}

usec_t publish_write_lease_until(const struct publish *p, int cluster)
{
    return atomic_load_explicit(&p->write_leases[cluster], memory_order_relaxed);
}

void publish_refusals(struct publish *p, int cluster, struct publish_refusals r)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    atomic_store_explicit(&p->refusals[cluster][0], r.without_write_lease, memory_order_relaxed);
    atomic_store_explicit(&p->refusals[cluster][1], r.with_write_lease, memory_order_relaxed);
    atomic_store_explicit(&p->cut_off[cluster], r.cut_off, memory_order_relaxed);
}

bool publish_is_cut_off(const struct publish *p, int cluster)
{
    return atomic_load_explicit(&p->cut_off[cluster], memory_order_relaxed);
}

const char *publish_refusal(const struct publish *p, int cluster, usec_t now)
{
    const bool has_write_lease = now < publish_write_lease_until(p, cluster);
    return atomic_load_explicit(&p->refusals[cluster][has_write_lease], memory_order_relaxed);
}

const struct topology *publish_current(const struct publish *p, int cluster)
{
    return p->current[cluster] ? &p->current[cluster]->topo : NULL;
}

bool publish_all_adopted(const struct publish *p, int cluster, uint64_t epoch)
{
    for (int i = 0; i < p->n_workers; i++) {
        if (atomic_load_explicit(&p->workers[i].adopted[cluster], memory_order_acquire) < epoch)
            return false;
    }
    return true;
}

bool publish_all_drained(const struct publish *p, int cluster, uint64_t epoch)
{
    return p->delays[cluster] != PUBLISH_DELAY_DRAIN && publish_workers_drained(p, cluster, epoch);
}

bool publish_workers_drained(const struct publish *p, int cluster, uint64_t epoch)
{
    if (p->elder_ending)
        return false;
    for (int i = 0; i < p->n_workers; i++) {
        if (atomic_load_explicit(&p->workers[i].drained[cluster], memory_order_acquire) < epoch)
            return false;
    }
    return true;
}

void publish_heard(struct publish *p, int worker, int cluster, usec_t at)
{
    atomic_store_explicit(&p->workers[worker].heard[cluster], at, memory_order_relaxed);
}

usec_t publish_heard_at(const struct publish *p, int cluster)
{
    usec_t last = 0;
    for (int i = 0; i < p->n_workers; i++) {
        const usec_t at = atomic_load_explicit(&p->workers[i].heard[cluster], memory_order_relaxed);
        last = at > last ? at : last;
    }
    return last;
}

void publish_weak(struct publish *p, int worker, int cluster, usec_t at)
{
    struct publish_worker *w = &p->workers[worker];
    atomic_store_explicit(&w->weak_at[cluster], at, memory_order_relaxed);
    atomic_fetch_add_explicit(&w->weak[cluster], 1, memory_order_release);
}

uint64_t publish_weak_count(const struct publish *p, int cluster, usec_t *last)
{
    uint64_t n = 0;
    *last = 0;
    for (int i = 0; i < p->n_workers; i++) {
        n += atomic_load_explicit(&p->workers[i].weak[cluster], memory_order_acquire);
        const usec_t at =
            atomic_load_explicit(&p->workers[i].weak_at[cluster], memory_order_relaxed);
        *last = at > *last ? at : *last;
    }
    return n;
}

void publish_waited(struct publish *p, int worker, int cluster, usec_t waited)
{
    _Atomic usec_t *longest = &p->workers[worker].longest_wait[cluster];
    if (waited > atomic_load_explicit(longest, memory_order_relaxed))
        atomic_store_explicit(longest, waited, memory_order_relaxed);
}

usec_t publish_take_longest_wait(struct publish *p, int cluster)
{
    usec_t longest = 0;
    for (int i = 0; i < p->n_workers; i++) {
        const usec_t waited =
            atomic_exchange_explicit(&p->workers[i].longest_wait[cluster], 0, memory_order_relaxed);
        longest = waited > longest ? waited : longest;
    }
    return longest;
}

static void wake_manager(struct publish *p)
{
    if (atomic_exchange_explicit(&p->wake.posted, true, memory_order_acq_rel))
        return;
    loop_post(p->manager, &p->wake.msg);
}

void publish_ack_adopted(struct publish *p, int worker, int cluster, uint64_t epoch)
{
    BUG_ON(worker < 0 || worker >= p->n_workers);
    atomic_store_explicit(&p->workers[worker].adopted[cluster], epoch, memory_order_release);
    wake_manager(p);
}

void publish_ack_drained(struct publish *p, int worker, int cluster, uint64_t epoch)
{
    BUG_ON(worker < 0 || worker >= p->n_workers);
    atomic_store_explicit(&p->workers[worker].drained[cluster], epoch, memory_order_release);
    wake_manager(p);
}

void publish_on_ack(struct publish *p, void (*cb)(void *arg), void *arg)
{
    p->on_ack = cb;
    p->on_ack_arg = arg;
}

void publish_delay(struct publish *p, int cluster, enum publish_delay delay)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    if (p->delays[cluster] == PUBLISH_DELAY_DRAIN && delay != PUBLISH_DELAY_DRAIN)
        wake_manager(p);
    p->delays[cluster] = delay;
    deliver_snapshot(p, cluster, false);
}

void publish_on_change(struct publish *p, void (*cb)(void *arg, int cluster), void *arg)
{
    p->on_change = cb;
    p->on_change_arg = arg;
}

void publish_elder(struct publish *p, void (*end)(void *arg), void *arg)
{
    const bool awaited = p->elder_ending;
    p->elder_end = end;
    p->elder_arg = arg;
    p->elder_ending = false;
    if (awaited)
        wake_manager(p);
}

void publish_elder_ends(struct publish *p)
{
    if (!p->elder_end || p->elder_ending)
        return;
    p->elder_ending = true;
    p->elder_end(p->elder_arg);
}
