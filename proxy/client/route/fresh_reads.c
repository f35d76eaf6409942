#include "fresh_reads.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/manager.h"
#include "proxy/core/route/replica_wait.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/metadata/peers.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/pooled_sample.h"
#include "proxy/pool/position_query.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/statement_costs.h"
#include "proxy/client/state/track_writes.h"
#include "proxy/client/transaction/transaction.h"

/* A worker reports reads that fall back at most once in this time. */
static const usec_t FALLBACK_REPORT_GAP = 10 * USEC_PER_SEC;

/* A read that has waited this long for position queries also requests the manager's samples. */
static const usec_t SAMPLES_AFTER = 50 * USEC_PER_MS;

/* A pooled connection takes the primary's sample if the manager has had none for this long. */
static const usec_t SAMPLE_OVERDUE = 100 * USEC_PER_MS;

/* -- cutoffs --------------------------------------------------------------------------------- */

static bool is_local(const struct client *c)
{
    return c->w->conf->routing.consistency_scope == CONSISTENCY_SCOPE_LOCAL;
}

static bool has_peers(const struct client *c)
{
    return peers_count(c->w->proxy, c->group->cluster) > 0;
}

static struct table_commits commits_to_seen(const void *client)
{
    const struct client *c = client;
    /* The tables of a session that came from another process are not known. */
    return c->reads.seen_tables.map_id ? track_writes_commits(c, &c->reads.seen_tables)
                                       : (struct table_commits){0};
}

static lsn_t visible_on_primary(const void *client)
{
    const struct client *c = client;
    return position_query_visible(c->w, c->group->cluster);
}

/* Returns true if statements may follow on the batch's connection that are not checked in their
 * turn, or that have never had to wait at this level. */
static bool has_unknown_sequel(const struct client *c, enum consistency level)
{
    const struct batch *b = c->batch;
    const bool in_block = c->session.tx != TX_IDLE && !c->session.loan;
    if (client_route_mode(c) == ROUTE_REPLICA &&
        (b->bits != CLASS_READ || in_block || c->group->conf.pool_mode == POOL_SESSION))
        return true;
    if ((b->facts & BATCH_FLUSH) && !in_block)
        return true;
    return level == CONSISTENCY_SESSION && client_in_block(c) && txn_read_only(&c->txn);
}

/* The read's first look at the stream fixes the cutoff, so that it chases no later commits. */
static void pin_streamed(struct read_cutoffs *cutoffs, struct table_commits k)
{
    const lsn_t brought = k.committed < k.seen ? k.committed : k.seen;
    if (cutoffs->streamed > brought)
        cutoffs->streamed = brought;
}

static struct read_cutoffs cutoffs_at(struct client *c, enum consistency level, usec_t arrived)
{
    const struct last_writes *writes = c->group->last_writes;
    struct freshness *f = &c->session.floor;
    struct table_reads *tables = &c->reads.tables;
    struct read_cutoffs k = {
        .awaits_flush = arrived >= c->w->routing.fresh[c->group->cluster].flushes_late_until};
    if (level == CONSISTENCY_ACKNOWLEDGED) {
        k.tables = last_writes_need(writes, &tables->slots, arrived);
        /* pin_streamed lowers this before it is used. */
        k.streamed = UINT64_MAX;
        k.shown_at = is_local(c) ? 0 : arrived;
    } else if (level == CONSISTENCY_GLOBAL && f->dirty_since < arrived) {
        freshness_primary(f, client_async_anywhere(c), arrived);
        freshness_only_saw(f);
    }
    if (UNLIKELY(has_unknown_sequel(c, level))) {
        pin_streamed(&k, track_writes_commits(c, tables));
        slotset_add(&tables->slots, SLOT_ANY_WRITE);
    }
    /* The statements of other writers are not known here. */
    if (UNLIKELY(freshness_has_inferred_part(f)) && is_local(c) && !has_peers(c))
        k.seen_write_at = last_writes_need(writes, &tables->slots, f->dirty_since).flushed_at;
    return k;
}

/* A transaction that stays on its node keeps the time of its first batch. BATCH_PREFERS_PRIMARY
 * includes clock_timestamp(). */
static enum time_use time_use_of(const struct client *c)
{
    const unsigned facts = c->batch->facts;
    if (facts & FACT_TELLS_TIME)
        return TIME_USED;
    return (facts & (BATCH_FLUSH | BATCH_PREFERS_PRIMARY)) ||
                   (client_in_block(c) && !c->session.loan)
               ? TIME_POSSIBLE
               : TIME_UNUSED;
}

void fresh_reads_begin(struct client *c, usec_t arrived, bool is_read)
{
    const enum consistency level = client_route_level(c);
    const bool bounded = c->own.has_max_lag || consistency_bounds_age(level);
    struct demand_in in = {.level = level,
                           .only_reads = !c->reads.has_written,
                           .session = &c->session.floor,
                           .began = arrived,
                           .max_lag = bounded ? client_route_max_lag(c) : 0,
                           .hinted_max_lag = c->batch->max_lag};
    c->reads.tables = is_read ? track_writes_tables(c) : (struct table_reads){0};
    if (is_read) {
        in.cutoffs = cutoffs_at(c, level, arrived);
        in.time = time_use_of(c);
    }
    c->reads.demand = demand_of(&in);
}

bool fresh_reads_cover_batch(const struct client *c)
{
    const struct table_reads *fixed = &c->reads.tables, needed = track_writes_tables(c);
    const struct slotset missing = slotset_without(needed.slots, &fixed->slots);
    return needed.map_id == fixed->map_id && needed.incomplete == fixed->incomplete &&
           slotset_empty(&missing);
}

/* A function that read_functions lists may write all the same, and only a replica would refuse it. */
static bool is_harmless(const struct client *c)
{
    const struct footprint *f = &c->batch->footprint;
    return !*c->w->conf->routing.read_functions && !(f->facts & FOOTPRINT_OPAQUE_CODE) &&
           c->group->catalog &&
           !atomic_load_explicit(&c->group->catalog->outdated, memory_order_relaxed) &&
           !slotset_has(&c->reads.tables.slots, SLOT_ANY_WRITE);
}

/* A freshness_wait above its default asks for replicas even where the wait does not pay. */
static bool is_between_writes(const struct client *c)
{
    const struct batch *b = c->batch;
    return route_writes_often(c->reads.recent_writes) && b->bits == CLASS_READ &&
           b->n_statements == 1 && !c->session.deferred &&
           c->group->rules.freshness_wait <= ROUTE_WAIT_DEFAULT && cost_short_calls(c);
}

static enum replica_wait judge_wait(const struct demand *d, const struct eligible_in *in, int node,
                                    const struct cutoff_result *lacks)
{
    const struct client *c = in->arg;
    const int cluster = c->group->cluster;
    const struct replica_wait_facts facts = {.delays = c->w->routing.fresh[cluster].delays,
                                             .primary_is_busy = c->reads.primary_is_busy,
                                             .between_writes = is_between_writes(c)};
    return replica_wait_judge(&facts, d, in, node, lacks);
}

static bool is_out_of_reach(enum route_reason obstacle)
{
    return obstacle == RR_NO_WRITER || obstacle == RR_NO_WRITE_LEASE;
}

/* Returns true if the session's past, or what the primary has shown, ends in unflushed WAL that may
 * well have no commit. */
static bool needs_flush(const struct client *c, const struct wal_facts *wal)
{
    const struct freshness *f = &c->session.floor;
    if (f->flush_expected && cutoff_is_unflushed(f->lsn, wal))
        return true;
    const usec_t shown_at = c->reads.demand.cutoffs.shown_at;
    const struct position *p =
        shown_at && wal->primary ? positions_after(wal->primary, shown_at) : NULL;
    return p && cutoff_is_unflushed(p->shown.upto, wal);
}

/* Under steady commits the WAL is flushed at once. Otherwise that takes wal_writer_delay, and one read
 * that finds out spares the others their wait. */
static void limit_wait_for_flush(struct client *c, const struct wal_facts *wal)
{
    enum { FLUSH_AWAITED = ROUTE_WAIT_DEFAULT, LATE_FOR = 250 * USEC_PER_MS };
    if (!c->reads.demand.cutoffs.awaits_flush || !needs_flush(c, wal))
        return;
    const usec_t deadline = c->reads.began + FLUSH_AWAITED;
    if (wal->now < deadline) {
        wait_check_at(&c->session.lease.wait, deadline);
        return;
    }
    c->reads.demand.cutoffs.awaits_flush = false;
    if (wal->now < deadline + FLUSH_AWAITED)
        c->w->routing.fresh[c->group->cluster].flushes_late_until = wal->now + LATE_FOR;
}

void fresh_reads_facts(struct client *c, struct eligible_in *in, bool is_read)
{
    BUG_ON(!in->topo);
    const int cluster = c->group->cluster;
    struct freshness *f = &c->session.floor;
    in->judge_wait = judge_wait;
    in->arg = c;
    if (!is_read && freshness_shown(f))
        return;
    in->known = position_query_known(c->w, cluster);
    in->wal.now = in->now;
    /* Without the write lease, another node may have been promoted before the position was read. */
    if (!is_out_of_reach(eligible_primary_obstacle(in)))
        in->wal.primary = &in->known[in->topo->writer];
    if (f->dirty && in->wal.primary)
        freshness_bound(f, in->topo, in->wal.primary);
    in->commits_to_seen = commits_to_seen;
    in->visible = visible_on_primary;
    if (!is_read)
        return;
    in->wal.commits = track_writes_commits(c, &c->reads.tables);
    pin_streamed(&c->reads.demand.cutoffs, in->wal.commits);
    limit_wait_for_flush(c, &in->wal);
    /* Without a stream, the session's own writes would mostly refute an unconfirmed read. */
    if (f->dirty && !in->wal.commits.seen && client_route_level(c) == CONSISTENCY_SESSION)
        in->time.for_confirmation = false;
    in->harmless = is_harmless(c);
}

struct demand fresh_reads_demand(const struct client *c, const struct eligible_in *in)
{
    struct demand d = c->reads.demand;
    struct read_cutoffs *k = &d.cutoffs;
    const enum route_reason obstacle = eligible_primary_obstacle(in);
    const bool is_confined = client_route_mode(c) == ROUTE_REPLICA;
    if (obstacle != RR_NONE || ((in->full | in->avoid) & route_bit(in->topo->writer)) ||
        is_confined)
        k->streamed = 0;
    if (LIKELY(!is_out_of_reach(obstacle)))
        return d;
    /* A session that is confined to replicas does not wait for the commits of direct writers. */
    if (is_confined && !has_peers(c))
        k->shown_at = 0;
    /* The manager's samples, which bound a session's past, go on without the write lease. */
    if (in->barred && d.is_global)
        k->shown_at = c->session.floor.dirty_since;
    if (k->shown_at)
        k->shown_proof =
            k->shown_at < publish_write_lease_until(c->w->proxy->publish, c->group->cluster)
                ? SHOWN_BY_ANY
                : SHOWN_BY_REPLICAS;
    return d;
}

/* -- requests -------------------------------------------------------------------------------- */

static void request_sample(const struct client *c, enum sample_need need)
{
    manager_want_sample(c->w->proxy->manager, c->group->cluster, need);
}

void fresh_reads_request(struct client *c, const struct shortfall *s)
{
    const int cluster = c->group->cluster;
    const struct topology *t = worker_topo(c->w, cluster);
    BUG_ON(!t);
    const int primary = t->writer;
    const usec_t after = s->commits.position_after;
    /* A session that only reads on replicas needs no position but those of this process's writes.
     * One sample of the manager gives these to all workers. */
    const bool is_shared = !c->session.floor.dirty && after != c->reads.demand.cutoffs.shown_at &&
                           after != c->session.floor.seen_at;
    if (after && (is_shared || primary == TOPO_NO_WRITER))
        request_sample(c, SAMPLE_AWAITED);
    else if (after)
        position_query_after(c->w, cluster, primary, after);
    if (s->commits.stream_at)
        position_query_await_stream(c->w, cluster, s->commits.stream_at);
}

static void poll_replicas(struct client *c, uint64_t nodes)
{
    const int cluster = c->group->cluster;
    const struct replay_delay *delays = c->w->routing.fresh[cluster].delays;
    for (; nodes; nodes &= nodes - 1) {
        const int i = __builtin_ctzll(nodes);
        position_query_poll(c->w, cluster, i, delays[i].expected);
    }
}

/* Requests a sample once the read has waited for SAMPLES_AFTER. Samples wake the read even if the
 * WAL stream stands still. */
static void request_late_sample(struct client *c, usec_t now, enum sample_need need)
{
    const usec_t at = c->reads.began + SAMPLES_AFTER;
    if (now >= at)
        request_sample(c, need);
    else
        wait_check_at(&c->session.lease.wait, at);
}

/* Requests proof that the commits which the read needs are visible on the primary. That takes a
 * sample of the manager if a position query and the WAL stream cannot prove it. */
static void await_primary(struct client *c, const struct eligible_in *in, const struct shortfall *s)
{
    const int cluster = c->group->cluster, primary = in->topo->writer;
    if (s->needs_sample || !in->wal.primary) {
        request_sample(c, SAMPLE_VISIBLE);
        return;
    }
    position_query_after(c->w, cluster, primary, c->reads.began);
    position_query_poll(c->w, cluster, primary, in->now - c->reads.began);
    if (position_query_tells_visible(c->w, cluster))
        request_late_sample(c, in->now, SAMPLE_VISIBLE);
    else
        request_sample(c, SAMPLE_VISIBLE);
}

/* The monitoring role may have no connection to the primary, or one that hangs. */
static void await_pooled_sample(struct client *c, const struct eligible_in *in)
{
    const struct topology *t = in->topo;
    if (t->writer == TOPO_NO_WRITER)
        return;
    const usec_t asked_at = t->nodes[t->writer].well ? c->reads.began : 0;
    const usec_t due_at = MAX(t->sample.sent_at, asked_at) + SAMPLE_OVERDUE;
    struct pool *p = in->now >= due_at ? pool_of(c->group, t->writer) : NULL;
    if (p)
        pooled_sample_request(p);
    wait_check_at(&c->session.lease.wait, MAX(due_at, in->now + POOLED_SAMPLE_GAP));
}

void fresh_reads_await(struct client *c, const struct eligible_in *in, const struct eligible *e)
{
    const bool for_primary = c->route_reason == RR_SHOWN;
    const struct shortfall *s = for_primary ? &e->primary_lacks : &e->replica_lacks;
    if (for_primary)
        await_pooled_sample(c, in);
    if (s->ready_at) {
        wait_check_at(&c->session.lease.wait, s->ready_at);
    } else if (cutoff_is_pending(s->commits.state)) {
        fresh_reads_request(c, s);
        request_late_sample(c, in->now, for_primary ? SAMPLE_VISIBLE : SAMPLE_OF_USE);
    } else if (for_primary) {
        await_primary(c, in, s);
    } else if (s->needs_sample || !e->behind || !in->wal.commits.seen) {
        request_sample(c, SAMPLE_AWAITED);
    } else {
        fresh_reads_request(c, s);
        poll_replicas(c, e->behind & e->by_query ? e->behind & e->by_query : e->behind);
    }
}

static void time_replicas(struct client *c, const struct eligible_in *in, const struct eligible *e)
{
    const struct cutoff_result *lacks = &e->replica_lacks.commits;
    if (lacks->state != CUTOFF_BEHIND || !lacks->node_at || !in->wal.primary)
        return;
    /* A token may name a position that no replica will ever reach. */
    const struct position *newest = positions_newest(in->wal.primary);
    if (lacks->node_at > in->wal.commits.seen && (!newest || lacks->node_at > newest->lsn))
        return;
    const usec_t flushed_by = cutoff_flushed_by(&in->wal, lacks->node_at);
    for (int i = 0; i < in->topo->n_nodes; i++) {
        struct replay_delay *delay = &c->w->routing.fresh[c->group->cluster].delays[i];
        if (!(e->behind & route_bit(i)))
            continue;
        replay_delay_miss(delay, &in->known[i], lacks->node_at, flushed_by);
        if (in->wal.commits.seen && replay_delay_is_due(delay, in->now - flushed_by))
            poll_replicas(c, route_bit(i));
    }
}

/* Returns the slot whose commit keeps the read off the replicas, or SLOTS_NR if none is known. */
static uint16_t missing_slot(const struct client *c, const struct eligible_in *in)
{
    const struct pool_group *g = c->group;
    const struct table_reads *tables = &c->reads.tables;
    for (int i = 0; in->wal.commits.seen && i < in->topo->n_nodes; i++)
        if (i != in->topo->writer && in->topo->nodes[i].unreadable == READ_OK &&
            demand_progress(in->topo, in->known, i, in->now).lsn < in->wal.commits.committed)
            return (uint16_t)last_commits_newest_slot(c->w->proxy, g->cluster, g->catalog, tables);
    return c->route_reason == RR_RECENT && c->reads.demand.cutoffs.tables.flushed_at &&
                   c->reads.demand.cutoffs.shown_at < c->reads.began
               ? (uint16_t)last_writes_newest_slot(g->last_writes, &tables->slots)
               : SLOTS_NR;
}

void fresh_reads_routed(struct client *c, const struct eligible_in *in, const struct eligible *e,
                        const struct route_out *out)
{
    const struct topology *t = in->topo;
    struct reads *r = &c->reads;
    r->slot = SLOTS_NR;
    if (out->kind == ROUTE_TO_NODE && (e->unconfirmed & route_bit(out->node))) {
        r->proof = PROOF_DEFERRED;
        r->node = (int16_t)out->node;
        r->epoch = t->epoch;
        r->progress = out->node == t->writer ? (struct progress){.lsn = visible_on_primary(c)}
                                             : demand_progress(t, in->known, out->node, in->now);
    }
    if (e->replica_lacks.commits.state >= CUTOFF_BEHIND) {
        r->slot = missing_slot(c, in);
        time_replicas(c, in, e);
    }
    if (out->kind == ROUTE_WAIT && !out->rebalances)
        fresh_reads_await(c, in, e);
}

/* A position of 0 says that the replica is on another timeline. */
void fresh_reads_reached(struct client *c, lsn_t lsn)
{
    struct progress *at = &c->reads.progress;
    if (c->reads.proof == PROOF_DEFERRED && at->lsn != 0)
        at->lsn = MAX(at->lsn, lsn);
}

bool fresh_reads_always_ask(const struct client *c)
{
    return client_route_level(c) == CONSISTENCY_ACKNOWLEDGED && !is_local(c) &&
           last_commits_seen(c->w->proxy, c->group->cluster);
}

void fresh_reads_prolong(struct client *c, usec_t now)
{
    struct reads *r = &c->reads;
    const usec_t usual = c->group->rules.freshness_wait;
    if (LIKELY(now < r->confirm_by) || !r->demand.cutoffs.shown_at || route_wait_is_strict(usual) ||
        now >= r->began + c->w->conf->repl.failover.client_hold)
        return;
    if (position_query_is_awaited(c->w, c->group->cluster, r->demand.cutoffs.shown_at))
        r->confirm_by = now + route_wait_for_position(usual);
}

/* Returns which commits the node of an unconfirmed read lacked before it ran the read. shown_at
 * replaces the read's cutoff of that name. */
static struct shortfall lacks_of_sent(struct client *c, struct eligible_in *in, usec_t shown_at)
{
    struct reads *r = &c->reads;
    in->barred = worker_bars(c->w, c->group->cluster, in->now);
    r->demand.cutoffs.streamed = 0;
    fresh_reads_facts(c, in, true);
    struct demand d = r->demand;
    d.cutoffs.shown_at = shown_at;
    return r->node == in->topo->writer
               ? eligible_primary_shortfall(&d, in, r->progress.lsn)
               : demand_of_replica(&d, in->topo, r->node, &r->progress, &in->wal);
}

bool fresh_reads_lack_only_position(struct client *c, usec_t now)
{
    struct eligible_in in = {.topo = worker_topo(c->w, c->group->cluster), .now = now};
    BUG_ON(c->reads.proof != PROOF_DEFERRED || !in.topo);
    return c->reads.demand.cutoffs.shown_at && has_peers(c) && c->reads.node != in.topo->writer &&
           lacks_of_sent(c, &in, 0).commits.state == CUTOFF_MET && in.wal.primary &&
           in.wal.commits.seen;
}

const struct positions *fresh_reads_primary(const struct client *c, usec_t now)
{
    const int cluster = c->group->cluster;
    const struct eligible_in in = {.topo = worker_topo(c->w, cluster),
                                   .barred = worker_bars(c->w, cluster, now)};
    BUG_ON(!in.topo);
    return is_out_of_reach(eligible_primary_obstacle(&in))
               ? NULL
               : &position_query_known(c->w, cluster)[in.topo->writer];
}

enum confirmation fresh_reads_confirm(struct client *c, usec_t now)
{
    struct reads *r = &c->reads;
    if (r->proof == PROOF_NOT_NEEDED)
        return CONFIRM_YES;
    BUG_ON(r->proof != PROOF_DEFERRED);
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    BUG_ON(!t);
    if (t->epoch != r->epoch)
        return CONFIRM_NO;
    struct eligible_in in = {.topo = t, .now = now};
    const struct shortfall lacks = lacks_of_sent(c, &in, r->demand.cutoffs.shown_at);
    if (cutoff_is_pending(lacks.commits.state)) {
        fresh_reads_request(c, &lacks);
        return CONFIRM_PENDING;
    }
    if (lacks.commits.state != CUTOFF_MET)
        return CONFIRM_NO;
    r->proof = PROOF_NOT_NEEDED;
    if (r->node == t->writer)
        c->session.floor.seen_at = 0;
    return CONFIRM_YES;
}

/* -- records --------------------------------------------------------------------------------- */

void fresh_reads_report_loss(struct client *c)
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
              LOG_KV({"client", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                     {f->lost ? "lsn" : "xid", what}),
              4, "%s", text);
    f->lost = 0;
    f->lost_xid = 0;
    /* A program that retries after 40001 would not learn that its write is gone. */
    if (c->reads.has_written && txn_disconnects(c))
        client_fatal(c, ERRRESP_CONNECTION_FAILURE, text,
                     "Connect again, and check whether recent changes were applied.");
    else
        client_error(c, ERRRESP_SERIALIZATION_FAILURE, text,
                     "This statement has not run. Check whether recent changes were applied.");
}

void fresh_reads_record_past(struct client *c, const struct eligible_in *in,
                             const struct eligible *e, const struct route_out *out)
{
    if (out->kind == ROUTE_TO_NODE && out->node == in->topo->writer &&
        client_route_level(c) >= CONSISTENCY_SESSION && in->time.monotonic &&
        e->primary_lacks.reason == RR_NONE)
        c->session.floor.seen_at = 0;
}

void fresh_reads_fall_back(struct client *c)
{
    struct worker_fresh *s = &c->w->routing.fresh[c->group->cluster];
    const usec_t now = worker_now();
    c->w->stats.local_fallbacks++;
    if (now < s->reports_at)
        return;
    s->reports_at = now + FALLBACK_REPORT_GAP;
    LOG_AT(LOG_WARNING, "consistency.fallback",
           LOG_KV({"cluster", worker_topo(c->w, c->group->cluster)->cluster}),
           "the primary is out of reach: reads see the commits that the replicas have received");
}

void fresh_reads_saw(struct client *c)
{
    struct table_reads *seen = &c->reads.seen_tables;
    const struct batch *b = c->batch;
    /* Nothing has kept this read from seeing the unfinished record on a second replica. */
    if (UNLIKELY(client_route_level(c) == CONSISTENCY_EVENTUAL) &&
        c->reads.incarnation != c->session.floor.unfinished.incarnation)
        c->session.floor.unfinished.lsn = 0;
    if (!c->session.floor.seen_at)
        *seen = (struct table_reads){.map_id = c->reads.tables.map_id};
    slotset_add_all(&seen->slots, &c->reads.tables.slots);
    slotset_add_all(&seen->slots, &b->footprint.reads);
    seen->incomplete |= c->reads.tables.incomplete;
    if (seen->map_id != c->reads.tables.map_id || (b->each & ~(unsigned)(CLASS_READ | CLASS_TX)))
        slotset_add(&seen->slots, SLOT_ANY_WRITE);
}
