/* The request loop: a client's messages are cut, inspected, routed and forwarded, one step each (step.h). */
#include "requests.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/session/lendable.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/named_settings.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/console_ops.h"
#include "proxy/context/worker.h"
#include "proxy/client/recovery/await_setup.h"
#include "batch_begin.h"
#include "copy_in.h"
#include "proxy/client/recovery/unconfirmed.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/recovery/commit_in_doubt.h"
#include "proxy/client/transaction/check_choice.h"
#include "proxy/client/transaction/commit_xid.h"
#include "proxy/client/route/deferred_begin.h"
#include "proxy/client/own/failed_transaction.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/own/hangup.h"
#include "primary_begin.h"
#include "proxy/client/route/inspect.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/notifications.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/route/set_statements.h"
#include "proxy/client/state/rules.h"
#include "send_message.h"
#include "proxy/client/state/server_lease.h"
#include "shared_reads.h"
#include "signal_calls.h"
#include "tanist_settings.h"
#include "proxy/client/state/statement_costs.h"
#include "proxy/client/state/track_writes.h"
#include "proxy/client/route/transaction_node.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/lent_portals.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/own/weak_commits.h"

/* -- leaving a replica in the middle of a batch ------------------------------------------------------------------------ */

/* A write, or transaction control, after reads of the same batch, which a replica has answered already because of a Flush (and which did `before`).
 * They stay what they are; the rest goes to the primary. Portals that were bound on the replica do not come along. */
static bool must_leave(struct client *c, uint8_t type, unsigned before)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (!c->batch->read || c->entry.route_mode == ROUTE_REPLICA || !t ||
        c->session.server->pool->node == t->writer || c->session.server->pl.skipping)
        return false;
    if ((type == MSG_F_BIND || type == MSG_F_QUERY) && check_choice_needs_primary(c))
        return true;
    if (client_batch_reads(c))
        return type == MSG_F_BIND && (c->batch->facts & BATCH_FLUSH) &&
               !(before & BEGIN_BEFORE_PORTALS) && client_route_mode(c) != ROUTE_REPLICA &&
               client_route_fit(c, worker_now()) != FIT_SERVES;
    /* An isolation that comes too late is refused by a replica as well. */
    return (c->batch->bits & CLASS_TX) != CLASS_TX_BEGIN ||
           c->batch->tx.isolation == ISOLATION_UNSPECIFIED;
}

/* Returns where the message that was just inspected goes, as txn_check_amid does. */
static enum txn_amid check_amid(struct client *c, uint8_t type, unsigned before)
{
    if (LIKELY(!c->on_replica && !txn_lost_time(&c->txn)) || !batch_opened(c->batch) ||
        c->session.loan)
        return AMID_STAYS;
    if (c->session.tx != TX_IDLE || (before & CLASS_TX))
        return txn_check_amid(c, before);
    return must_leave(c, type, before) ? AMID_LEAVES : AMID_STAYS;
}

/* The replica has answered the Sync of `leave`. */
static void on_left(struct server *s, const struct err *refused)
{
    struct client *c = client_of(s->lease);
    (void)refused;
    const bool errored = c->batch->error != BATCH_FINE;
    cost_count_reads(c, worker_now());
    session_batch_cut(&c->session);
    input_inspect_anew(&c->input);
    c->requests.continues_pipeline &= c->batch->completed > 0;
    if (c->session.tx != TX_IDLE)
        client_route_settle(c, c->session.server, worker_now());
    if (UNLIKELY(c->own.undo != NULL))
        setting_undo_settle(c, c->session.tx);
    txn_settle_part(c);
    client_batch_reset(c, false);
    if (c->session.tx != TX_FAILED)
        client_release_server(c);
    if (c->state == CLIENT_CLOSED)
        return;
    if (errored)
        client_skip_to_sync(c);
    client_wake(c);
}

static struct step leave(struct client *c, unsigned before)
{
    static const struct internal sync = {.form = INTERNAL_SYNC, .answer.then = on_left};
    c->requests.continues_pipeline = c->session.tx == TX_IDLE && !(before & CLASS_TX);
    if (!internal_send(c->session.server, &sync, ""))
        return forward_no_room(c);
    phase_move(c, PHASE_LEAVING);
    return step_stops(STEP_AWAITS_SERVER);
}

/* -- a message for the linked server connection ------------------------------------------------------------------------ */

static bool owes_too_much(struct client *c)
{
    struct server *s = c->session.server;
    if (s->pl.n < PL_HIGH)
        return false;
    gather_flush(&c->w->gather);
    client_send_synthesized(c, s); /* these would wait for the answer to the next request */
    if (s->pl.n < PL_HIGH)
        return false;
    /* The oldest answer may be a short one that the server keeps in its buffer. */
    forward_flush(c);
    return true;
}

static bool needs_whole(const struct frame *f)
{
    if (f->type == MSG_F_QUERY)
        return f->total <= CLIENT_INSPECT_MAX;
    return f->type == MSG_F_PARSE || f->type == MSG_F_DESCRIBE || f->type == MSG_F_CLOSE ||
           f->type == MSG_F_EXECUTE || f->type == MSG_F_SYNC || f->type == MSG_F_FLUSH ||
           f->type == MSG_F_COPY_DONE || f->type == MSG_F_COPY_FAIL;
}

/* Returns what keeps f from being looked at now. */
static enum step_stop hold_back(struct client *c, const struct frame *f)
{
    const struct server *s = c->session.server;
    if (stream_kept(&s->st) > STREAM_HIGH || owes_too_much(c))
        return STEP_AWAITS_SERVER;
    if (UNLIKELY(c->batch->retained_for_setup) && c->batch->used >= client_request(c)->retained.n)
        return STEP_AWAITS_SERVER;
    /* A cancel request that is under way was meant for the batch before, and must not hit this one. */
    if (s->cancels > 0 && c->phase != PHASE_SENT)
        return STEP_AWAITS_SERVER;
    if (f->total <= c->input.view_n || !needs_whole(f))
        return STEP_GOES_ON;
    if (f->total <= CLIENT_PARSE_MAX)
        return STEP_NEEDS_INPUT;
    client_fatal(c, ERRRESP_OUT_OF_MEMORY, "the text of a prepared statement is too long",
                 "It may have 64 MB.");
    return STEP_CLOSED;
}

/* What a session has by SQL, and a batch may use or end anywhere: its server must have it before the first message. */
static bool has_by_sql(const struct session *s)
{
    return s->subs.count > 0 || s->made.all != NULL;
}

/* Begins a further batch on the connection that the client has kept. f is its first message. */
static enum step_stop begin_further(struct client *c, const struct frame *f)
{
    enum step_stop stop = c->session.tx != TX_IDLE ? txn_check_linked(c) : STEP_GOES_ON;
    if (!stop && UNLIKELY(has_by_sql(&c->session)) && c->input.inspected == 0 &&
        f->type != MSG_F_QUERY && f->type != MSG_F_FUNCTION_CALL) {
        struct scanned scanned;
        client_batch_reset(c, false);
        stop = client_scan(c, &scanned);
    }
    if (stop)
        return stop;
    client_route_stays(c);
    return client_batch_goes_on(c);
}

/* Adds f to the batch's account, unless that has it already. */
static enum step_stop inspect(struct client *c, const struct frame *f)
{
    if (input_use_inspected(&c->input, f->total))
        return STEP_GOES_ON;
    if (UNLIKELY(client_server_skips(c, f->type)))
        return STEP_GOES_ON;
    if (f->total > c->input.view_n && f->type != MSG_F_BIND) {
        client_inspect_nothing(c, f->type);
        return STEP_GOES_ON;
    }
    const size_t have = (f->total < c->input.view_n ? f->total : c->input.view_n) - FRAME_HEADER;
    const int rc = client_inspect(c, f, c->input.view + FRAME_HEADER, have);
    if (rc >= 0)
        return STEP_GOES_ON;
    if (rc == ERR_AGAIN)
        return STEP_NEEDS_INPUT;
    client_breaks_protocol(c, "invalid message format");
    return STEP_CLOSED;
}

/* Sends what goes ahead of the first message of a batch. */
static enum step_stop open_batch(struct client *c)
{
    const enum await_setup setup = await_setup(c);
    if (UNLIKELY(setup == SETUP_AWAITED))
        return STEP_AWAITS_SERVER;
    if (setup == SETUP_NO_MEMORY || !client_xid_precede(c))
        return forward_no_room(c).stop;
    c->batch->sent = BATCH_OPEN;
    phase_move(c, PHASE_SENT);
    return STEP_GOES_ON;
}

/* Only a bug leads here: the server connection is not in the client's transaction. The statement
 * must fail, or it would be committed by itself and survive a ROLLBACK. */
static COLD struct step fail_outside_block(struct client *c)
{
    log_error("client.inconsistent", "the server connection of client %s is not in its transaction",
              c->id.peer);
    gather_flush(&c->w->gather);
    c->session.server->close_after = true;
    c->group->stats.lost++;
    client_refuse(c, (int)client_lost_transaction.code, client_lost_transaction.message,
                  client_lost_transaction.hint);
    return step_stops(STEP_RESTART);
}

/* A message that is stopped here comes again, and must not be inspected twice. */
static struct step send_inspected(struct client *c, const struct frame *f, enum step_stop stop)
{
    const struct step result = stop ? step_stops(stop) : client_send_message(c, f);
    if (result.stop)
        input_add_inspected(&c->input, f->total);
    return result;
}

static struct step step_linked(struct client *c, const struct frame *f)
{
    const struct server *s = c->session.server;
    if (UNLIKELY(client_copies_in(c)))
        return copy_in_step(c, f);
    /* One batch at a time: the next waits for ReadyForQuery. Data of a COPY that has not begun is dropped. */
    if (c->batch->sent == BATCH_WHOLE && !(msg_is_copy(f->type) && s->copy != COPY_NOT)) {
        if (!msg_is_copy(f->type) || s->pl.turns > 0)
            return step_stops(STEP_AWAITS_SERVER);
        return copy_in_drop(c, f);
    }
    enum step_stop stop = hold_back(c, f);
    if (!stop && c->phase == PHASE_READ && c->batch->started == 0)
        stop = begin_further(c, f);
    const unsigned before =
        c->batch->each |
        ((c->batch->facts & (BATCH_PORTALS | BATCH_FETCHES)) ? BEGIN_BEFORE_PORTALS : 0U);
    const unsigned touched = c->session.touches;
    if (!stop)
        stop = inspect(c, f);
    if (stop)
        return step_stops(stop);

    if (UNLIKELY(c->w->weak) && client_weak_refuses(c))
        return step_stops(STEP_RESTART);
    const enum txn_amid verdict = check_amid(c, f->type, before);
    if (UNLIKELY(verdict == AMID_REFUSED))
        return step_stops(STEP_RESTART);
    if (UNLIKELY(verdict == AMID_WAITS))
        return send_inspected(c, f, STEP_AWAITS_REPLICA);
    if (UNLIKELY(verdict == AMID_LEAVES)) {
        /* The message is inspected again on the primary, if it is not skipped. */
        session_unnote(&c->session, touched);
        return leave(c, before);
    }
    if (UNLIKELY(c->batch->ruled) && !client_rules_admit_message(c))
        return send_inspected(c, f, STEP_AWAITS_RULE);
    if (UNLIKELY(c->tx.lock_request != NULL) && !replica_locks_admit(c)) {
        /* A message stops the backend's idle_in_transaction_session_timeout. */
        if (c->session.tx != TX_IDLE)
            forward_flush(c);
        return send_inspected(c, f, STEP_AWAITS_READER_LOCKS);
    }
    stop = signal_calls_hold(c, f);
    if (stop)
        return send_inspected(c, f, stop);
    if (c->phase != PHASE_SENT && UNLIKELY(txn_misses_block(c)))
        return fail_outside_block(c);
    if (!c->on_replica)
        track_writes_send(c);
    client_aim(c);
    return send_inspected(c, f, c->phase == PHASE_SENT ? STEP_GOES_ON : open_batch(c));
}

/* -- any message ------------------------------------------------------------------------------------------------------- */

/* A Close cannot fail, and no connection that the batch gets would have the portal. */
static bool closes_portal(struct client *c, const struct frame *f)
{
    struct msg_target t;
    if (LIKELY(f->type != MSG_F_CLOSE) || c->tx.replay ||
        decode_target(c->input.view + FRAME_HEADER, f->body_len, &t) < 0 || t.kind != 'P' ||
        t.name.n > LENDABLE_PORTAL_MAX)
        return false;
    lent_portals_close(c, t.name);
    client_say_empty(c, MSG_B_CLOSE_COMPLETE);
    return true;
}

static struct step step_unlinked(struct client *c, const struct frame *f)
{
    if (UNLIKELY(txn_has(&c->txn, TXN_BACKEND_LOST))) {
        c->group->stats.lost++;
        client_lose_transaction(c, TX_LOST);
        txn_undo_session(c);
        return step_stops(STEP_RESTART);
    }
    const bool whole = f->total <= c->input.view_n;
    if (whole && (f->type == MSG_F_SYNC || f->type == MSG_F_FLUSH || closes_portal(c, f))) {
        if (f->type == MSG_F_SYNC)
            client_send_ready(c);
        return step_used(f->total);
    }
    struct scanned scanned;
    enum step_stop stop = client_batch_scan(c, &scanned);
    if (stop)
        return step_stops(stop);
    const size_t answered = LIKELY(!c->batch->n_sets)     ? client_begin_answers(c, scanned.end)
                            : sets_answer(c, scanned.end) ? scanned.end
                                                          : 0;
    if (answered > 0)
        return step_used(answered);
    stop = client_batch_link(c, scanned);
    return stop ? step_stops(stop) : step_linked(c, f);
}

/* The rest of a message whose head was dealt with. It is dropped if its server was lost. */
static struct step step_rest(struct client *c)
{
    const size_t n =
        c->input.forward_left < c->input.view_n ? c->input.forward_left : c->input.view_n;
    if (c->input.rest == INPUT_REST_COPY_DATA) {
        copy_in_send_piece(c, (uint32_t)n);
    } else if (c->session.server && c->input.rest == INPUT_REST_FORWARDED) {
        client_aim(c);
        gather_ref(&c->w->gather, c->input.view, n);
        named_settings_feed(&c->session, (struct slice){(const char *)c->input.view, n});
    }
    input_use_rest(&c->input, (uint32_t)n);
    return step_used(n);
}

static enum step_stop on_terminate(struct client *c)
{
    if (c->batch->sent == BATCH_WHOLE && !client_copies_in(c))
        return STEP_AWAITS_SERVER;
    hangup_on_terminate(c);
    return c->state == CLIENT_CLOSED ? STEP_CLOSED : STEP_AWAITS_CLIENT;
}

/* DEALLOCATE of a name that lives in the session needs no server. */
static bool deallocates(struct client *c, const struct frame *f)
{
    struct slice sql;
    if (f->type != MSG_F_QUERY || f->total > c->input.view_n || c->tx.replay ||
        decode_string(c->input.view + FRAME_HEADER, f->body_len, &sql) < 0 ||
        !session_deallocates(&c->session, sql))
        return false;
    client_say_done(c, "DEALLOCATE");
    client_send_ready(c);
    return true;
}

/* Returns true if nothing of the next batch was inspected for the server connection, or sent. */
static bool at_boundary(const struct client *c)
{
    const struct server *s = c->session.server;
    return c->phase == PHASE_READ && (!s || (c->batch->started == 0 && s->copy == COPY_NOT));
}

/* Returns what keeps the client from its next message, whatever that is. */
static enum step_stop may_step(struct client *c)
{
    const struct server *s = c->session.server;
    if (UNLIKELY(c->state == CLIENT_CLOSED))
        return STEP_CLOSED;
    if (phase_queued(c->phase))
        return STEP_QUEUED;
    if (phase_waits(c->phase))
        return c->input.view_n > 0 ? STEP_AWAITS_SERVER : STEP_NEEDS_INPUT;
    if (UNLIKELY(txn_is_at(&c->txn, TXN_STARTING)))
        return primary_begin_step(c);
    if (UNLIKELY(stream_kept(&c->st) > STREAM_HIGH))
        return STEP_AWAITS_CLIENT;
    if (c->input.view_n > 0)
        return STEP_GOES_ON;
    return s && stream_kept(&s->st) > STREAM_HIGH ? STEP_AWAITS_SERVER : STEP_NEEDS_INPUT;
}

static struct step step(struct client *c)
{
    struct frame f = {0};
    struct step answered;
    enum step_stop stop = may_step(c);
    if (stop)
        return step_stops(stop);
    if (c->input.forward_left > 0)
        return step_rest(c);
    const enum frame_result r = frame_next(c->input.view, c->input.view_n, FRAME_FRONTEND, &f);
    if (r == FRAME_BAD)
        client_breaks_protocol(c, frame_bad_reason(c->input.view, c->input.view_n, FRAME_FRONTEND));
    if (r != FRAME_OK)
        return step_stops(r == FRAME_BAD ? STEP_CLOSED : STEP_NEEDS_INPUT);
    if (f.type == MSG_F_TERMINATE)
        return step_stops(on_terminate(c));
    /* A client sends data until it has read the error of its COPY. That begins no batch. */
    if (UNLIKELY(msg_is_copy(f.type)) && (!c->session.server || at_boundary(c)))
        return copy_in_drop(c, &f);
    if (c->phase == PHASE_LOST || c->answers.skip != SKIP_NOTHING)
        return client_lost_request(c, &f);
    if (at_boundary(c) && client_settings(c, &f, &answered))
        return answered;
    if (UNLIKELY(c->session.named.all || c->session.made.all) && at_boundary(c) &&
        deallocates(c, &f))
        return step_used(f.total);
    if (!c->session.server)
        return step_unlinked(c, &f);
    stop = c->phase == PHASE_LINKED ? client_batch_resume(c) : STEP_GOES_ON;
    return stop ? step_stops(stop) : step_linked(c, &f);
}

/* -- the loop ---------------------------------------------------------------------------------------------------------- */

/* Once a message in the middle of a batch was forwarded, step has nothing new to say of the others that were inspected with it. */
static bool follows_on(struct client *c, struct frame *f)
{
    if (c->phase != PHASE_SENT || c->batch->sent != BATCH_OPEN ||
        c->session.server->pl.n >= PL_HIGH ||
        frame_next(c->input.view, c->input.view_n, FRAME_FRONTEND, f) != FRAME_OK ||
        f->total > c->input.inspected || f->total > c->input.view_n || signal_calls_hold(c, f))
        return false;
    (void)input_use_inspected(&c->input, f->total);
    client_aim(c);
    return true;
}

/* Takes steps until one uses no bytes, and returns why. */
static enum step_stop step_all(struct client *c)
{
    struct frame f = {0};
    for (bool amid = false;;) {
        const size_t inspected = c->batch->sent == BATCH_OPEN ? c->input.inspected : 0;
        const struct step s =
            amid && follows_on(c, &f) ? send_inspected(c, &f, STEP_GOES_ON) : step(c);
        if (s.stop)
            return s.stop;
        BUG_ON(s.used == 0 || s.used > c->input.view_n);
        if (UNLIKELY(c->tx.replay != NULL))
            client_replay_used(c, c->input.view, s.used);
        input_advance(&c->input, s.used);
        c->batch->used += s.used;
        c->requests.continues_pipeline = false;
        amid = c->input.inspected + s.used == inspected;
    }
}

/* Returns true if the client has sent more than is ever needed at once. Only a Parse is read as a whole, however long. */
static bool is_overfull(const struct inbuf *in)
{
    return in->n > 2 * (size_t)CLIENT_INSPECT_MAX &&
           !(in->p[0] == MSG_F_PARSE && be32(in->p + 1) >= in->n);
}

/* Works on n bytes at p, which are client.in or the worker's buffer, and keeps the rest in client.in. */
static void run(struct client *c, const uint8_t *p, size_t n)
{
    BUG_ON(c->input.view != NULL);
    if (!client_request_take(c) || (UNLIKELY(c->w->rules.generation) && !client_rules_refresh(c))) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    if (c->phase == PHASE_IDLE)
        phase_move(c, PHASE_READ);
    input_view(&c->input, p, n);
    enum step_stop stop;
    /* A step may wake its own client: a pool can refuse it within pool_checkout. */
    do {
        loop_unschedule(&c->w->loop, &c->links.task);
        stop = step_all(c);
    } while (stop == STEP_RESTART || client_woken(c));
    if (c->shared)
        shared_reads_send(c);
    if (c->session.server)
        gather_flush(&c->w->gather);
    if (c->state == CLIENT_CLOSED)
        return;

    const bool kept = inbuf_keep(&c->in, c->input.view, c->input.view_n);
    input_view(&c->input, NULL, 0);
    if (!kept) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    if (step_blocks(stop) || is_overfull(&c->in))
        stream_pause(&c->st);
    else
        stream_resume(&c->st);
    if (UNLIKELY(c->session.parked != NULL) && !c->session.server && c->in.n == 0 &&
        c->phase == PHASE_READ) {
        client_route_unpark(c);
        client_batch_reset(c, false);
        input_inspect_anew(&c->input);
    }
    if (UNLIKELY(c->rules != NULL))
        client_rules_settle(c);
    if (c->batch->confirmation == BATCH_UNCONFIRMED && c->session.server)
        unconfirmed_await(c);
    client_request_rest(c);
    client_check(c);
    if (UNLIKELY(c->answers.notes.n > 0 || c->answers.listen_loss))
        client_deliver_notes(c);
}

void client_process(struct client *c)
{
    if (c->state == CLIENT_CONSOLE)
        c->w->proxy->console_ops->process(c);
    if (c->state == CLIENT_READY && UNLIKELY(c->phase == PHASE_DOUBT))
        client_doubt_step(c);
    if (c->state == CLIENT_READY)
        run(c, c->in.p, c->in.n);
}

void client_on_readable(struct stream *st)
{
    struct client *c = CONTAINER_OF(st, struct client, st);
    struct worker *w = c->w;
    struct err e;
    uint8_t *at = w->buf;
    size_t cap = WORKER_BUF;
    if (c->in.n > 0) {
        at = inbuf_room(&c->in, WORKER_BUF);
        if (!at) {
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
            return;
        }
    }
    const long got = stream_recv(st, at, cap, &e);
    if (got == ERR_AGAIN)
        return;
    if (got <= 0) {
        hangup_notice(c, got == 0 ? "client closed the connection" : e.text);
        return;
    }
    if (c->group)
        c->group->stats.received += (uint64_t)got;
    if (c->in.n > 0) {
        inbuf_wrote(&c->in, (size_t)got);
        client_process(c);
        return;
    }
    if (UNLIKELY(c->state == CLIENT_CONSOLE || c->phase == PHASE_DOUBT)) {
        if (inbuf_keep(&c->in, at, (size_t)got))
            client_process(c);
        else
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    run(c, at, (size_t)got);
}
