#include "choose_node.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/manager.h"
#include "proxy/conf/routing_rules.h"
#include "proxy/core/route/choice.h"
#include "proxy/metadata/peers.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/server_lease.h"
#include "equal_settings.h"
#include "fresh_reads.h"
#include "lone_parse.h"

/* A session that used the primary within this time is likely to use it again. */
static const usec_t PRIMARY_USED_LATELY = 10 * USEC_PER_SEC;

/* A read that only replicas may serve asks again for a sample after this time. */
static const usec_t SAMPLE_WAIT = 100 * USEC_PER_MS;

/* A session spends at most a twentieth of its time on waiting to rebalance (core/route/rebalance.h). */
static const usec_t REBALANCE_WAIT = REBALANCE_GAP / 20;

/* A read that has met a full disk fails if no other replica is fresh within this time. */
static const usec_t OTHER_REPLICA_WAIT = USEC_PER_SEC;

/* So many reads of a worker and cluster may wait for samples. Further ones use the primary. */
enum { ROUTE_WAITERS_MAX = 10000 };

/* -- the inputs of the three steps ----------------------------------------------------------- */

/* Returns the batch's demand, with the kind of node that the batch needs now. */
static struct demand demand_now(const struct client *c, const struct eligible_in *nodes,
                                bool is_read, bool locked)
{
    const struct batch *b = c->batch;
    const int mode = client_route_mode(c);
    const bool hinted =
        b->primary == RR_FORCED_PRIMARY || (b->to_node && b->to_node - 1 == nodes->topo->writer);
    const struct demand_in place = {
        .read = is_read,
        .split = c->w->conf->routing.read_write_split,
        .force_primary = hinted || mode == ROUTE_PRIMARY ||
                         client_route_level(c) == CONSISTENCY_PRIMARY ||
                         c->group->conf.pool_mode == POOL_SESSION ||
                         (UNLIKELY(c->rules != NULL) && client_rules_ask_for_primary(c)),
        .force_replica = mode == ROUTE_REPLICA,
        .needs_primary = b->primary,
        .retry = b->retry,
        .locked = locked};
    struct demand d = fresh_reads_demand(c, nodes);
    demand_place(&d, &place);
    return d;
}

/* A narrower max_lag is a part of the demand. A wider one replaces the threshold, without a
 * hysteresis. The scope then borrows the worker's memory, until the next read is routed. */
static void widen_lag(const struct client *c, struct route_scope *s)
{
    struct read_rules reads = c->rules ? client_rules_reads(c) : c->group->rules;
    if (!reads.max_lag || c->own.max_lag <= reads.max_lag)
        return;
    reads.max_lag = c->own.max_lag;
    reads.own_lag = true;
    s->lag = &c->w->routing.session_lag;
    *s->lag = (struct route_lag){0};
    routing_rules_set_lag(s->lag, &reads);
}

static struct route_scope scope_of(const struct client *c)
{
    const struct routing_conf *conf = &c->w->conf->routing;
    struct route_scope s = {.only = c->batch->to_node ? route_bit(c->batch->to_node - 1) : 0,
                            .forbidden = c->group->forbidden,
                            .excluded = spread_reserved(&c->w->spread[c->group->cluster]),
                            .lag = &c->group->lag,
                            .when_no_replica = (enum no_replica)conf->when_no_replica,
                            .primary_weight = (uint32_t)conf->primary_weight};
    if (UNLIKELY(c->rules != NULL))
        client_rules_steer(c, &s);
    if (UNLIKELY(c->own.has_max_lag))
        widen_lag(c, &s);
    if (failed_runs_met_full_disk(c)) {
        s.forbidden |= route_bit(c->failed.fault_node);
        s.primary_weight = 0;
    }
    /* A SET, or a transaction that may write, is neither held nor refused for lack of a replica. */
    if (UNLIKELY(s.when_no_replica != NO_REPLICA_PRIMARY) && s.n_groups == 0 &&
        (txn_may_write(c) || batch_sets_anywhere(c->batch) || c->session.loan == LOAN_GATED))
        s.when_no_replica = NO_REPLICA_PRIMARY;
    return s;
}

/* Returns how long a batch waits until the primary shows what its session has seen. Commits that wait
 * for a standby are awaited like a missing primary, so that a quorum has the time to yield. */
static usec_t wait_for_primary(const struct client *c)
{
    return MAX(c->w->conf->routing.monotonic_wait, c->w->conf->repl.failover.client_hold);
}

/* A batch that already waits keeps its deadline. A new wait needs room in the queue. */
static struct route_time time_left(const struct client *c, usec_t now)
{
    const int cluster = c->group->cluster;
    const bool has_room = c->w->waits.queues[cluster][QUEUE_SAMPLE].count < ROUTE_WAITERS_MAX;
    const usec_t until = c->session.lease.wait.until;
    const bool awaits_primary = until && c->route_reason == RR_SHOWN;
    const bool may_wait = until ? !awaits_primary : has_room && c->reads.wait > 0;
    const bool confirms_in_time = now < c->reads.confirm_by;
    const usec_t replica_by =
        c->reads.proof == PROOF_AWAITED ? c->reads.began + c->reads.wait : until;
    return (struct route_time){.for_replica = may_wait && (!until || now < replica_by),
                               .wait = c->reads.wait,
                               .for_position = may_wait && confirms_in_time,
                               .for_confirmation = !until && confirms_in_time,
                               .monotonic = c->w->conf->routing.monotonic_wait > 0,
                               .for_primary = now < c->reads.began + wait_for_primary(c)};
}

static struct eligible_in eligible_input(struct client *c, usec_t now, bool is_read)
{
    struct worker *w = c->w;
    const int cluster = c->group->cluster;
    struct eligible_in in = {.topo = worker_topo(w, cluster),
                             .now = now,
                             .scope = scope_of(c),
                             .time = time_left(c, now),
                             .avoid = pool_avoid(c->group),
                             .full =
                                 UNLIKELY(w->spread[cluster].limited) ? spread_full(w, cluster) : 0,
                             .barred = worker_bars(w, cluster, now)};
    if (UNLIKELY(c->failed.any))
        in.avoid |= failed_runs_crashed_nodes(c);
    /* The transaction has its connection there already. */
    if (UNLIKELY(c->session.parked != NULL) && c->session.parked->pool->node < TOPO_NODES_MAX) {
        in.full &= ~route_bit(c->session.parked->pool->node);
        in.avoid &= ~route_bit(c->session.parked->pool->node);
    }
    if (in.topo)
        fresh_reads_facts(c, &in, is_read);
    if (in.topo && UNLIKELY(in.topo->other_collations))
        in.other_collations = topology_other_collations(in.topo, c->group->dbname);
    if (in.topo && is_read)
        in.differing = equal_settings_differing(c, in.topo);
    return in;
}

/* Clients that wait in a node's pool are load of that node. Without them, one queue could grow
 * while another stays empty. */
static void count_load(const struct client *c, int n_nodes, uint32_t load[TOPO_NODES_MAX])
{
    const struct pool_group *g = c->group;
    for (int i = 0; i < n_nodes; i++)
        load[i] = c->w->pools.in_flight[g->cluster][i] +
                  (g->pools[i] && !g->paused ? (uint32_t)g->pools[i]->waiters.count : 0);
}

/* The result borrows `load`, which this function fills if replicas were considered. */
static struct choice_in choice_input(const struct client *c, const struct eligible_in *nodes,
                                     const struct eligible *e, uint32_t load[TOPO_NODES_MAX])
{
    struct worker *w = c->w;
    const struct routing_conf *conf = &w->conf->routing;
    const struct spread *s = &w->spread[c->group->cluster];
    const bool sticky = c->reads.sticky && c->reads.generation == s->generation;
    const enum rebalance due = rebalance_is_due(&c->w->routing.rebalance[c->group->cluster],
                                                c->reads.chosen_at, nodes->now)
                                   ? REBALANCE_DUE
                                   : REBALANCE_NOT_DUE;
    if (e->basis != ELIGIBLE_PRIMARY)
        count_load(c, nodes->topo->n_nodes, load);
    return (struct choice_in){
        .topo = nodes->topo,
        .now = nodes->now,
        .slow_start = w->conf->repl.lag.slow_start,
        .primary_weight = nodes->scope.primary_weight,
        .rules = {(enum balance_policy)conf->balance, (uint32_t)conf->zone_spill},
        .in_flight = load,
        .latency = s->latency,
        .tier = s->tier,
        .state = &w->routing.balance[c->group->cluster],
        .prng = &w->prng,
        .sticky = sticky ? route_bit(c->reads.sticky - 1) : 0,
        .rebalance = c->session.lease.wait.reason == WAIT_REBALANCE ? REBALANCE_WAITING : due,
        .reads = c->reads.kept};
}

/* -- the effects of a decision --------------------------------------------------------------- */

/* Records when the session last had a choice of replicas, and counts its reads since then. */
static void record_rebalance(struct client *c, const struct route_out *out, usec_t now)
{
    struct rebalance_pace *pace = &c->w->routing.rebalance[c->group->cluster];
    const bool due = rebalance_is_due(pace, c->reads.chosen_at, now);
    if (out->rebalances)
        rebalance_begin(pace, now);
    if (!out->rebalances && (out->chose || due)) {
        c->reads.chosen_at = now;
        c->reads.kept = 0;
    }
    if (out->reason == RR_READ && !out->chose && !due)
        c->reads.kept++;
}

static void record_sticky_node(struct client *c, const struct route_out *out)
{
    if (LIKELY(c->w->conf->routing.balance_by != BALANCE_BY_SESSION)) {
        c->reads.sticky = 0;
    } else if (out->reason == RR_READ || out->reason == RR_SHARE) {
        c->reads.sticky = (int16_t)(out->node + 1);
        c->reads.generation = c->w->spread[c->group->cluster].generation;
    }
}

/* Returns true if only the primary's position or the WAL stream keeps the read off a replica. */
static bool is_pending(const struct eligible *e)
{
    return e->reason == e->replica_lacks.reason &&
           cutoff_is_pending(e->replica_lacks.commits.state);
}

/* A batch that waits again keeps its deadline, unless it now waits for something else. */
static void wait_for_sample(struct client *c, const struct route_out *out, bool pending)
{
    struct wait *w = &c->session.lease.wait;
    enum wait_reason reason = WAIT_FRESH;
    usec_t most = c->reads.wait;
    if (out->reason == RR_SHOWN) {
        reason = WAIT_VISIBLE;
        most = wait_for_primary(c);
    } else if (pending) {
        most = c->reads.confirm_by - c->reads.began;
    } else if (out->rebalances) {
        reason = WAIT_REBALANCE;
        most = most < REBALANCE_WAIT ? most : REBALANCE_WAIT;
    }
    if (!w->until || reason == WAIT_VISIBLE || pending || c->reads.proof == PROOF_AWAITED)
        wait_set_until(w, c->reads.began + most);
    c->route_reason = (uint8_t)out->reason;
    c->reads.proof = pending ? PROOF_AWAITED : PROOF_NOT_NEEDED;
    client_wait(c, reason, QUEUE_SAMPLE);
}

/* A session that is confined to replicas is held for one as others are for the primary, unless
 * when_no_replica asks for the wait. */
static void hold(struct client *c)
{
    const bool asked = client_route_mode(c) != ROUTE_REPLICA ||
                       c->w->conf->routing.when_no_replica == NO_REPLICA_WAIT;
    c->group->stats.held++;
    client_wait(c, c->route_reason == RR_NO_REPLICA && asked ? WAIT_REPLICA : WAIT_NODE,
                QUEUE_HELD);
}

void client_route_hold(struct client *c, enum route_reason reason)
{
    BUG_ON(c->session.server != NULL);
    c->route_reason = (uint8_t)reason;
    hold(c);
}

/* Begins the wait that a decision asks for, if any, and returns the decision. */
static struct route_out conclude(struct client *c, struct route_out out, bool pending)
{
    if (out.kind == ROUTE_WAIT) {
        wait_for_sample(c, &out, pending);
        return out;
    }
    c->route_reason = (uint8_t)out.reason;
    c->reads.proof = PROOF_NOT_NEEDED;
    wait_set_until(&c->session.lease.wait, 0);
    if (out.want_sample)
        manager_want_sample(c->w->proxy->manager, c->group->cluster,
                            out.kind == ROUTE_TO_NODE ? SAMPLE_OF_USE : SAMPLE_AWAITED);
    if (UNLIKELY(out.kind == ROUTE_HOLD))
        hold(c);
    return out;
}

/* -- routing --------------------------------------------------------------------------------- */

static usec_t primary_delay(const struct client *c)
{
    const int cluster = c->group->cluster;
    const struct topology *t = worker_topo(c->w, cluster);
    return t && c->batch->read ? route_primary_delay(t, c->w->pools.in_flight[cluster],
                                                     c->w->spread[cluster].latency)
                               : 0;
}

/* A read that is held until a replica has a write must not chase later writes. */
static usec_t arrival_of(const struct client *c)
{
    return c->session.lease.wait.held_at ? c->session.lease.wait.held_at : c->reads.began;
}

/* Fixes what the batch must see, and how long it may wait for that. */
static void begin_routing(struct client *c, usec_t now)
{
    const struct route_waits waits = {.usual = c->group->rules.freshness_wait,
                                      .catch_up = c->w->conf->routing.catch_up_wait};
    c->reads.began = now;
    usec_t usual = route_wait_for(waits, &c->reads.behind_since, now);
    if (failed_runs_met_full_disk(c) && usual < OTHER_REPLICA_WAIT)
        usual = OTHER_REPLICA_WAIT;
    c->reads.wait = c->session.loan == LOAN_GATED ? 0 : route_wait_beside(usual, primary_delay(c));
    c->reads.primary_is_busy = c->reads.wait > usual;
    if (c->reads.proof != PROOF_FAILED)
        c->reads.confirm_by = now + route_wait_for_position(usual);
    fresh_reads_begin(c, arrival_of(c), c->batch->read);
}

bool client_route_waits(struct client *c, usec_t now)
{
    const struct eligible_in nodes = eligible_input(c, now, c->batch->read);
    if (!nodes.topo)
        return false;
    const struct demand demand = demand_now(c, &nodes, c->batch->read, false);
    const struct eligible eligible = eligible_nodes(&demand, &nodes);
    if (eligible_waits(&demand, &nodes, &eligible)) {
        fresh_reads_await(c, &nodes, &eligible);
        /* The wait for a position has another deadline than that for a replica. */
        return (c->reads.proof == PROOF_AWAITED) == is_pending(&eligible);
    }
    uint32_t load[TOPO_NODES_MAX];
    const struct choice_in loads = choice_input(c, &nodes, &eligible, load);
    return loads.rebalance == REBALANCE_WAITING && choice_rebalances(&demand, &eligible, &loads);
}

/* Records a read that a replica serves. Returns true if the replica has the session's minimum LSN. */
static bool record_replica(struct client *c, const struct demand *d, const struct topology *t,
                           int node)
{
    if (UNLIKELY(d->cutoffs.shown_proof == SHOWN_BY_REPLICAS) ||
        (UNLIKELY(d->cutoffs.shown_proof == SHOWN_BY_ANY) &&
         t->nodes[node].fresh_at <= d->cutoffs.shown_at))
        fresh_reads_fall_back(c);
    return d->follows_session && freshness_has(d->session, t, node);
}

enum route_fit client_route_fit(struct client *c, usec_t asked_at)
{
    BUG_ON(!c->on_replica || !c->session.server);
    const int node = c->session.server->pool->node;
    fresh_reads_begin(c, asked_at, true);
    /* The transaction has its time already. */
    c->reads.demand.time = TIME_UNUSED;
    c->reads.demand.cutoffs.timed_at = 0;
    /* A READ ONLY transaction that moves may fail, which only a promise is worth. */
    if (txn_read_only(&c->txn))
        c->reads.demand.cutoffs.streamed = 0;
    struct eligible_in nodes = eligible_input(c, worker_now(), true);
    if (!nodes.topo)
        return FIT_UNWANTED;
    nodes.time.for_confirmation = false;
    nodes.time.for_position =
        nodes.now < asked_at + route_wait_for_position(c->group->rules.freshness_wait);
    const struct demand demand = demand_now(c, &nodes, true, false);
    const enum route_fit fit = eligible_fit(&demand, &nodes, node);
    if (fit == FIT_SERVES) {
        c->session.floor.met |= record_replica(c, &demand, nodes.topo, node);
    } else if (fit == FIT_PENDING) {
        const struct shortfall lacks = eligible_shortfall(&demand, &nodes, node);
        fresh_reads_request(c, &lacks);
    } else if (fit == FIT_BEHIND || fit == FIT_LAGS) {
        manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_AWAITED);
    }
    return fit;
}

void client_route_refuted(struct client *c)
{
    c->reads.proof = PROOF_FAILED;
}

struct route_out client_route(struct client *c, bool asks_first)
{
    BUG_ON(c->session.server != NULL);
    const usec_t now = worker_now();
    if (!c->session.lease.wait.until)
        begin_routing(c, now);
    else if (c->batch->read && !fresh_reads_cover_batch(c))
        fresh_reads_begin(c, arrival_of(c), true);
    if (c->reads.proof == PROOF_AWAITED)
        fresh_reads_prolong(c, now);
    struct eligible_in nodes = eligible_input(c, now, c->batch->read);
    if (!nodes.topo || UNLIKELY(peers_are_awaited(c->w->proxy, c->group->cluster, nodes.topo)))
        return conclude(
            c, (struct route_out){.kind = ROUTE_HOLD, .reason = RR_NO_WRITER, .node = -1}, false);
    if (UNLIKELY(freshness_is_lost(&c->session.floor, nodes.topo, now)))
        return conclude(c, (struct route_out){.kind = ROUTE_REFUSE, .reason = RR_LOST, .node = -1},
                        false);
    /* After a crash the read is not sent ahead of its freshness proof: if a discarded run crashed a
     * further server, that crash would not be counted. */
    if (asks_first || c->reads.proof == PROOF_FAILED || c->failed.crashes.last.node ||
        route_wait_is_strict(c->group->rules.freshness_wait))
        nodes.time.for_confirmation = false;
    const bool is_read = c->batch->read;
    uint32_t load[TOPO_NODES_MAX];

    const struct demand demand = demand_now(c, &nodes, is_read, is_read && replica_locks_divert(c));
    const struct eligible eligible = eligible_nodes(&demand, &nodes);
    const struct choice_in loads = choice_input(c, &nodes, &eligible, load);
    struct route_out out = choice_make(&demand, &eligible, &loads);

    c->session.floor.met =
        out.reason == RR_READ && record_replica(c, &demand, nodes.topo, out.node);
    fresh_reads_record_past(c, &nodes, &eligible, &out);
    route_note_behind(&out, &c->reads.behind_since, now);
    if (!batch_sets_anywhere(c->batch))
        record_rebalance(c, &out, now);
    record_sticky_node(c, &out);
    out = conclude(c, out, is_pending(&eligible));
    fresh_reads_routed(c, &nodes, &eligible, &out);
    /* A wait for a replica asks that replica anyway. */
    if (out.kind == ROUTE_WAIT && demand.primary == RR_NONE && is_pending(&eligible))
        equal_settings_await(c, nodes.topo);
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
           LOG_KV({"client", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                  {"node", node}, {"reason", route_reason_token(r->reason)},
                  {"class", classify_reason_name(c->batch->reason)}),
           "%s: %s", route_reason_text(r->reason), classify_reason_text(c->batch->reason));
}

/* -- on the server connection ---------------------------------------------------------------- */

static bool enter_node(struct client *c, const struct server *s)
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
    return level < CONSISTENCY_SESSION || (level == CONSISTENCY_SESSION && !c->session.floor.lsn &&
                                           freshness_settled(&c->session.floor));
}

bool client_route_enter(struct client *c, const struct server *s)
{
    c->reads.ahead_at = 0;
    c->reads.has_equal_settings = false;
    if (c->reads.proof != PROOF_DEFERRED)
        lone_parse_settle(c);
    return enter_node(c, s) && equal_settings_judge(c, s) == DEFAULTS_EQUAL;
}

enum step_stop client_route_linked(struct client *c)
{
    BUG_ON(!c->session.server);
    if (client_route_enter(c, c->session.server))
        return STEP_GOES_ON;
    const enum defaults_verdict defaults = equal_settings_judge(c, c->session.server);
    if (defaults != DEFAULTS_EQUAL)
        equal_settings_refuse(c);
    if (defaults == DEFAULTS_DIFFER) {
        client_release_unused(c);
        return c->state == CLIENT_CLOSED ? STEP_CLOSED : STEP_RESTART;
    }
    /* The first sample is part of connecting, and so is a query for defaults.
     * After this time the read is routed anew, so it waits
     * for as long as the replica stays eligible, as it does for the login. */
    const usec_t wait =
        client_route_mode(c) == ROUTE_REPLICA ? SAMPLE_WAIT : c->group->rules.freshness_wait;
    if (defaults == DEFAULTS_EQUAL)
        manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_AWAITED);
    client_release_unused(c);
    if (c->state == CLIENT_CLOSED)
        return STEP_CLOSED;
    if (wait > 0) {
        c->route_reason = RR_NEW;
        wait_set_until(&c->session.lease.wait, worker_now() + wait);
        client_wait(c, WAIT_FRESH, QUEUE_SAMPLE);
        return STEP_QUEUED;
    }
    c->batch->retry = true;
    return STEP_RESTART;
}

/* Returns true if a sample would spare the next statement a wait. Consecutive reads on one replica
 * need none. Nor does a session that has never used a replica: its first read requests one. */
static bool needs_sample(const struct client *c, usec_t now)
{
    const struct freshness *f = &c->session.floor;
    const enum consistency level = client_route_level(c);
    if (!f->read_at || level < CONSISTENCY_SESSION)
        return false;
    return consistency_bounds_age(level) || c->own.has_max_lag || (f->open && !f->incarnation) ||
           (f->dirty_since && now - f->dirty_since < PRIMARY_USED_LATELY &&
            !fresh_reads_always_ask(c));
}

void client_route_stays(struct client *c)
{
    BUG_ON(!c->session.server);
    c->route_reason = RR_GOES_ON;
}

void client_route_unpark(struct client *c)
{
    txn_unpark(c);
    c->on_replica = false;
    c->reads.proof = PROOF_NOT_NEEDED;
}

void client_route_answered(struct client *c, const struct server *s)
{
    if (c->route_reason == RR_GOES_ON)
        client_route_note(c, &(struct route_out){.kind = ROUTE_TO_NODE,
                                                 .reason = RR_GOES_ON,
                                                 .node = s->pool->node});
    c->reads.has_written |= (c->batch->bits & (CLASS_WRITE | CLASS_UNKNOWN)) != 0;
    /* A batch that only prepares has seen the catalog. */
    c->reads.saw_data |= (c->batch->n_statements == 0 && c->batch->parsed_bits) ||
                         (c->batch->footprint.facts & FOOTPRINT_SEES_DATA);
}

/* Returns true if the batch has committed a write, whose flush covers all that came before. */
static bool has_committed_write(const struct client *c, const struct server *s)
{
    const struct batch *b = c->batch;
    const bool changed_rows =
        b->reason == REASON_DML && b->n_statements == 1 && b->rows > 0 && b->selects == 0;
    return s->tx == TX_IDLE && b->error == BATCH_FINE && (b->xid || changed_rows);
}

void client_route_settle(struct client *c, const struct server *s, usec_t now)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    /* The index lies beyond the last node if a reload has removed the node. */
    const int node = s->pool->node;
    const bool same = t && node < t->n_nodes && t->nodes[node].role_since == s->role_since;
    /* The end of a transaction does not hide where its last read ran. */
    if (c->session.loan || !txn_has(&c->txn, TXN_LENT_LAST) ||
        (c->batch->others & ~(unsigned)CLASS_TX))
        c->reads.last_node = (int16_t)(node + 1);
    /* The session has seen what the primary shows, which the transaction's end records. */
    if (c->session.loan == LOAN_GATED)
        return;
    if (same && c->on_replica && node != t->writer && !batch_sets_anywhere(c->batch)) {
        fresh_reads_saw(c);
        freshness_replica(&c->session.floor, node, c->reads.incarnation, now);
    } else if (c->reads.saw_data) {
        freshness_primary(&c->session.floor, client_async_anywhere(c), now);
        if (!has_committed_write(c, s))
            freshness_only_saw(&c->session.floor);
    }
    if (c->reads.saw_data)
        route_note_transaction(&c->reads.recent_writes, !c->on_replica && !c->batch->read);
    c->reads.saw_data = false;
    if (c->batch->xid && c->batch->error == BATCH_FINE && t)
        freshness_wrote(&c->session.floor, t, c->batch->xid, c->batch->learned);
    if (t && t->n_nodes > 1 && needs_sample(c, now))
        manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_OF_USE);
}

void client_route_new_epoch(struct worker *w, int cluster)
{
    w->routing.balance[cluster] = (struct balance_state){0};
    memset(w->routing.fresh[cluster].delays, 0, sizeof(w->routing.fresh[cluster].delays));
}
