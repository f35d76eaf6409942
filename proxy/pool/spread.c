#include "spread.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/conf/repl_conf_discover.h"
#include "proxy/context/note.h"
#include "proxy/conf/routing_rules.h"
#include "proxy/core/route/balance.h"
#include "lease.h"
#include "limits.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

/* -- zones --------------------------------------------------------------------------------------------------------- */

/* How near: the position in the list, behind all of them if it is not there. */
static uint8_t tier_of(const char *zones, const char *zone)
{
    uint8_t at = 0;
    while (*zones && at < UINT8_MAX && !slice_eq(str_list_next(&zones), zone))
        at++;
    return at;
}

void spread_group(struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    g->forbidden = 0;
    for (int i = 0; t && i < t->n_nodes; i++)
        if (!config_allows_zone(&g->rules, t->nodes[i].zone))
            g->forbidden |= UINT64_C(1) << i;
}

static const struct node_conf *conf_of(const struct worker *w, const char *name)
{
    const int section = repl_conf_section_of(&w->conf->repl, name);
    return section >= 0 ? &w->conf->repl.nodes[section] : NULL;
}

static void set_limit(struct worker *w, int cluster, int i, const char *name)
{
    struct spread *s = &w->spread[cluster];
    const struct node_conf *n = conf_of(w, name);
    const int max = n ? (int)n->max_in_flight : 0;
    s->limits[i] = limits_node(w->proxy->limits, name);
    if (!s->limits[i] || max <= 0)
        return;
    atomic_store_explicit(&s->limits[i]->places, max, memory_order_relaxed);
    s->limited |= UINT64_C(1) << i;
}

static void look_at(struct worker *w, int cluster)
{
    const struct topology *t = worker_topo(w, cluster);
    struct spread *s = &w->spread[cluster];
    struct limit *before[TOPO_NODES_MAX];
    memcpy(before, s->limits, sizeof(before));
    memset(s->limits, 0, sizeof(s->limits));
    s->limited = 0;
    routing_rules_group_nodes(w->conf, t, s->group_nodes);
    for (int i = 0; t && i < t->n_nodes; i++) {
        s->tier[i] = tier_of(w->conf->routing.zones, t->nodes[i].zone);
        set_limit(w, cluster, i, t->nodes[i].name);
    }
    for (int i = 0; i < TOPO_NODES_MAX; i++)
        limit_unref(before[i]);
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == cluster)
            spread_group(g);
}

void spread_configure(struct worker *w)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        look_at(w, i);
}

void spread_adopt(struct worker *w, int cluster, const struct topology *old)
{
    const struct topology *t = worker_topo(w, cluster);
    bool moved = !old || old->n_nodes != t->n_nodes, same = !moved;
    for (int i = 0; !moved && i < t->n_nodes; i++) {
        moved |= strcmp(old->nodes[i].name, t->nodes[i].name) != 0;
        same &= strcmp(old->nodes[i].zone, t->nodes[i].zone) == 0;
    }
    if (moved) {
        w->spread[cluster].generation++;
        memset(w->spread[cluster].latency, 0, sizeof(w->spread[cluster].latency));
    }
    if (moved || !same)
        look_at(w, cluster);
}

/* -- places -------------------------------------------------------------------------------------------------------- */

static bool has_place(const struct limit *l)
{
    return atomic_load_explicit(&l->in_flight, memory_order_relaxed) <
           atomic_load_explicit(&l->places, memory_order_relaxed);
}

uint64_t spread_full(const struct worker *w, int cluster)
{
    const struct spread *s = &w->spread[cluster];
    uint64_t full = 0;
    for (int i = 0; i < TOPO_NODES_MAX && s->limited >> i; i++)
        if ((s->limited >> i & 1) && !has_place(s->limits[i]))
            full |= UINT64_C(1) << i;
    return full;
}

bool spread_take(struct worker *w, int cluster, int node, struct lease *h)
{
    struct spread *s = &w->spread[cluster];
    if (LIKELY(!(s->limited >> node & 1)))
        return true;
    struct limit *l = s->limits[node];
    int n = atomic_load_explicit(&l->in_flight, memory_order_relaxed);
    do {
        if (n >= atomic_load_explicit(&l->places, memory_order_relaxed))
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&l->in_flight, &n, n + 1, memory_order_relaxed,
                                                    memory_order_relaxed));
    h->place = limit_ref(l);
    return true;
}

bool spread_all_full(const struct worker *w, int cluster)
{
    const uint64_t limited = w->spread[cluster].limited;
    return limited && spread_full(w, cluster) == limited;
}

/* More than the first client is checked, because that may wait for another node. */
enum { CHECKS_MAX = 32 };

/* Asks to be told of the next free place, and checks the queue if a wanted node has one now. */
static void watch_places(struct worker *w, int cluster, uint64_t wanted)
{
    const struct spread *s = &w->spread[cluster];
    for (int i = 0; i < TOPO_NODES_MAX && s->limited >> i; i++)
        if (s->limited >> i & 1)
            atomic_fetch_or_explicit(&s->limits[i]->wanted, UINT64_C(1) << w->id,
                                     memory_order_relaxed);
    if (!s->limited || (wanted & s->limited & ~spread_full(w, cluster)))
        wait_check_queue(&w->waits.queues[cluster][QUEUE_NODE_CAP], CHECKS_MAX);
}

static void check_queues(struct worker *w)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        if (!list_empty(&w->waits.queues[i][QUEUE_NODE_CAP]))
            watch_places(w, i, UINT64_MAX);
}

static void on_elsewhere(void *owner, const void *copy)
{
    struct worker *w = owner;
    (void)copy;
    if (!w->life.stopping)
        check_queues(w);
}

/* Whoever waits for a place looks again: here in a turn of its own, on other workers by a message. */
static void give(struct worker *w, struct limit *l)
{
    const int was = atomic_fetch_sub_explicit(&l->in_flight, 1, memory_order_relaxed);
    BUG_ON(was <= 0);
    uint64_t wanted = atomic_load_explicit(&l->wanted, memory_order_relaxed);
    if (LIKELY(!wanted))
        return;
    wanted = atomic_exchange_explicit(&l->wanted, 0, memory_order_relaxed);
    for (int i = 0; i < w->proxy->n_workers; i++) {
        struct worker *to = w->proxy->workers[i];
        if (!(wanted >> i & 1))
            continue;
        /* The janitor makes up for a dropped note. */
        if (to == w)
            check_queues(w);
        else
            note_send(&to->loop, on_elsewhere, NULL, 0);
    }
}

void spread_give(struct worker *w, struct lease *h)
{
    struct limit *l = h->place;
    h->place = NULL;
    if (l)
        give(w, l);
    limit_unref(l);
}

void spread_link(struct server *s, struct lease *l)
{
    BUG_ON(s->place != NULL);
    s->place = l->place;
    l->place = NULL;
}

void spread_unlink(struct server *s)
{
    struct limit *l = s->place;
    s->place = NULL;
    if (l)
        give(s->w, l);
    limit_unref(l);
}

void spread_wait(struct worker *w, int cluster, struct lease *l, uint64_t wanted)
{
    wait_begin(&l->wait, WAIT_NODE_CAP, &w->waits.queues[cluster][QUEUE_NODE_CAP]);
    /* A place on another node causes no check, which would end here again. */
    watch_places(w, cluster, wanted);
}

/* -- time ---------------------------------------------------------------------------------------------------------- */

void spread_measure(struct worker *w, int cluster, int node, usec_t took)
{
    struct spread *s = &w->spread[cluster];
    if (node >= TOPO_NODES_MAX)
        return;
    s->latency[node] = balance_latency(s->latency[node], took);
    s->measured |= UINT64_C(1) << node;
}

void spread_tick(struct worker *w)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        struct spread *s = &w->spread[i];
        const struct topology *t = worker_topo(w, i);
        for (int k = 0; t && k < t->n_nodes; k++)
            if (!(s->measured >> k & 1))
                s->latency[k] = balance_forget(s->latency[k]);
        s->measured = 0;
    }
    check_queues(w);
}
