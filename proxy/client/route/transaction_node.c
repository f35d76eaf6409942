#include "transaction_node.h"

#include "replication/base/log.h"
#include "replication/manager.h"
#include "proxy/core/route/txnode.h"
#include "proxy/core/session/lendable.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/marks.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "choose_node.h"
#include "equal_settings.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/forward.h"
#include "inspect.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/session_timeouts.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/check_choice.h"
#include "proxy/client/transaction/loan_choice.h"
#include "proxy/client/transaction/lent_reads.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/transaction_time.h"
#include "proxy/client/transaction/machine.h"

enum {
    ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK,
    QUERIES = CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN
};

const struct errresp txn_cannot_move = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "this statement needs the primary, and the transaction's snapshot is a replica's",
    .hint = "Run the transaction again: it will begin on the primary."};

static const struct errresp time_lost = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .message = "this statement needs the transaction's now(), which no server has",
    .hint = "Run the transaction again. The primary was away, or had no free connection."};

static const struct errresp replica_behind = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .message = "this statement needs the primary: the transaction's replica has not replayed in "
               "time what it must see",
    .hint = "Run the transaction again. Check SHOW LAG on the console."};

static const struct errresp replica_reloaded = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .message = "the transaction's replica may have reloaded other settings than the primary has",
    .hint = "Run the transaction again. Give all nodes the same settings."};

/* A snapshot that lasts cannot be taken to another node, so its first one must be able to serve whatever comes. A transaction that reads
 * the system catalogs first will read all of the database, and lock it: pg_dump. */
static bool may_need_primary(const struct client *c)
{
    const struct catalog_ref *cat = c->group->catalog;
    return worker_now() < c->group->snapshots_leave_until || !cat ||
           atomic_load_explicit(&cat->outdated, memory_order_relaxed) ||
           (cat->cat.facts & (CATALOG_FACT_PARTLY | CATALOG_FACT_HIDDEN_LOCKS)) ||
           (c->batch->footprint.facts & FOOTPRINT_CATALOGS);
}

/* before: what the part of the batch that was sent did. */
static struct txnode_in input(const struct client *c, unsigned before)
{
    const struct batch *b = c->batch;
    struct txnode_in in = txn_describe(c);
    /* A write that is only prepared will be executed next. */
    const unsigned prepares = in.read_only ? 0U : b->parsed_bits & ~(unsigned)CLASS_READ;
    in.each = (b->others | prepares) & ~(before & CLASS_TX_BEGIN);
    in.first = b->first;
    in.changes = b->changes;
    in.touches = c->session.touches | (c->session.releases & TOUCH_LISTEN);
    /* A literal 'now' is read when its statement is parsed. */
    in.facts = b->facts | (b->parsed ? b->parsed->cls.facts & FACT_TELLS_TIME : 0U);
    /* Code that cannot be read may ask for now() too. That matters once no server has it. */
    if (UNLIKELY(txn_lost_time(&c->txn)) && (b->footprint.facts & FOOTPRINT_OPAQUE_CODE) &&
        (b->facts & BATCH_DOUBTFUL))
        in.facts |= FACT_TELLS_TIME;
    /* The operator may have said that the function needs the primary. */
    if (b->reason == REASON_VOLATILE_FUNCTION && *c->w->conf->routing.write_functions)
        in.facts |= FACT_NODAL;
    if (in.place != TXN_PRIMARY && in.place != TXN_PARKED &&
        UNLIKELY(check_choice_needs_primary(c))) {
        in.each |= CLASS_UNKNOWN;
        in.facts |= FACT_NODAL;
    }
    in.sets = b->n_local > 0;
    in.local |= in.sets;
    in.repeatable &= !(before & BEGIN_BEFORE_PORTALS) && !(b->facts & BATCH_TIES);
    in.has_primary = (in.read_only || in.lending == LENDS_FRESH) && txn_has_primary(c);
    in.may_need_primary = in.lasting && may_need_primary(c);
    if ((before & QUERIES) && in.progress < TXN_QUERIED)
        in.progress = TXN_QUERIED;
    return in;
}

/* Adds whether the batch, which begins at `from` in the view, could be lent. */
static void add_loan(const struct client *c, struct txnode_in *in, size_t from)
{
    struct lendable l;
    in->expensive = in->lending == LENDS_GATED && loan_choice_pays(c);
    in->lendable = (in->expensive || (in->lending == LENDS_FRESH && !txn_will_write(c))) &&
                   lent_reads_possible(c, from, &l);
    if (in->expensive && in->lendable && txn_time_in_values(l.values))
        in->facts |= FACT_TELLS_TIME;
}

/* Returns when the batch began to wait for the replica of its transaction, or 0. */
static usec_t replica_wait_since(const struct client *c)
{
    const struct wait *w = &c->session.lease.wait;
    return w->reason == WAIT_OWN_REPLICA ? w->since : 0;
}

static enum txnode_wait own_replica_wait(const struct client *c, usec_t now)
{
    const usec_t since = replica_wait_since(c), waited = since ? now - since : 0;
    const usec_t idle = session_timeouts_of(c).idle;
    /* The wait would not end before the transaction does. */
    if (c->txn.request == REQUEST_BLOCKS_REPLAY)
        return TXNODE_WAITED;
    /* The replica takes the wait for idle time, and must not end the session for it. */
    if (idle && since && 2 * waited >= c->activity.ready_at + idle - since)
        return TXNODE_WAITED;
    return waited < c->w->conf->repl.failover.client_hold ? TXNODE_MAY_WAIT : TXNODE_WAITED;
}

/* Decides where the inspected batch runs. A replica's freshness is found out only if it matters, because that may request positions. */
static enum txnode decide_batch(struct client *c, struct txnode_in *in)
{
    if (txnode_needs_fit(in)) {
        const usec_t now = worker_now(), since = replica_wait_since(c);
        in->fit = client_route_fit(c, since ? since : now);
        in->wait = in->fit == FIT_SERVES ? TXNODE_MAY_WAIT : own_replica_wait(c, now);
    }
    return txnode_decide(in);
}

/* -- refusals ---------------------------------------------------------------------------------- */

/* For a while such transactions begin on the primary. */
static void note_cannot_move(struct client *c)
{
    if (txn_lasts(&c->txn))
        c->group->snapshots_leave_until = worker_now() + WORKER_LEARNED_FOR;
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
    note_cannot_move(c);
    return fail_batch(c, !in->lasting && (in->facts & FACT_TELLS_TIME) ? &time_lost
                                                                       : &txn_cannot_move);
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
                                           .message = batch_cancel_text(c->batch)});
}

/* -- without a linked connection --------------------------------------------------------------- */

static struct txnode_in unlinked_input(const struct client *c, bool needs_primary)
{
    const bool opens = !c->session.deferred;
    struct txnode_in in = input(c, opens ? CLASS_TX_BEGIN : 0U);
    in.avoids_replica = needs_primary || txn_serializable(&c->txn) ||
                        (in.has_primary && c->txn.request != REQUEST_NEW);
    in.parked_unusable =
        c->session.parked && (!in.has_primary || (txn_in_switchover(c) &&
                                                  long_readers_include(c->tx.since, worker_now())));
    if (!opens && !needs_primary && !(c->session.parked && txn_in_switchover(c)))
        add_loan(c, &in, 0);
    return in;
}

/* Returns false if the transaction has changed instead, so that the batch must be decided anew. Each
 * change excludes the verdict that has caused it. */
static bool prepare_for(struct client *c, enum txnode verdict)
{
    if (verdict == TXNODE_RESTART) {
        txn_begin_again(c);
        return false;
    }
    if (verdict == TXNODE_LEND && !lent_reads_begin(c)) {
        txn_set_request(c, REQUEST_TRIED);
        return false;
    }
    return true;
}

enum txnode txn_place_batch(struct client *c, bool needs_primary)
{
    struct batch *b = c->batch;
    BUG_ON(c->session.server != NULL);
    if (c->txn.request == REQUEST_GATED) {
        txn_set_request(c, REQUEST_TRIED);
        session_set_loan(&c->session, LOAN_GATED);
        b->read = !needs_primary;
        return TXNODE_LEND;
    }
    struct txnode_in in = unlinked_input(c, needs_primary);
    enum txnode verdict = decide_batch(c, &in);
    while (UNLIKELY(!prepare_for(c, verdict))) {
        in = unlinked_input(c, needs_primary);
        verdict = decide_batch(c, &in);
    }
    if (verdict == TXNODE_REFUSE)
        (void)refuse_batch(c, &in);
    else
        b->read = txnode_routes_as_read(&in, verdict);
    return verdict;
}

bool txn_lends_behind(struct client *c, size_t n)
{
    struct lendable l;
    BUG_ON(!txn_is_at(&c->txn, TXN_OPENING));
    if (txn_starts_at_once(c) || (c->txn.read_only && txn_lasts_by_role(c)))
        return lendable_read(c->input.view + n, c->input.view_n - n, &l);
    struct txnode_in in = input(c, CLASS_TX_BEGIN);
    add_loan(c, &in, n);
    const enum txnode verdict = decide_batch(c, &in);
    return verdict == TXNODE_LEND || verdict == TXNODE_GATE;
}

void txn_plan_gate(struct client *c)
{
    BUG_ON(!c->session.server);
    if (LIKELY(!txn_is_repeatable(&c->txn) || !loan_choice_pays(c)) || c->on_replica ||
        c->session.loan || c->session.tx != TX_OPEN)
        return;
    struct txnode_in in = input(c, 0);
    add_loan(c, &in, 0);
    c->batch->gates = decide_batch(c, &in) == TXNODE_GATE;
}

/* -- on the linked connection ------------------------------------------------------------------ */

/* A transaction that began on a replica stays READ ONLY there after a promotion. */
static bool is_on_replica(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return c->on_replica && c->session.server && !c->session.loan && t &&
           c->session.server->pool->node != t->writer &&
           c->group->conf.pool_mode == POOL_TRANSACTION;
}

/* Returns true if the batch takes a new snapshot. FETCH uses that of its cursor. */
static bool takes_snapshot(const struct client *c, const struct txnode_in *in)
{
    const struct batch *b = c->batch;
    if (!txn_knows_modes(&c->txn) || (in->failed && !(b->first & CLASS_TX_EXIT)))
        return false;
    if (txn_surely_lasts(c) && in->progress >= TXN_SNAPSHOT && !(b->first & ENDS))
        return false;
    return ((b->each | b->parsed_bits) & CLASS_READ) ||
           ((b->each & CLASS_UNKNOWN) && !slotset_empty(&b->footprint.reads));
}

/* A finished portal keeps its snapshot, which would block the replay that the batch waits for. */
static void close_portal(struct client *c)
{
    struct server *s = c->session.server;
    struct lendable l;
    if (batch_opened(c->batch) || !lendable_read(c->input.view, c->input.view_n, &l) ||
        !answer_expect(s, PL_CLOSE_HIDDEN, NULL, NULL))
        return;
    client_aim(c);
    struct writer w = gather_writer(&c->w->gather, 16);
    encode_close(&w, 'P', "");
    gather_wrote(&c->w->gather, &w);
    forward_flush(c);
}

/* The stored place is that of the last answered batch, so the connection tells the present one. */
static struct txnode_in linked_input(const struct client *c, unsigned before)
{
    struct txnode_in in = input(c, before);
    in.place = is_on_replica(c) ? TXN_REPLICA : TXN_PRIMARY;
    in.linked = true;
    return in;
}

/* Decides with regard to freshness, and completes *in. Begins or ends the batch's wait. */
static enum txnode decide_linked(struct client *c, struct txnode_in *in)
{
    const usec_t since = replica_wait_since(c);
    in->takes_snapshot = takes_snapshot(c, in);
    const enum txnode verdict = decide_batch(c, in);
    if (verdict == TXNODE_WAIT && !since)
        close_portal(c);
    if (verdict == TXNODE_WAIT)
        client_wait(c, WAIT_OWN_REPLICA, QUEUE_OWN_REPLICA);
    else if (verdict != TXNODE_REFUSE)
        wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (verdict == TXNODE_STAY && (in->each & ~(unsigned)(CLASS_READ | ENDS)))
        c->batch->facts |= BATCH_TIES;
    return verdict;
}

/* The transaction begins again with its next batch. touches: the session's before that batch was inspected. */
static void release_server(struct client *c, unsigned touches)
{
    const unsigned now = c->session.touches;
    txn_begin_again(c);
    session_unnote(&c->session, touches);
    client_release_server(c);
    session_note_touches(&c->session, now);
}

/* Keeps the batch, the first `end` bytes of the view, in case that the replica fails it. */
static void stay(struct client *c, const struct txnode_in *in, size_t end)
{
    struct batch *b = c->batch;
    if (in->place != TXN_REPLICA || in->confined)
        return;
    b->read =
        txn_can_restart(c) && !in->failed && !(b->each & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN));
    if (end > 0 && !(b->facts & BATCH_FLUSH))
        (void)client_retain(c, end);
}

/* PostgreSQL applies a reload between two statements of a transaction too. Returns STEP_AWAITS_REPLICA
 * while the replica is asked about that, and sets *diverged if the batch must not run there. */
static enum step_stop check_reloads(struct client *c, const struct txnode_in *in, bool *diverged)
{
    const usec_t now = worker_now(), since = replica_wait_since(c);
    if (in->place != TXN_REPLICA || in->failed || !((in->each | c->batch->parsed_bits) & QUERIES))
        return STEP_GOES_ON;
    const enum defaults_verdict verdict = equal_settings_judge_further(c, since ? since : now);
    if (verdict == DEFAULTS_OUTDATED && own_replica_wait(c, now) == TXNODE_MAY_WAIT) {
        client_wait(c, WAIT_OWN_REPLICA, QUEUE_OWN_REPLICA);
        return STEP_AWAITS_REPLICA;
    }
    *diverged = verdict != DEFAULTS_EQUAL;
    return STEP_GOES_ON;
}

static enum step_stop check_replica(struct client *c)
{
    struct scanned scanned;
    const unsigned touches = c->session.touches;
    const bool cancelled = replica_wait_since(c) && c->batch->cancel_sent;
    const bool timed_out = c->batch->timed_out;
    client_batch_reset(c, false);
    const enum step_stop stop = client_scan(c, &scanned);
    c->batch->timed_out = timed_out;
    if (stop || cancelled)
        return stop ? stop : fail_cancelled(c);
    struct txnode_in in = linked_input(c, 0);
    bool diverged = false;
    if (check_reloads(c, &in, &diverged) || diverged) {
        session_unnote(&c->session, touches);
        return diverged ? fail_batch(c, &replica_reloaded) : STEP_AWAITS_REPLICA;
    }
    const enum txnode verdict = decide_linked(c, &in);
    if (verdict == TXNODE_STAY) {
        stay(c, &in, scanned.end);
        return STEP_GOES_ON;
    }
    if (verdict == TXNODE_PRIMARY || verdict == TXNODE_RESTART) {
        release_server(c, touches);
        return STEP_RESTART;
    }
    session_unnote(&c->session, touches);
    return verdict == TXNODE_WAIT ? STEP_AWAITS_REPLICA : refuse_batch(c, &in);
}

static enum step_stop park(struct client *c)
{
    txn_park(c);
    return STEP_RESTART;
}

/* Only a parked transaction can wait until the primary shows what it has seen on replicas. */
static enum step_stop check_primary(struct client *c)
{
    struct lendable l;
    struct scanned scanned;
    const enum txn_lending lending = txn_lending(c);
    if (lending == LENDS_NOTHING || c->txn.request != REQUEST_NEW)
        return STEP_GOES_ON;
    const bool is_whole = lendable_read(c->input.view, c->input.view_n, &l);
    if (lending == LENDS_FRESH)
        return is_whole || !freshness_shown(&c->session.floor) ? park(c) : STEP_GOES_ON;
    if (!is_whole)
        return STEP_GOES_ON;
    client_batch_reset(c, false);
    const enum step_stop stop = client_scan(c, &scanned);
    if (!stop)
        txn_plan_gate(c);
    return c->batch->gates && l.closes_portal ? park(c) : stop;
}

/* A Parse of a read may be lent, and a parked backend is not judged. */
bool txn_may_move(const struct client *c)
{
    const struct batch *b = c->batch;
    return txn_is_repeatable(&c->txn) && c->txn.progress < TXN_QUERIED && !c->session.loan &&
           !(b->others & ~(unsigned)CLASS_TX_BEGIN) && !(b->parsed_bits & CLASS_READ) &&
           !(b->facts & BATCH_FLUSH) && !c->session.marks.batch.asks && !client_replay_runs(c) &&
           c->group->conf.pool_mode == POOL_TRANSACTION && !txn_starts_after_try(&c->txn);
}

/* The client gets the answers of a try. A later move would change the now() and the snapshot of a
 * query, even of set_config(). A Parse takes a snapshot too. */
bool txn_may_try(const struct client *c)
{
    const struct batch *b = c->batch;
    return !c->session.marks.had_block && !b->local_selects &&
           !(txn_lasts(&c->txn) && (b->parsed_bits & QUERIES)) && txn_may_move(c);
}

/* A transaction that leaves the backend which it has tried begins again. If it lends all reads, it
 * first takes a backend that fits, or else it would have no now(). */
static COLD enum step_stop check_try(struct client *c)
{
    struct lendable l;
    struct scanned scanned;
    const unsigned touches = c->session.touches;
    client_batch_reset(c, false);
    const enum step_stop stop = client_scan(c, &scanned);
    if (stop)
        return stop;
    const struct batch *b = c->batch;
    const bool only_ends = b->n_statements == 1 && !(b->each & ~(unsigned)ENDS) &&
                           !(b->facts & (BATCH_CHAINS | BATCH_FLUSH)) &&
                           !(c->session.facts & FACT_ALL_SETTINGS);
    if (txn_may_try(c) || only_ends || !txn_is_repeatable(&c->txn) || marks_end_try(&c->session))
        return STEP_GOES_ON;
    release_server(c, touches);
    if (txn_starts_at_once(c) && lendable_read(c->input.view, c->input.view_n, &l))
        txn_start(c, START_AFTER_TRY, slice_of(""));
    return STEP_RESTART;
}

enum step_stop txn_check_linked(struct client *c)
{
    BUG_ON(!c->session.server || c->session.tx == TX_IDLE);
    if (c->session.deferred)
        return STEP_GOES_ON;
    enum step_stop stop = UNLIKELY(c->session.marks.tries) ? check_try(c) : STEP_GOES_ON;
    if (!stop && txn_is_at(&c->txn, TXN_PRIMARY))
        stop = check_primary(c);
    if (LIKELY(!c->on_replica && !txn_lost_time(&c->txn)) || stop)
        return stop;
    return is_on_replica(c) || replica_wait_since(c) || txn_lost_time(&c->txn) ? check_replica(c)
                                                                               : STEP_GOES_ON;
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

/* The error must follow the answers to the messages before it. in is NULL after a cancel request. */
static enum txn_amid refuse_amid(struct client *c, const struct txnode_in *in)
{
    if (txn_knows_modes(&c->txn) && !pipeline_empty(&c->session.server->pl)) {
        client_aim(c);
        forward_flush(c);
        manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_AWAITED);
        client_wait(c, WAIT_OWN_REPLICA, QUEUE_OWN_REPLICA);
        return AMID_WAITS;
    }
    txn_set_status(c, TX_OPEN, c->batch->started);
    (void)(in ? refuse_batch(c, in) : fail_cancelled(c));
    return AMID_REFUSED;
}

enum txn_amid txn_check_amid(struct client *c, unsigned before)
{
    BUG_ON(!c->session.server || !batch_opened(c->batch));
    if (c->session.server->pl.skipping || (c->session.tx == TX_IDLE && !(before & CLASS_TX))) {
        wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
        return AMID_STAYS;
    }
    if (before & ENDS)
        return may_leave(c) && leaves_behind_end(c) ? AMID_LEAVES : AMID_STAYS;
    if (c->session.tx == TX_IDLE && !(before & CLASS_TX_BEGIN))
        return AMID_STAYS;
    struct txnode_in in = linked_input(c, before);
    if (!follows_flush(c) || (c->batch->each & ENDS))
        return decide_batch(c, &in) == TXNODE_PRIMARY ? AMID_LEAVES : AMID_STAYS;
    if (replica_wait_since(c) && c->batch->cancel_sent)
        return refuse_amid(c, NULL);
    const enum txnode verdict = decide_linked(c, &in);
    if (verdict == TXNODE_REFUSE)
        return refuse_amid(c, &in);
    return verdict == TXNODE_STAY ? AMID_STAYS : verdict == TXNODE_WAIT ? AMID_WAITS : AMID_LEAVES;
}

bool txn_must_run_again(struct client *c)
{
    if (c->session.tx != TX_OPEN || !may_leave(c) || c->batch->error == BATCH_MOVES)
        return false;
    note_cannot_move(c);
    return true;
}

usec_t txn_reads_since(const struct lease *l, const struct server *s)
{
    const struct client *c = client_of(l);
    const bool is_unused = s->parked ? c->session.loan != LOAN_NONE
                                     : txn_is_at(&c->txn, TXN_PRIMARY) && c->phase == PHASE_IDLE;
    return is_unused && !client_woken(c) && txn_can_restart(c) ? c->tx.since : USEC_NEVER;
}

void txn_yield_primary(struct lease *l)
{
    struct client *c = client_of(l);
    const bool is_idle = !c->session.parked;
    BUG_ON(!txn_can_restart(c));
    if (is_idle)
        txn_park(c);
    txn_begin_again(c);
    if (is_idle)
        client_request_rest(c);
}
