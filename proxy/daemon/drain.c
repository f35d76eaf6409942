#include "drain.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/context/worker.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/transaction/machine.h"

static const usec_t REST = 200 * USEC_PER_MS;

static bool is_old(const struct server *s, usec_t now)
{
    (void)now;
    return !server_current(s);
}

/* Nothing of its session is under way there, nor was a moment ago: it is not just between two statements. A READ ONLY
 * transaction goes on without the primary, but a switchover lets a short one end. */
static bool rests(const struct server *s, usec_t now)
{
    const struct client *c = client_of(s->lease);
    if (c->session.tx != TX_IDLE && txn_in_switchover(c) && !long_readers_include(c->tx.since, now))
        return false;
    if (s->parked)
        return txn_can_restart(c);
    const bool is_free = c->session.tx == 'I' || (!c->on_replica && txn_can_restart(c));
    return c->state == CLIENT_READY && is_free && !batch_opened(c->batch) &&
           pipeline_empty(&s->pl) && now - c->activity.ready_at >= REST;
}

/* Its node is a primary that misses its probes, and no other node is to take its place. */
static bool is_only_silent(const struct server *s)
{
    const struct topo_node *n = worker_node(s->w, s->pool->group->cluster, s->pool->node);
    return n && n->role == ROLE_PRIMARY && n->unreadable == READ_DOWN && !n->stopped &&
           !n->deposed && n->role_since == s->role_since && !server_replaced(s);
}

/* Such a node may come back, so a session keeps its transaction and its pins there for as long as a
 * held statement waits. An idle one keeps them while the node stays the writer. A plain read loses
 * nothing by running again. */
static bool outlasts_silence(const struct server *s, usec_t now)
{
    if (s->state != SERVER_LINKED || !is_only_silent(s))
        return false;
    const int cluster = s->pool->group->cluster;
    const struct failover_conf *conf = &s->w->conf->repl.failover;
    const struct client *c = client_of(s->lease);
    const bool is_idle = pipeline_empty(&s->pl);
    if (!is_idle && c->session.tx == TX_IDLE && !c->session.pinned && c->batch->read)
        return false;
    const usec_t began = s->w->life.drains[cluster].deadline - conf->drain_timeout;
    const struct topology *t = worker_topo(s->w, cluster);
    return now - began < conf->client_hold || (is_idle && t && t->writer == s->pool->node);
}

/* Servers that may not go on under the present snapshot: idle ones are closed, those in use are counted, or cut. */
static int sweep_pool(struct pool *p, bool cut, bool cut_resting)
{
    const usec_t now = worker_now();
    int left = 0;
    struct server *old;
    pool_close_idle(p, is_old, 0, "its node changed its role");
    while ((old = pool_find(&p->login, is_old, 0)) != NULL) {
        struct err e;
        err_set(&e, ERR_STATE, "node %s changed its role", p->name);
        server_login_fail(old, &e);
    }
    struct list_node *n = list_first(&p->busy);
    while (n) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        n = list_next(&p->busy, n);
        if (server_current(s))
            continue;
        if (outlasts_silence(s, now)) {
            left++;
            continue;
        }
        s->close_after = true;
        /* A commit on a server that the node has left would be lost. */
        if (!cut && s->state == SERVER_LINKED && !server_replaced(s) &&
            !(cut_resting && rests(s, now))) {
            left++;
            continue;
        }
        if (stream_holds_back(&s->st)) { /* it is read before the connection is cut */
            stream_expect_any(&s->st);
            left++;
            continue;
        }
        struct err e;
        err_set(&e, ERR_STATE, "node %s is not in service any more", p->name);
        server_broken(s, &e, false);
        n = list_first(
            &p->busy); /* the list may have changed in any way; every round shortens it */
    }
    return left;
}

/* Nothing will come from there any more, or nothing that may be acknowledged. A silent writer that was not given up may only stand still, or only our way to it is
 * cut. */
static bool is_dead(const struct worker *w, int cluster, int node)
{
    const struct topology *t = worker_topo(w, cluster);
    return t && node < t->n_nodes && node != t->writer &&
           (t->nodes[node].unreadable == READ_DOWN || t->nodes[node].deposed);
}

static int sweep(struct worker *w, int cluster, bool cut)
{
    /* While there is no writer all who write are held, and the sessions that rest on the old one will lose it anyway. */
    const struct topology *t = worker_topo(w, cluster);
    const bool held = t && t->writer == TOPO_NO_WRITER;
    int left = 0;
    GROUPS_FOR_EACH (g, w) {
        if (g->cluster != cluster)
            continue;
        for (int i = 0; i < POOL_SLOTS; i++)
            if (g->pools[i])
                left += sweep_pool(g->pools[i], cut || is_dead(w, cluster, i), held);
    }
    return left;
}

void drain_check(struct worker *w, int cluster, usec_t now)
{
    struct drain *d = &w->life.drains[cluster];
    if (!d->active || d->busy)
        return;
    d->busy = true; /* sweeping closes servers, which asks again */
    const int left = sweep(w, cluster, now >= d->deadline);
    d->busy = false;
    if (left > 0)
        return;
    d->active = false;
    publish_ack_drained(w->proxy->publish, w->id, cluster, d->epoch);
}

static void check_waits(struct worker *w, int cluster)
{
    struct list *queues = w->waits.queues[cluster];
    client_async_check(w, cluster);
    wait_check_queue(&queues[QUEUE_HELD], SIZE_MAX);
    position_query_wake(w, cluster);
}

/* Who waits in a pool of a node that changed chooses again. */
static void reroute(struct worker *w, int cluster, const uint8_t *changes)
{
    GROUPS_FOR_EACH (g, w)
        for (int i = 0; g->cluster == cluster && i < POOL_SLOTS; i++) {
            if (!g->pools[i] || (i < TOPO_NODES_MAX && !changes[i]))
                continue;
            g->pools[i]->retry_at =
                0; /* what failed before says nothing about the node as it is now */
            if (!list_empty(&g->pools[i]->waiters))
                pool_reroute(g->pools[i]);
        }
}

static bool same_places(const struct topology *a, const struct topology *b)
{
    for (int i = 0; i < a->n_nodes || i < b->n_nodes; i++)
        if (i >= a->n_nodes || i >= b->n_nodes || strcmp(a->nodes[i].name, b->nodes[i].name) != 0)
            return false;
    return true;
}

/* A reload may move nodes to other indexes: what is counted and kept by index moves along. */
static void move_places(struct worker *w, int cluster, const struct topology *old,
                        const struct topology *new)
{
    struct node_stats moved[POOL_SLOTS] = {{0}};
    for (int i = 0; i < old->n_nodes; i++) {
        const int at = topology_find(new, old->nodes[i].name);
        if (at >= 0)
            moved[at] = w->stats.nodes[cluster][i];
    }
    memcpy(w->stats.nodes[cluster], moved, sizeof(moved));
    pool_groups_move(w, cluster, new);
}

static void want_welcomes(struct worker *w, int cluster)
{
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == cluster)
            pool_want_welcome(g);
}

/* A cluster that was made anew may have another version, other defaults and other passwords. */
static void forget_logins(struct worker *w, int cluster)
{
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == cluster)
            roles_forget_logins(g);
}

void drain_look_again(struct worker *w, int cluster)
{
    check_waits(w, cluster);
    want_welcomes(w, cluster);
}

void drain_adopt(struct worker *w, int cluster, struct topo_snapshot *s)
{
    struct topo_snapshot *old = w->topo[cluster];
    uint8_t changes[TOPO_NODES_MAX];
    BUG_ON(old && (s->topo.epoch < old->topo.epoch || s->topo.version < old->topo.version));
    const int changed = topology_diff(old ? &old->topo : NULL, &s->topo, changes);
    const bool new_epoch = !old || old->topo.epoch != s->topo.epoch;
    /* Who waits for the old writer's servers waits for nothing now, even if nothing else of that node changed. */
    const bool writer_moved = old && old->topo.writer != s->topo.writer;
    if (writer_moved && old->topo.writer >= 0)
        changes[old->topo.writer] |= TOPO_CHANGED_ROLE;
    const bool writer_came = s->topo.writer >= 0 && (!old || old->topo.writer != s->topo.writer);
    w->topo[cluster] = s;
    if (cluster >= w->n_topos)
        w->n_topos = cluster + 1;
    position_query_adopt(w, cluster, old ? &old->topo : NULL);
    const bool moved = old && !same_places(&old->topo, &s->topo);
    if (changed > 0 || writer_moved || moved)
        shared_reroute(w);
    if (moved)
        move_places(w, cluster, &old->topo, &s->topo);
    spread_adopt(w, cluster, old ? &old->topo : NULL);
    if (old && old->topo.system_identifier &&
        old->topo.system_identifier != s->topo.system_identifier)
        forget_logins(w, cluster);
    topo_snapshot_unref(old);
    if (new_epoch) {
        const usec_t now = worker_now();
        w->life.drains[cluster] =
            (struct drain){.active = true,
                           .epoch = s->topo.epoch,
                           .deadline = now + w->conf->repl.failover.drain_timeout};
        client_route_new_epoch(w, cluster);
        publish_ack_adopted(w->proxy->publish, w->id, cluster, s->topo.epoch);
        drain_check(w, cluster, now);
    }
    if (changed > 0 || writer_moved)
        reroute(w, cluster, changes);
    check_waits(w, cluster);
    if (changed > 0 || writer_came)
        want_welcomes(w, cluster);
}
