/* A batch begins: it is looked at, gets a node and a server, and there what it needs. */
#include "batch_begin.h"

#include "replication/base/bug.h"
#include "replication/manager.h"
#include "proxy/pool/holds.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/session/marks.h"
#include "proxy/session/setup.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/recovery/unconfirmed.h"
#include "proxy/client/route/changed_code.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/route/lone_parse.h"
#include "proxy/client/route/position_ahead.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/route/inspect.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/old_defaults.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/role_changed.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/route/set_statements.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/state/shared_queue.h"
#include "shared_reads.h"
#include "proxy/client/route/transaction_node.h"
#include "proxy/client/own/weak_commits.h"
#include "proxy/client/transaction/check_choice.h"
#include "proxy/client/transaction/loan_choice.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/session/listen/channels.h"
#include "proxy/client/transaction/lent_reads.h"

/* A transaction may name a lower isolation, but the query that applies a session's settings has the role's. */
static bool role_is_serializable(const struct client *c)
{
    const usec_t until = c->group->role.serializable_until;
    return UNLIKELY(until > 0) && worker_now() < until &&
           (!c->session.deferred || c->session.params->p.n > 0);
}

static bool is_serializable(const struct client *c)
{
    return UNLIKELY(c->session.params->isolation == ISOLATION_SERIALIZABLE) ||
           role_is_serializable(c);
}

/* A session that is pinned to a replica could not write. */
static bool needs_primary(const struct client *c)
{
    return UNLIKELY(c->session.touches & (LOOK_SETTING | TOUCH_FUNCTION)) ||
           (is_serializable(c) && !batch_sets_anywhere(c->batch));
}

bool client_batch_reads(const struct client *c)
{
    const unsigned bits = c->batch->bits;
    if (needs_primary(c))
        return false;
    if (UNLIKELY(batch_sets_anywhere(c->batch)))
        return true;
    if (bits == CLASS_READ || bits == 0)
        return true;
    /* Hints say that it reads; if not, a replica refuses and it runs again on the primary. But what may bind the session shall
     * not bind it to a replica. */
    return !(c->batch->facts & BATCH_DOUBTFUL) && c->batch->reason != REASON_NONE &&
           c->session.touches == 0 && (bits & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN)) == 0;
}

/* PostgreSQL treats statements differently once a pipeline has executed one: it refuses VACUUM, and since version 18 a Query does
 * not commit before the Sync. An empty SELECT stands in for the reads that a replica has run. */
static bool reopen_pipeline(struct client *c)
{
    return LIKELY(!c->requests.continues_pipeline) ||
           internal_send(c->session.server, &setup_pipelined, "SELECT");
}

static enum step_stop give_up(struct client *c, const char *why)
{
    c->session.server->close_after = true;
    client_release_server(c);
    client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, why, NULL);
    return STEP_CLOSED;
}

/* Makes the newly linked server connection match the session, as far as that is possible without waiting. */
static enum step_stop link_ready(struct client *c, struct scanned scanned)
{
    struct server *s = c->session.server;
    const usec_t now = worker_now();
    if (UNLIKELY(c->batch->ruled) && !client_rules_admit_linked(c))
        return STEP_RESTART;
    enum step_stop stop = client_route_linked(c);
    if (!stop)
        stop = old_defaults_at_link(c);
    if (stop)
        return stop;
    /* The write lease may have run out while the client waited for the connection. */
    if (UNLIKELY(!c->on_replica && worker_bars(c->w, c->group->cluster, now))) {
        client_release_unused(c);
        return STEP_RESTART;
    }
    /* A batch that has waited for the connection was classified again, perhaps by another catalog. */
    const bool unconfirmed = c->reads.proof == PROOF_DEFERRED;
    if (unconfirmed && !unconfirmed_allows(c, scanned)) {
        client_route_refuted(c);
        client_release_unused(c);
        return STEP_RESTART;
    }
    const bool gated = c->session.loan == LOAN_GATED;
    c->batch->confirmation = unconfirmed || gated ? BATCH_UNCONFIRMED : BATCH_CONFIRMED;
    c->batch->held_whole = c->batch->was_held =
        gated || (c->session.loan && (c->batch->facts & BATCH_FETCHES));
    c->batch->lists_locks = c->session.loan && lent_reads_lists_locks(c);
    if (scanned.end == 0)
        session_note_partial(&c->session);
    const enum types_verdict types = marks_link(&c->session, c->id.connected_at, txn_may_try(c));
    if (UNLIKELY(types == TYPES_STALE)) {
        client_release_unused(c);
        return STEP_RESTART;
    }
    if (UNLIKELY(types == TYPES_ASK) || !session_claims(&c->session)) {
        phase_move(c, PHASE_PREPARING);
        return STEP_AWAITS_SERVER;
    }
    const bool tentative = changed_code_link(c, unconfirmed_allows(c, scanned) ||
                                                    unconfirmed_allows_locals(c, scanned));
    if (tentative)
        c->batch->confirmation = BATCH_UNCONFIRMED;
    client_aim(c);
    switch (session_send(&c->session, client_next(c))) {
    case SESSION_WAIT:
        c->batch->started = now;
        phase_move(c, PHASE_PREPARING);
        return STEP_AWAITS_SERVER;
    case SESSION_FAILED:
        return give_up(c, "cannot set the session's parameters");
    case SESSION_SENT:
    default:
        break;
    }
    if (!txn_send_begin(c) || !reopen_pipeline(c))
        return give_up(c, "cannot begin the transaction");
    if (unconfirmed && shared_reads_can_follow(c, s->pool->node) && !position_ahead_send(c))
        return give_up(c, "no memory for the request");
    if (scanned.end > 0 && (!scanned.flush || s->setups > 0) && client_retain(c, scanned.end))
        c->batch->retained_for_setup = scanned.flush;
    else if (UNLIKELY(unconfirmed || tentative || c->session.loan))
        return give_up(c, "no memory for the request");
    client_batch_starts(c, now, true);
    /* The pool's window does not limit writes: concurrent commits share a flush and a message to each replica. */
    if (c->batch->bits & CLASS_WRITE)
        holds_end(s);
    wait_reset(&c->session.lease.wait);
    struct node_stats *n = &c->w->stats.nodes[c->group->cluster][s->pool->node];
    if (c->batch->read)
        n->reads++;
    else if (!txn_is_at(&c->txn, TXN_STARTING))
        n->writes++;
    txn_plan_gate(c);
    return STEP_GOES_ON;
}

enum step_stop client_batch_goes_on(struct client *c)
{
    const usec_t now = worker_now();
    BUG_ON(!c->session.server);
    if (UNLIKELY(!c->on_replica && worker_bars(c->w, c->group->cluster, now)))
        return STEP_AWAITS_WRITE_LEASE;
    lone_parse_settle(c);
    client_batch_starts(c, now, c->session.tx == TX_IDLE);
    c->batch->facts |= c->tx.implicit ? BATCH_COMMITS : 0U;
    client_aim(c);
    return STEP_GOES_ON;
}

/* The batch is retained since a READ ONLY transaction outlives its connection. */
static enum step_stop link_parked(struct client *c, struct scanned scanned)
{
    client_route_unpark(c);
    wait_reset(&c->session.lease.wait);
    if (scanned.end > 0 && !scanned.flush && txn_read_only(&c->txn))
        (void)client_retain(c, scanned.end);
    txn_plan_gate(c);
    return client_batch_goes_on(c);
}

/* A switchover waits for the transactions on the old primary, so they cannot wait for the new one.
 * They go on once a sample proves that the old one shows what they have seen on replicas. */
static bool must_end_on_backend(struct client *c, usec_t now)
{
    struct freshness *f = &c->session.floor;
    if (!c->session.parked || !txn_in_switchover(c))
        return false;
    freshness_update(f, worker_topo(c->w, c->group->cluster), now);
    if (freshness_shown(f) || client_route_level(c) < CONSISTENCY_SESSION ||
        !c->w->conf->routing.monotonic_wait)
        return true;
    manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_VISIBLE);
    return false;
}

/* Routing makes a batch wait until the primary shows what its session has seen on replicas. */
static bool skips_routing(struct client *c)
{
    const struct batch *b = c->batch;
    const bool sees_nothing =
        b->n_statements > 0 && !(b->others & ~(unsigned)CLASS_TX) && !(b->facts & BATCH_FLUSH);
    return sees_nothing || freshness_shown(&c->session.floor) || !txn_has_primary(c) ||
           must_end_on_backend(c, worker_now());
}

static enum step_stop decline_loan(struct client *c)
{
    wait_end(&c->session.lease.wait);
    wait_reset(&c->session.lease.wait);
    txn_set_request(c, REQUEST_TRIED);
    return STEP_RESTART;
}

/* A transaction with a connection must not wait for one that others like it may never release. */
static bool may_queue(const struct client *c)
{
    const struct pool *p = lease_pool(&c->session.lease);
    return !c->session.parked ||
           (c->session.loan != LOAN_GATED && (!p || !p->full || p->full == p->limit));
}

void client_batch_tick(struct client *c, usec_t now)
{
    if (LIKELY(!c->session.parked) || c->phase != PHASE_QUEUED)
        return;
    if (!must_end_on_backend(c, now) && (!lease_pool(&c->session.lease) || may_queue(c)))
        return;
    if (c->shared)
        shared_abandon(c);
    (void)decline_loan(c);
    client_wake(c);
}

enum step_stop client_batch_scan(struct client *c, struct scanned *out)
{
    BUG_ON(c->session.server != NULL);
    old_defaults_before_request(c);
    client_batch_reset(c, c->batch->retry);
    spread_give(c->w, &c->session.lease);
    session_set_loan(&c->session, LOAN_NONE);
    /* A batch with a BEGIN may have failed without a server. */
    if (UNLIKELY(txn_is_at(&c->txn, TXN_OPENING)) && c->session.tx == TX_IDLE)
        txn_forget(c);
    return client_scan(c, out);
}

static enum step_stop refuse(struct client *c, enum route_reason reason)
{
    if (reason == RR_LOST)
        fresh_reads_report_loss(c);
    else if (reason == RR_BACK)
        client_error(c, ERRRESP_SERIALIZATION_FAILURE,
                     "the primary may not show yet what this session has read on a replica",
                     "The statement has not run. Check with tanist status whether commits wait "
                     "for a replica, and run it again.");
    else if (reason == RR_ZONE)
        client_error(c, ERRRESP_CANNOT_CONNECT_NOW,
                     "no node within allow_zones may serve this statement",
                     "The settings forbid all others, the primary included. SHOW NODES lists "
                     "zones and states.");
    else
        client_error(c, ERRRESP_CANNOT_CONNECT_NOW,
                     "no replica may serve this read now (when_no_replica = error)",
                     "SHOW LAG shows why each replica is not eligible.");
    return c->state == CLIENT_CLOSED ? STEP_CLOSED : STEP_RESTART;
}

/* The statement fails instead of moving to the primary, whose disk it could fill too. */
static enum step_stop refuse_full_disk(struct client *c)
{
    wait_end(&c->session.lease.wait);
    client_error(c, ERRRESP_DISK_FULL,
                 c->failed.message ? c->failed.message : "the disk of a replica is full",
                 "Free space on the replica that tanist status names, or make the statement need "
                 "less. It is not repeated on the primary.");
    return STEP_RESTART;
}

static enum step_stop link_node(struct client *c, const struct route_out *r, struct scanned scanned)
{
    if (r->kind == ROUTE_QUEUE ||
        !spread_take(c->w, c->group->cluster, r->node, &c->session.lease)) {
        spread_wait(c->w, c->group->cluster, &c->session.lease,
                    r->kind == ROUTE_QUEUE ? r->wanted : UINT64_MAX);
        return may_queue(c) ? STEP_QUEUED : decline_loan(c);
    }
    struct pool *p = pool_of(c->group, r->node);
    if (!p) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for a pool", NULL);
        return STEP_CLOSED;
    }
    c->session.lease.may_pass =
        c->batch->read && c->batch->bits == CLASS_READ && c->session.tx == TX_IDLE;
    if (shared_reads_join(c, p, scanned.end))
        return STEP_QUEUED;
    if (scanned.end == 0)
        session_note_partial(&c->session);
    if (pool_checkout(p, &c->session.lease))
        return link_ready(c, scanned);
    return may_queue(c) ? STEP_QUEUED : decline_loan(c);
}

static enum step_stop route(struct client *c, struct scanned scanned)
{
    const bool gated = c->session.loan == LOAN_GATED;
    if (c->batch->read && !c->batch->primary && UNLIKELY(check_choice_needs_primary(c)))
        c->batch->primary = RR_UNCHECKED;
    const struct route_out r = client_route(c, gated || !unconfirmed_allows(c, scanned));
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    lone_parse_routed(c, scanned.end);
    const bool to_primary = r.kind == ROUTE_TO_NODE && t && r.node == t->writer;
    if (UNLIKELY(gated) && (r.kind != ROUTE_TO_NODE || to_primary)) {
        loan_choice_missed(c, REFUSAL_NO_REPLICA);
        return decline_loan(c);
    }
    if (r.kind == ROUTE_WAIT)
        return STEP_QUEUED;
    if (failed_runs_met_full_disk(c) &&
        (to_primary || r.kind == ROUTE_HOLD || r.kind == ROUTE_REFUSE))
        return refuse_full_disk(c);
    /* What the transaction's own backend has run cannot run again. */
    if (to_primary && c->session.loan && c->reads.proof == PROOF_DEFERRED) {
        client_route_refuted(c);
        return STEP_RESTART;
    }
    client_route_note(c, &r);
    if (r.kind == ROUTE_REFUSE || r.kind == ROUTE_HOLD)
        return r.kind == ROUTE_HOLD ? STEP_QUEUED : refuse(c, r.reason);
    if (to_primary)
        session_set_loan(&c->session, LOAN_NONE);
    if (LIKELY(!c->session.parked) || c->session.loan)
        return link_node(c, &r, scanned);
    c->w->stats.nodes[c->group->cluster][c->session.parked->pool->node].reads += c->batch->read;
    return link_parked(c, scanned);
}

enum step_stop client_batch_link(struct client *c, struct scanned scanned)
{
    BUG_ON(c->phase != PHASE_READ || c->session.server);
    if (UNLIKELY(c->group->role.leaves) && client_role_replaced(c))
        return STEP_CLOSED;
    if (c->group->conf.pool_mode == POOL_STATEMENT &&
        (c->batch->bits & (CLASS_TX_BEGIN | CLASS_TX_SAVEPOINT))) {
        client_error(c, ERRRESP_FEATURE_NOT_SUPPORTED,
                     "transaction blocks are not allowed in statement pooling mode",
                     "pool_mode = transaction of this database and user would allow them.");
        return STEP_RESTART;
    }
    if (UNLIKELY(c->w->weak) && client_weak_refuses(c))
        return STEP_RESTART;
    if (UNLIKELY(c->batch->ruled) && !client_rules_admit(c))
        return c->phase == PHASE_QUEUED ? STEP_QUEUED : STEP_RESTART;

    if (LIKELY(!c->session.deferred && !(c->batch->bits & CLASS_TX_BEGIN))) {
        c->batch->read =
            client_batch_reads(c) || (UNLIKELY(c->batch->n_sets) && !is_serializable(c) &&
                                      sets_run_anywhere(c, scanned.end));
        return route(c, scanned);
    }
    const enum txnode verdict = txn_place_batch(c, needs_primary(c));
    if (verdict == TXNODE_REFUSE)
        return STEP_RESTART;
    if (verdict == TXNODE_LEND || !c->session.parked || !skips_routing(c))
        return route(c, scanned);
    if (failed_runs_met_full_disk(c))
        return refuse_full_disk(c);
    const enum step_stop stop = link_parked(c, scanned);
    client_route_stays(c);
    return stop;
}

enum step_stop client_batch_resume(struct client *c)
{
    struct scanned scanned;
    const bool read = c->batch->read;
    BUG_ON(!c->session.server);
    client_batch_reset(c, c->batch->retry);
    const enum step_stop stop = client_scan(c, &scanned);
    /* Messages that came during the wait may have closed the client, whose batch is then gone. */
    if (stop == STEP_CLOSED)
        return stop;
    c->batch->read = read;
    return stop ? stop : link_ready(c, scanned);
}
