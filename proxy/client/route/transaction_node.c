#include "transaction_node.h"

#include "replication/base/log.h"
#include "replication/manager.h"
#include "proxy/core/route/txnode.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/forward.h"
#include "inspect.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/session_timeouts.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/table_locks.h"
#include "proxy/client/transaction/machine.h"

enum {
    ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK,
    QUERIES = CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN
};

static const usec_t IDLE_MAX = USEC_PER_SEC;

const struct errresp client_begin_stranded = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "this statement needs the primary, and the transaction's snapshot is a replica's",
    .hint = "Run the transaction again: it will begin on the primary."};

static const struct errresp time_stranded = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .message = "this statement needs the primary, and the transaction's now() is a replica's",
    .hint = "Run the transaction again: it will begin on the primary."};

static const struct errresp replica_behind = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .message = "this statement needs the primary: the transaction's replica has not replayed in "
               "time what it must see",
    .hint = "Run the transaction again. Check SHOW LAG on the console."};

/* before: what the part of the batch that was sent did. */
static struct txnode_in input(const struct client *c, unsigned before)
{
    const struct batch *b = c->batch;
    struct txnode_in in = txn_describe(c, TXNODE_BATCH);
    /* A write that is only prepared will be executed next. */
    const unsigned prepares = in.read_only ? 0U : b->parsed_bits & CLASS_WRITE;
    in.each = (b->each | prepares) & ~(before & CLASS_TX_BEGIN);
    in.first = b->first;
    /* The operator may have said that the function needs the primary. */
    const bool listed =
        b->reason == REASON_VOLATILE_FUNCTION && *c->w->conf->routing.write_functions;
    in.reason = listed ? REASON_UTILITY : b->reason;
    in.touches = c->session.touches | (c->session.releases & TOUCH_LISTEN);
    /* A literal 'now' is read when its statement is parsed. */
    in.facts = b->facts | (b->parsed ? b->parsed->cls.facts & FACT_TELLS_TIME : 0U);
    in.local |= b->n_local > 0;
    in.pinned |= (before & BEGIN_BEFORE_PORTALS) || (b->facts & BATCH_TIES);
    if ((before & QUERIES) && in.progress < TXN_QUERIED)
        in.progress = TXN_QUERIED;
    return in;
}

/* Returns when the batch began to wait for the replica of its transaction, or 0. */
static usec_t replica_wait_since(const struct client *c)
{
    const struct wait *w = &c->session.lease.wait;
    return w->reason == WAIT_OWN_REPLICA ? w->since : 0;
}

/* Returns which limit that wait has reached. */
static enum txnode_waited replica_wait_judge(const struct client *c, usec_t now)
{
    const usec_t since = replica_wait_since(c), waited = since ? now - since : 0;
    const usec_t idle = session_timeouts_of(c).idle;
    /* The replica takes the wait for idle time, and must not end the session for it. */
    if (idle && since && 2 * waited >= c->activity.ready_at + idle - since)
        return TXNODE_WAITED_LONG;
    if (waited < c->w->conf->routing.read_only_wait)
        return TXNODE_PATIENT;
    return waited < c->w->conf->repl.failover.client_hold ? TXNODE_WAITED_SHORT
                                                          : TXNODE_WAITED_LONG;
}

/* -- refusals ---------------------------------------------------------------------------------- */

/* For a while such transactions begin on the primary. */
static void note_stranded(struct client *c)
{
    struct pool_group *g = c->group;
    *(txn_lasts(&c->txn) ? &g->snapshots_leave_until : &g->read_only_leave_until) =
        worker_now() + WORKER_LEARNED_FOR;
    log_debug("client.stranded", "a transaction of %s on a replica needs the primary", c->id.peer);
}

/* Answers the batch with an error. Before its first message the transaction fails on its server
 * (await_setup.h), and keeps its savepoints. */
static enum step_stop fail_batch(struct client *c, const struct errresp *e)
{
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (!c->session.server || batch_opened(c->batch)) {
        client_refuse(c, (int)e->code, e->message, e->hint);
        return STEP_RESTART;
    }
    client_say_error(c, (int)e->code, e->message, e->hint);
    c->batch->setup = BATCH_SETUP_FAILED;
    return STEP_GOES_ON;
}

static enum step_stop refuse_batch(struct client *c, const struct txnode_in *in)
{
    if (in->fit == FIT_BEHIND)
        return fail_batch(c, &replica_behind);
    note_stranded(c);
    return fail_batch(c, !in->lasting && (in->facts & FACT_TELLS_TIME) ? &time_stranded
                                                                       : &client_begin_stranded);
}

bool txn_refuses_unlinked(struct client *c)
{
    BUG_ON(c->session.server != NULL || !txn_lost_time(&c->txn));
    const struct txnode_in in = input(c, 0);
    return txnode_decide(&in) == TXNODE_REFUSE && refuse_batch(c, &in) == STEP_RESTART;
}

bool txn_cancel_wait(struct client *c)
{
    BUG_ON(!replica_wait_since(c));
    c->batch->cancel_sent = true;
    client_wake(c);
    return true;
}

static enum step_stop fail_cancelled(struct client *c)
{
    return fail_batch(c, &(struct errresp){.code = ERRRESP_QUERY_CANCELED,
                                           .message = "canceling statement due to user request"});
}

/* -- the first batch ------------------------------------------------------------------------------------------------ */

/* A snapshot that lasts cannot be taken to another node, so its first one must be able to serve whatever comes. A transaction that reads
 * the system catalogs first will read all of the database, and lock it: pg_dump. */
static bool may_strand(const struct client *c)
{
    const struct catalog_ref *cat = c->group->catalog;
    return worker_now() < c->group->snapshots_leave_until || !cat ||
           atomic_load_explicit(&cat->outdated, memory_order_relaxed) ||
           (cat->cat.facts & CATALOG_FACT_PARTLY) ||
           (c->batch->footprint.facts & FOOTPRINT_CATALOGS);
}

bool client_begin_reads(const struct client *c)
{
    const struct txn *b = &c->txn;
    const struct batch *batch = c->batch;
    const unsigned begins = batch->each & CLASS_TX_BEGIN;
    const unsigned reads = CLASS_READ | (begins ? CLASS_TX_BEGIN : 0U);
    if (txn_serializable(b) || (batch->bits & ~reads))
        return false;
    if (begins && batch->tx.access == ACCESS_READ_WRITE)
        return false; /* it goes as it is */
    /* A second BEGIN may change the modes. */
    if (begins && c->session.deferred)
        return false;
    if (txn_lasts(b) && may_strand(c))
        return false;
    if (txn_read_only(b) && !txn_lasts(b) && worker_now() < c->group->read_only_leave_until)
        return false;
    if (!txn_read_only(b) && (!txn_shares_reads(c) || (begins && !batch_has_statement(batch)) ||
                              txn_will_write(c) || table_locks_wanted(c)))
        return false;
    const struct txnode_in in = input(c, begins);
    return txn_is_kept(b) && txnode_decide(&in) != TXNODE_MOVE;
}

/* -- further batches ------------------------------------------------------------------------------------------------ */

static bool is_promoted(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return !t || c->session.server->pool->node == t->writer;
}

/* A transaction that began on a replica stays READ ONLY there after a promotion. */
static bool is_on_replica(const struct client *c)
{
    return c->on_replica && c->session.server && (!txn_read_only(&c->txn) || !is_promoted(c)) &&
           c->group->conf.pool_mode == POOL_TRANSACTION;
}

/* Returns true if the batch takes a new snapshot. FETCH uses that of its cursor. */
static bool needs_fresh(const struct client *c, const struct txnode_in *in)
{
    const struct batch *b = c->batch;
    if (in->place == TXN_PRIMARY || !txn_knows_modes(&c->txn) ||
        (in->failed && !(b->first & CLASS_TX_EXIT)))
        return false;
    if (txn_surely_lasts(c) && in->progress >= TXN_SNAPSHOT && !(b->first & ENDS))
        return false;
    return ((b->each | b->parsed_bits) & CLASS_READ) ||
           ((b->each & CLASS_UNKNOWN) && !slotset_empty(&b->footprint.reads));
}

/* Decides about the inspected batch, and begins or ends its wait. Completes *in. */
static enum txnode decide_batch(struct client *c, struct txnode_in *in)
{
    const usec_t now = worker_now(), since = replica_wait_since(c);
    if (!is_on_replica(c) || (in->confined && is_promoted(c)))
        in->place = TXN_PRIMARY;
    enum txnode verdict = txnode_decide(in);
    if ((verdict == TXNODE_STAY || verdict == TXNODE_STAY_TIED) && needs_fresh(c, in)) {
        in->fit = client_route_fit(c, since ? since : now);
        if (in->fit == FIT_SERVES &&
            ((in->lasting && may_strand(c)) || table_locks_wanted(c) || txn_will_write(c)))
            in->fit = FIT_UNWANTED;
        if (in->fit != FIT_SERVES) {
            in->waited = replica_wait_judge(c, now);
            if (in->fit == FIT_PENDING && in->waited == TXNODE_WAITED_LONG)
                in->fit = FIT_BEHIND;
            verdict = txnode_decide(in);
        }
    }
    if (verdict == TXNODE_WAIT)
        client_wait(c, WAIT_OWN_REPLICA, QUEUE_OWN_REPLICA);
    else if (verdict != TXNODE_REFUSE)
        wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    c->batch->facts |= verdict == TXNODE_STAY_TIED ? BATCH_TIES : 0U;
    return verdict;
}

/* The transaction begins again with its next batch. touches: the session's before that batch was inspected. */
static void release_server(struct client *c, enum txnode verdict, unsigned touches)
{
    const unsigned now = c->session.touches;
    txn_begin_again(c, verdict);
    session_unnote(&c->session, touches);
    client_let_go(c);
    session_note_touches(&c->session, now);
}

/* Keeps the batch, the first `end` bytes of the view, in case that the replica fails it. */
static void stay(struct client *c, struct txnode_in in, size_t end)
{
    struct batch *b = c->batch;
    if (in.place == TXN_PRIMARY || in.confined)
        return;
    table_locks_take(c);
    in.event = TXNODE_LOST;
    b->read = txnode_decide(&in) == TXNODE_REROUTE && !in.failed &&
              !(b->each & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN));
    if (end > 0 && !(b->facts & BATCH_FLUSH))
        (void)client_retain(c, end);
}

enum step_stop client_begin_check(struct client *c)
{
    struct scanned scanned;
    const unsigned touches = c->session.touches;
    const bool waited = replica_wait_since(c) != 0, cancelled = waited && c->batch->cancel_sent;
    if (c->session.tx == TX_IDLE || c->session.deferred ||
        !(is_on_replica(c) || waited || txn_lost_time(&c->txn)))
        return STEP_GOES_ON;
    client_batch_reset(c, false);
    const enum step_stop stop = client_scan(c, &scanned);
    if (stop)
        return stop;
    if (cancelled)
        return fail_cancelled(c);
    struct txnode_in in = input(c, 0);
    const enum txnode verdict = decide_batch(c, &in);
    switch (verdict) {
    case TXNODE_WAIT:
        session_unnote(&c->session, touches);
        return STEP_AWAITS_WRITE_LEASE;
    case TXNODE_REFUSE:
        session_unnote(&c->session, touches);
        return refuse_batch(c, &in);
    case TXNODE_REROUTE:
    case TXNODE_MOVE:
        release_server(c, verdict, touches);
        return STEP_RESTART;
    case TXNODE_STAY:
    case TXNODE_STAY_TIED:
        break;
    }
    stay(c, in, scanned.end);
    return STEP_GOES_ON;
}

/* True if the message that was just inspected begins a statement that the routing of its batch has not seen. */
static bool follows_flush(const struct client *c)
{
    return (c->batch->facts & BATCH_FLUSH) && c->input.inspected == 0 &&
           (c->input.view[0] == MSG_F_BIND || c->input.view[0] == MSG_F_QUERY);
}

static bool may_leave(const struct client *c)
{
    return is_on_replica(c) && client_route_mode(c) != ROUTE_REPLICA;
}

/* What comes behind the end is a transaction of its own. A chained one has the same modes. */
static bool leaves_behind_end(const struct client *c)
{
    const unsigned other = c->batch->each & ~(unsigned)(CLASS_READ | CLASS_TX);
    if (c->batch->facts & BATCH_CHAINED)
        return other && !txn_read_only(&c->txn);
    return other || follows_flush(c);
}

enum txnode txn_check_amid(struct client *c, unsigned before)
{
    BUG_ON(!c->session.server || !batch_opened(c->batch));
    if (c->session.server->pl.skipping || (c->session.tx == TX_IDLE && !(before & CLASS_TX))) {
        wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
        return TXNODE_STAY;
    }
    if (before & ENDS)
        return may_leave(c) && leaves_behind_end(c) ? TXNODE_MOVE : TXNODE_STAY;
    if (c->session.tx == TX_IDLE && !(before & CLASS_TX_BEGIN))
        return TXNODE_STAY;
    struct txnode_in in = input(c, before);
    if (!follows_flush(c) || (c->batch->each & ENDS))
        return may_leave(c) && txnode_decide(&in) == TXNODE_MOVE ? TXNODE_MOVE : TXNODE_STAY;
    const bool cancelled = replica_wait_since(c) && c->batch->cancel_sent;
    const enum txnode verdict = cancelled ? TXNODE_REFUSE : decide_batch(c, &in);
    if (verdict == TXNODE_REFUSE && txn_knows_modes(&c->txn) &&
        !pipeline_empty(&c->session.server->pl)) {
        /* The error must follow the answers to the messages before it. */
        client_aim(c);
        forward_flush(c);
        manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_AWAITED);
        client_wait(c, WAIT_OWN_REPLICA, QUEUE_OWN_REPLICA);
        return TXNODE_WAIT;
    }
    if (verdict == TXNODE_REFUSE) {
        txn_set_status(c, TX_OPEN, c->batch->started);
        (void)(cancelled ? fail_cancelled(c) : refuse_batch(c, &in));
    }
    return verdict == TXNODE_REROUTE     ? TXNODE_MOVE
           : verdict == TXNODE_STAY_TIED ? TXNODE_STAY
                                         : verdict;
}

bool client_begin_strands(struct client *c)
{
    if (c->session.tx != TX_OPEN || !may_leave(c) || c->batch->error == BATCH_MOVES)
        return false;
    note_stranded(c);
    return true;
}

void txn_release_idle(struct client *c, usec_t now)
{
    if (now - c->activity.ready_at >= IDLE_MAX)
        txn_release_replica(c);
}

void txn_release_replica(struct client *c)
{
    if (c->state != CLIENT_READY || c->phase != PHASE_IDLE || !is_on_replica(c))
        return;
    const struct txnode_in in = txn_describe(c, TXNODE_IDLE);
    if (txnode_decide(&in) != TXNODE_REROUTE)
        return;
    release_server(c, TXNODE_REROUTE, c->session.touches);
    client_request_rest(c);
}
