#include "choose_node.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/manager.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/route_options.h"
#include "route_wait.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/state/track_writes.h"

/* A session that was on the primary so lately will go there again: it is likely to need a fresh sample next. */
static const usec_t GOES_BACK = 10 * USEC_PER_SEC;

/* A read that only replicas may serve asks again for a sample after this time. */
static const usec_t SAMPLE_WAIT = 100 * USEC_PER_MS;

/* The promise that no read is older; 0: none. */
static usec_t bound_of(const struct client *c)
{
    const bool bounded = c->own.has_max_lag || consistency_bounds_age(client_route_level(c));
    return bounded ? client_route_max_lag(c) : 0;
}

static bool can_wait(const struct client *c, usec_t now)
{
    if (c->wait.until)
        return now < c->wait.until && c->wait.kind != AWAITS_SHOWN;
    return c->reads.wait > 0 && c->w->fresh[c->group->cluster].count < ROUTE_WAITERS_MAX;
}

/* For the primary, when no replica will do. */
static bool can_wait_shown(const struct client *c, usec_t now)
{
    if (c->wait.kind == AWAITS_SHOWN)
        return now < c->wait.until;
    return now < c->reads.began + c->w->conf->routing.monotonic_wait &&
           c->w->fresh[c->group->cluster].count < ROUTE_WAITERS_MAX;
}

/* Within max_lag of the level and of a hint; 0: no limit. */
static usec_t lag_limit(const struct client *c)
{
    const usec_t own = bound_of(c);
    const usec_t hint = c->batch->max_lag;
    return own && (!hint || own < hint) ? own : hint;
}

/* A hint names a node: reads go there, or to the primary. */
static bool wants_writer(const struct client *c, const struct topology *t)
{
    return c->batch->to_node && t && t->writer == c->batch->to_node - 1;
}

/* The node that the session's reads stay on; 0: none. */
static int home_of(const struct client *c)
{
    return c->reads.generation == c->w->spread[c->group->cluster].generation ? c->reads.home : 0;
}

static void stay(struct client *c, const struct route_out *out)
{
    if (out->kind != ROUTE_TO_NODE || (out->reason != RR_READ && out->reason != RR_SHARE))
        return;
    c->reads.home = (int16_t)(out->node + 1);
    c->reads.generation = c->w->spread[c->group->cluster].generation;
}

static void turned(struct client *c, const struct route_in *in, const struct route_out *out)
{
    const bool turning = c->wait.kind == AWAITS_TURN;
    if (out->turns && !turning)
        turns_take(&c->w->spread[c->group->cluster].turns, in->now);
    if ((out->chose || turning || in->turn) && !out->turns) {
        c->reads.turned_at = in->now;
        c->reads.kept = 0;
    }
    if (out->turns != turning)
        c->wait.kind = out->turns ? AWAITS_TURN : AWAITS_FRESH;
}

/* Counts the reads that had no choice of replica. */
static void count_bound_read(struct client *c, const struct route_in *in,
                             const struct route_out *out)
{
    if (out->kind == ROUTE_TO_NODE && out->reason == RR_READ && !out->chose && !in->turn)
        c->reads.kept++;
}

/* Clients that wait in a node's pool are load of that node. Without them, one queue could grow while another stays empty. */
static void count_load(const struct client *c, int n_nodes, uint32_t load[TOPO_NODES_MAX])
{
    const struct pool_group *g = c->group;
    for (int i = 0; i < n_nodes; i++)
        load[i] = c->w->in_flight[g->cluster][i] +
                  (g->pools[i] && !g->paused ? (uint32_t)g->pools[i]->waiters.count : 0);
}

/* The result borrows `load`, which this fills if there is a choice of nodes. */
static struct route_in input(struct client *c, usec_t now, uint32_t load[TOPO_NODES_MAX])
{
    struct worker *w = c->w;
    const int cluster = c->group->cluster;
    const struct routing_conf *r = &w->conf->routing;
    const enum consistency level = client_route_level(c);
    const struct topology *t = worker_topo(w, cluster);
    struct route_in in = {
        .topo = t,
        .fresh = &c->session.floor,
        .lag = &c->group->lag,
        .read = c->batch->read,
        .monotonic = r->monotonic_wait > 0,
        .barred = worker_bars(w, cluster, now),
        .force_primary = client_route_mode(c) == ROUTE_PRIMARY || level == CONSISTENCY_PRIMARY ||
                         (c->batch->facts & BATCH_PRIMARY) || wants_writer(c, t) ||
                         c->group->conf.pool_mode == POOL_SESSION,
        .force_replica = client_route_mode(c) == ROUTE_REPLICA,
        .retry = c->batch->retry,
        .avoid = pool_avoid(c->group),
        .split = r->read_write_split,
        .level = level,
        .now = now,
        .began = c->reads.began,
        .max_lag = lag_limit(c),
        .only = c->batch->to_node ? UINT64_C(1) << (c->batch->to_node - 1) : 0,
        .may_wait = can_wait(c, now),
        .may_wait_shown = !freshness_shown(&c->session.floor) && can_wait_shown(c, now),
        .given_up = atomic_load_explicit(&w->proxy->given_up[cluster], memory_order_relaxed),
        .wait = c->reads.wait,
        .need = c->reads.need,
        .turn = turns_may(&w->spread[cluster].turns, c->reads.turned_at, now),
        .turning = c->wait.kind == AWAITS_TURN,
        .reads = c->reads.kept,
        .forbidden = c->group->forbidden,
        .excluded = spread_reserved(&w->spread[cluster]),
        .full = UNLIKELY(w->spread[cluster].limited) ? spread_full(w, cluster) : 0,
        .home = home_of(c),
        .when_no_replica = r->when_no_replica,
        .primary_weight = (uint32_t)r->primary_weight,
        .slow_start = w->conf->repl.lag.slow_start,
        .balance = {.policy = (enum balance_policy)r->balance, .spill = (uint32_t)r->zone_spill},
        .in_flight = load,
        .latency = w->spread[cluster].latency,
        .tier = w->spread[cluster].tier,
        .balance_state = &w->balance[cluster],
        .prng = &w->prng};
    if (UNLIKELY(c->rules != NULL))
        client_rules_steer(c, &in);
    if (UNLIKELY(in.when_no_replica != NO_REPLICA_PRIMARY) && in.n_groups == 0 && txn_may_write(c))
        in.when_no_replica = NO_REPLICA_PRIMARY;
    if (t && route_balances(&in))
        count_load(c, t->n_nodes, load);
    return in;
}

/* The new primary does not have what the session wrote or saw last: a floor, or a transaction that had none yet. */
static void tell_lost(struct client *c)
{
    char what[24], text[200];
    struct freshness *f = &c->session.floor;
    if (f->lost) {
        lsn_text(f->lost, what);
        snprintf(text, sizeof(text),
                 "what this session wrote or read last was lost by a failover: it had seen %s on "
                 "timeline %u, which timeline %u does not have",
                 what, f->lost_timeline, f->timeline);
    } else {
        snprintf(what, sizeof(what), "%llu", (unsigned long long)f->lost_xid);
        snprintf(text, sizeof(text),
                 "what this session wrote last is lost: the present primary does not have "
                 "transaction %s",
                 what);
    }
    log_event(LOG_WARNING, "floor.lost",
              LOG_KV({"client", c->peer}, {"user", c->user}, {"database", c->database},
                     {f->lost ? "lsn" : "xid", what}),
              4, "%s", text);
    client_say(c, &(struct errresp){.code = ERRRESP_SUCCESS,
                                    .severity = ERRRESP_SEV_WARNING,
                                    .message = text,
                                    .hint = "Check whether recent changes were applied."});
    f->lost = 0;
    f->lost_xid = 0;
}

/* After a replica was lost, while a transaction writes for long, nobody may be able to tell what the primary shows: that costs
 * monotonic_wait once, not each session. */
static void give_up(struct client *c)
{
    _Atomic int64_t *at = &c->w->proxy->given_up[c->group->cluster];
    if (atomic_load_explicit(at, memory_order_relaxed) < c->session.floor.seen_at)
        atomic_store_explicit(at, c->session.floor.seen_at, memory_order_relaxed);
    freshness_give_up(&c->session.floor);
}

/* Returns what a replica must have for a read that arrived at `began`. */
static struct route_need need_of(const struct client *c, usec_t began)
{
    return client_route_level(c) == CONSISTENCY_ACKNOWLEDGED ? track_writes_need(c, began)
                                                             : (struct route_need){0};
}

/* Fixes what the batch must see, and how long it may wait for that. */
static void begin_routing(struct client *c, usec_t now)
{
    const enum consistency level = client_route_level(c);
    const struct route_waits waits = {.usual = c->group->rules.freshness_wait,
                                      .catch_up = c->w->conf->routing.catch_up_wait};
    /* A read that is held until a replica has a write must not chase later writes. */
    const usec_t asked_at = c->wait.reason == RR_RECENT ? lease_waits_since(&c->session.lease) : 0;
    c->reads.began = now;
    c->reads.need = c->batch->read ? need_of(c, asked_at ? asked_at : now) : (struct route_need){0};
    c->reads.wait = route_wait_for(waits, &c->reads.behind_since, now);
    if (c->batch->read && level == CONSISTENCY_GLOBAL)
        freshness_primary(&c->session.floor, client_async_anywhere(c), now);
}

bool client_route_waits(struct client *c, usec_t now)
{
    uint32_t load[TOPO_NODES_MAX];
    const struct route_in in = input(c, now, load);
    return in.topo && route_waits(&in);
}

enum route_fit client_route_fit(struct client *c, usec_t asked_at)
{
    BUG_ON(!c->on_replica || !c->session.server);
    const usec_t now = worker_now();
    uint32_t load[TOPO_NODES_MAX];
    struct route_in in = input(c, now, load);
    in.read = true;
    in.began = asked_at;
    in.need = need_of(c, asked_at);
    if (in.level == CONSISTENCY_GLOBAL && c->session.floor.dirty_since < asked_at)
        freshness_primary(&c->session.floor, client_async_anywhere(c), asked_at);
    const enum route_fit fit =
        in.topo ? route_fit(&in, c->session.server->pool->node) : FIT_UNWANTED;
    c->session.floor.met |= fit == FIT_SERVES && in.level >= CONSISTENCY_SESSION;
    return fit;
}

struct route_out client_route(struct client *c)
{
    const usec_t now = worker_now();
    if (!c->wait.until)
        begin_routing(c, now);
    uint32_t load[TOPO_NODES_MAX];
    struct route_in in = input(c, now, load);
    in.locked = in.read && replica_locks_divert(c);
    if (!in.topo)
        return (struct route_out){.kind = ROUTE_HOLD, .reason = RR_NO_WRITER, .node = -1};
    const struct route_out out = route_decide(&in);
    c->session.floor.met = out.reason == RR_READ && in.level >= CONSISTENCY_SESSION;
    if (UNLIKELY((c->session.floor.lost | c->session.floor.lost_xid) != 0))
        tell_lost(c);
    if (UNLIKELY(out.reason == RR_BACK))
        give_up(c);
    if (out.reason == RR_SHOWN)
        manager_want_shown(c->w->proxy->manager, c->group->cluster);
    else if (out.turns)
        manager_want_turn(c->w->proxy->manager, c->group->cluster);
    else if (out.want_sample && out.kind != ROUTE_TO_NODE)
        manager_want_sample(c->w->proxy->manager, c->group->cluster);
    else if (out.want_sample) /* it goes on without */
        manager_use_sample(c->w->proxy->manager, c->group->cluster);
    turned(c, &in, &out);
    count_bound_read(c, &in, &out);
    route_note_behind(&out, &c->reads.behind_since, now);
    if (UNLIKELY(c->w->conf->routing.balance_by == BALANCE_BY_SESSION))
        stay(c, &out);
    else
        c->reads.home = 0;
    if (out.kind != ROUTE_WAIT) {
        c->wait.until = 0;
        c->wait.kind = AWAITS_FRESH;
    }
    return out;
}

void client_route_note(const struct client *c, const struct route_out *r)
{
    c->w->stats.routes[r->reason]++;
    c->w->stats.classes[c->batch->reason]++;
    if (LIKELY(!c->w->conf->tanist.log_routes))
        return;
    static const char *const kinds[] = {"none", "node", "hold", "refuse", "wait", "queue"};
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    const char *node = r->kind == ROUTE_TO_NODE && t && r->node >= 0 && r->node < t->n_nodes
                           ? t->nodes[r->node].name
                           : kinds[r->kind];
    LOG_AT(LOG_INFO, "route.chosen",
           LOG_KV({"client", c->peer}, {"user", c->user}, {"database", c->database}, {"node", node},
                  {"reason", route_reason_token(r->reason)},
                  {"class", classify_reason_name(c->batch->reason)}),
           "%s: %s", route_reason_text(r->reason), classify_reason_text(c->batch->reason));
}

/* -- before and after ----------------------------------------------------------------------------------------------- */

bool client_route_enter(struct client *c, const struct server *s)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    const int node = s->pool->node;
    c->on_replica =
        t && node < t->n_nodes && node != t->writer && t->nodes[node].role == ROLE_REPLICA;
    const bool known = c->on_replica && freshness_knows(&t->nodes[node], s->ready_at);
    c->reads.incarnation = known ? t->nodes[node].incarnation : 0;
    if (known || !c->on_replica)
        return true;
    const enum consistency level = client_route_level(c);
    return level < CONSISTENCY_SESSION ||
           (level == CONSISTENCY_SESSION && !c->session.floor.lsn && !c->session.floor.open);
}

enum step_stop client_route_linked(struct client *c)
{
    if (client_route_enter(c, c->session.server)) {
        c->wait.until = 0;
        return STEP_GOES_ON;
    }
    /* The first sample is part of connecting. After this time the read is routed anew, so it waits
     * for as long as the replica stays eligible, as it does for the login. */
    const usec_t wait =
        client_route_mode(c) == ROUTE_REPLICA ? SAMPLE_WAIT : c->group->rules.freshness_wait;
    manager_want_sample(c->w->proxy->manager, c->group->cluster);
    client_let_go(c);
    if (c->state == CLIENT_CLOSED)
        return STEP_CLOSED;
    if (wait > 0) {
        c->wait.until = worker_now() + wait;
        client_route_wait(c, RR_NEW);
        return STEP_QUEUED;
    }
    c->batch->retry = true;
    c->wait.until = 0;
    return STEP_RESTART;
}

/* A sample would spare the next statement a wait. Reads that follow each other on a replica need none, and who has never read
 * there does not pay for it: the first such read asks for a sample itself. */
static bool needs_sample(const struct client *c, usec_t now)
{
    const struct freshness *f = &c->session.floor;
    const enum consistency level = client_route_level(c);
    if (!f->read_at || level < CONSISTENCY_SESSION)
        return false;
    return consistency_bounds_age(level) || c->own.has_max_lag || (f->open && !f->incarnation) ||
           (f->dirty_since && now - f->dirty_since < GOES_BACK);
}

void client_route_settle(struct client *c, const struct server *s, usec_t now)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    const int node = s->pool->node; /* behind the last node if a reload took it away meanwhile */
    const bool same = t && node < t->n_nodes && t->nodes[node].role_since == s->role_since;
    if (same && c->on_replica && node != t->writer)
        freshness_replica(&c->session.floor, node, c->reads.incarnation, now);
    else if (c->tx_saw_data)
        freshness_primary(&c->session.floor, client_async_anywhere(c), now);
    c->tx_saw_data = false;
    if (c->batch->xid && c->batch->error == BATCH_FINE && t)
        freshness_wrote(&c->session.floor, t, c->batch->xid, c->batch->learned);
    c->own.node = (int16_t)(node + 1);
    if (t && t->n_nodes > 1 && needs_sample(c, now))
        manager_use_sample(c->w->proxy->manager, c->group->cluster);
}
