#include "stuck.h"

#include <string.h>

#include "replication/base/log.h"
#include "proxy/metadata/lock_waits.h"
#include "lease.h"
#include "pool_private.h"
#include "server.h"
#include "proxy/context/test_switches.h"
#include "proxy/context/worker.h"
#include "places.h"

static const usec_t SLOW_AFTER = 100 * USEC_PER_MS;

/* Idle READ ONLY transactions count as holding up the queue after this time: one may be waiting for
 * a queued write of its own application. The time is shorter than a tick, so one tick without a
 * released connection suffices. */
static const usec_t READERS_HOLD_UP_AFTER = 50 * USEC_PER_MS;

static const usec_t PEAK_PERIOD = 5 * USEC_PER_SEC;

static struct poolpolicy_use use_of(const struct server *s)
{
    const bool known = s->state == SERVER_LINKED && s->lease->ops->use;
    return known ? s->lease->ops->use(s->lease, s) : (struct poolpolicy_use){0};
}

/* -- asking the node --------------------------------------------------------------------------- */

static void record_blockers(struct pool *p, const struct lock_wait *b, usec_t began)
{
    LIST_FOR_EACH (n, &p->busy) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (s->pid != b->pid)
            continue;
        const struct poolpolicy_use use = use_of(s);
        if (use.kind != USE_RUNNING || use.since >= began)
            return;
        poolpolicy_note_blockers(&s->lock_wait, use, b->blockers, began);
        if (b->blockers && b->blockers != POOLPOLICY_ASLEEP)
            s->lease->ops->blocked(s->lease);
        return;
    }
}

static void on_lock_waits(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct lock_waits *k = copy;
    LIST_FOR_EACH (n, &w->pools.all) {
        struct pool *p = LIST_ENTRY(n, struct pool, all);
        if (p->group->id != k->group || strcmp(p->name, k->node) != 0)
            continue;
        p->lock_check_at = worker_now() + watch_table[WATCH_LOCKS].pause.after_success;
        for (int i = 0; i < k->n; i++)
            record_blockers(p, &k->backends[i], k->began);
    }
}

static bool is_slow(struct poolpolicy_use use, usec_t now)
{
    return use.kind == USE_RUNNING && now - use.since >= test_switches_stretch(SLOW_AFTER);
}

static bool lacks_connections(const struct pool *p)
{
    return limit_servers(p->limit) > p->group->conf.pool_size ||
           (p->full == p->limit && !list_empty(&p->waiters)) ||
           atomic_load_explicit(&p->limit->wanted, memory_order_relaxed) != 0;
}

static void check_locks(struct pool *p, usec_t now)
{
    struct worker *w = p->group->w;
    const struct topology *t = worker_topo(w, p->group->cluster);
    if (!t || p->node >= t->n_nodes || (p->node == t->writer && !lacks_connections(p)))
        return;
    struct lock_waits k = {.from = &w->loop,
                           .on_answer = on_lock_waits,
                           .cluster = p->group->cluster,
                           .group = p->group->id,
                           .on_replica = p->node != t->writer,
                           .began = now};
    (void)str_copy(k.node, sizeof(k.node), p->name);
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        if (k.n < LOCK_WAITS_MAX && is_slow(use_of(s), now))
            k.backends[k.n++].pid = s->pid;
    }
    p->lock_check_at = now + watch_table[WATCH_LOCKS].timeout;
    note_send(&w->proxy->loop, lock_waits_on_request, &k, sizeof(k));
}

/* -- counting ---------------------------------------------------------------------------------- */

/* Replaces the pool's part of one count. Returns true if the count has risen from zero. */
static bool set_count(struct pool *p, enum poolpolicy_stuck kind, int count)
{
    const int change = count - p->stuck[kind];
    p->stuck[kind] = count;
    if (change == 0)
        return false;
    atomic_fetch_add_explicit(&p->limit->node->stuck[kind], change, memory_order_relaxed);
    return atomic_fetch_add_explicit(&p->limit->stuck[kind], change, memory_order_relaxed) == 0;
}

/* The number changes with every transaction, and a login costs far more than an idle connection. */
static int recent_peak(struct lending_peaks *peaks, int count, usec_t now)
{
    if (now >= peaks->until)
        *peaks = (struct lending_peaks){.before = peaks->current, .until = now + PEAK_PERIOD};
    if (count > peaks->current)
        peaks->current = count;
    return peaks->current > peaks->before ? peaks->current : peaks->before;
}

static void set_clients(struct pool *p, int clients)
{
    limit_update_need(p->limit, (int)p->group->conf.pool_size, clients - p->clients);
    p->clients = clients;
}

static struct poolpolicy_queue queue_of(const struct pool *p, usec_t waits_since)
{
    return (struct poolpolicy_queue){
        .waits_since = waits_since,
        .released_at = atomic_load_explicit(&p->limit->released_at, memory_order_relaxed),
        .timeout = p->group->conf.reserve_pool_timeout};
}

/* A stall lasts until the queue moves, although the clients that have seen it leave the queue. */
bool stuck_queue_stalls(struct pool *p, usec_t now)
{
    struct poolpolicy_queue q = queue_of(p, pool_demand_since(p, now));
    if (q.released_at < p->linked_at)
        q.released_at = p->linked_at;
    if (p->group->paused)
        return false;
    if (!poolpolicy_stalls(q, now))
        return p->stalled_at > q.released_at && list_empty(&p->login);
    p->stalled_at = now;
    return true;
}

void stuck_tick(struct pool *p, usec_t now)
{
    int counts[STUCK_NR] = {0}, slow = 0;
    set_clients(p, (int)p->group->n_clients);
    if (p->released)
        atomic_store_explicit(&p->limit->released_at, now, memory_order_relaxed);
    p->released = false;
    struct poolpolicy_queue queue = queue_of(p, pool_waits_since(p, now));
    const bool stands_still = poolpolicy_stands_still(queue, now);
    /* Short polls keep a queue moving, however long its clients wait. */
    const bool excuses_sleep =
        (queue.timeout > 0 && now - queue.waits_since >= queue.timeout) ||
        atomic_load_explicit(&p->limit->stuck[STUCK_EXCUSED_SLEEPER], memory_order_relaxed) > 0;
    queue.timeout = test_switches_stretch(READERS_HOLD_UP_AFTER);
    const bool pauses = poolpolicy_stands_still(queue, now);
    LIST_FOR_EACH (n, &p->busy) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        struct poolpolicy_use use = use_of(s);
        /* pool_take_back gets this connection without a login. */
        if (use.kind == USE_IDLE && !s->parked && s->lease->ops->spares(s->lease, now) >= 0)
            continue;
        if (use.kind == USE_LENDING ? pauses && !s->parked : stands_still)
            s->held_up_link = s->links;
        use.held_up_queue = s->links > 0 && s->held_up_link == s->links;
        use.excuses_sleep = excuses_sleep;
        slow += is_slow(use, now);
        /* A read that has passed the queue gets no place later, or further ones would follow it. */
        if (s->state == SERVER_LINKED && !s->has_place && s->lease->may_pass && places_clogged(p))
            continue;
        const enum poolpolicy_stuck kind = poolpolicy_stuck(use, &s->lock_wait, now);
        places_set(s, s->state == SERVER_LINKED && kind != STUCK_LENDING);
        counts[kind]++;
    }
    LIST_FOR_EACH (n, &p->waiters)
        counts[STUCK_LENDING] += lease_at(n)->needs_no_place;
    (void)set_count(p, STUCK_LENDING, recent_peak(&p->lending, counts[STUCK_LENDING], now));
    (void)set_count(p, STUCK_IDLE, counts[STUCK_IDLE]);
    (void)set_count(p, STUCK_WRITER, counts[STUCK_WRITER]);
    (void)set_count(p, STUCK_SLEEPER, counts[STUCK_SLEEPER]);
    if (set_count(p, STUCK_EXCUSED_SLEEPER, counts[STUCK_EXCUSED_SLEEPER]))
        LOG_AT(
            LOG_INFO, "pool.stuck",
            LOG_KV({"database", p->group->dbname}, {"user", p->group->user}),
            "server connections to node %s only sleep, or wait for replicas, a client or another "
            "server: the pool uses its reserve",
            p->name);
    if (set_count(p, STUCK_WAITER, counts[STUCK_WAITER]) && lacks_connections(p))
        LOG_AT(LOG_INFO, "pool.stuck",
               LOG_KV({"database", p->group->dbname}, {"user", p->group->user}),
               "server connections to node %s wait for locks: the pool uses its reserve", p->name);
    if (slow > 0 && now >= p->lock_check_at)
        check_locks(p, now);
}

void stuck_forget(struct pool *p)
{
    set_clients(p, 0);
    for (int kind = 0; kind < STUCK_NR; kind++)
        (void)set_count(p, (enum poolpolicy_stuck)kind, 0);
}
