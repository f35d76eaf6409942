/* From servers to clients. A chunk is scanned header by header; what the client may see is collected by reference and sent
 * with one call at the end. Bodies of rows are never buffered: what has arrived goes on, the rest is counted. */
#include "server_answers.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/frame.h"
#include "batch_end.h"
#include "proxy/client/route/changed_code.h"
#include "proxy/client/state/client.h"
#include "proxy/client/recovery/commit_in_doubt.h"
#include "proxy/client/transaction/commit_xid.h"
#include "proxy/client/transaction/lent_reads.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/transaction/table_checks.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/definitions.h"
#include "proxy/client/own/notifications.h"
#include "proxy/client/recovery/retry.h"
#include "proxy/client/recovery/unconfirmed.h"
#include "proxy/client/route/position_ahead.h"
#include "server_answers_private.h"
#include "proxy/client/state/statement_costs.h"
#include "proxy/client/state/track_writes.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/session/listen/channels.h"
#include "proxy/session/named_settings.h"

enum { TAG_MAX = 256, NOTICE_WHOLE_MAX = 4096 };

static bool may_hold(const struct client *c)
{
    return batch_xid_asked(c->batch, c->session.tx) || c->batch->commit == BATCH_UNSYNCED ||
           (c->batch->checks.sent &&
            (c->batch->sent == BATCH_WHOLE || c->batch->checks.flushes > 0));
}

/* Does it say anything of the commit? Not if that comes later, nor if nobody waited for it. */
static bool holds(struct chunk *k, const uint8_t *msg, size_t n)
{
    struct client *c = k->c;
    const bool asked = batch_xid_asked(c->batch, c->session.tx);
    if (LIKELY(!may_hold(c)) || n > sizeof(c->batch->held) || reply_moves(k) ||
        (asked && c->batch->completed != c->batch->asked))
        return false;
    reply_release(k);
    memcpy(c->batch->held, msg, n);
    c->batch->held_n = (uint8_t)n;
    return true;
}

/* A synthesized CloseComplete goes behind a CommandComplete that is held back. */
static void synthesize_close(struct chunk *k)
{
    struct client *c = k->c;
    uint8_t out[8];
    struct writer w = writer_of(out, sizeof(out));
    encode_empty(&w, MSG_B_CLOSE_COMPLETE);
    if (UNLIKELY(c->batch->held_n > 0) && c->batch->held_n + w.n <= sizeof(c->batch->held)) {
        memcpy(c->batch->held + c->batch->held_n, out, w.n);
        c->batch->held_n += (uint8_t)w.n;
        return;
    }
    reply_release(k);
    w = gather_writer(k->g, sizeof(out));
    encode_empty(&w, MSG_B_CLOSE_COMPLETE);
    gather_wrote(k->g, &w);
}

/* A wait for replicas that was cut off: the commit is done here, and perhaps nowhere else. Its text is translated, the routine
 * is not. Source: SyncRepWaitForLSN in syncrep.c. */
static bool is_unsynced(struct chunk *k, const uint8_t *body, size_t n)
{
    struct msg_error m;
    if (decode_error(body, n, &m) < 0 || !slice_eq(m.routine, "SyncRepWaitForLSN"))
        return false;
    if (answer_next(k->s)->unsynced)
        answer_next(k->s)->unsynced(k->s);
    else
        k->c->batch->commit = BATCH_UNSYNCED;
    return true;
}

void reply_synthesize_due(struct chunk *k)
{
    struct pl_entry e;
    while (pipeline_take_fake(&k->s->pl, &e)) {
        if (!reply_moves(k) && !client_replay_runs(k->c))
            synthesize_close(k);
        answer_end(k->s, &e);
    }
}

/* The client has the settings that the transaction's own backend reports, if there is one. */
static void on_lent_ready(struct chunk *k)
{
    struct client *c = k->c;
    k->status = lent_reads_status(c, k->s->tx);
    k->ready = true;
    if (reply_moves(k))
        return;
    reply_release(k);
    struct writer w = gather_writer(k->g, REPORTS_ROOM + FRAME_HEADER + 1);
    if (UNLIKELY(k->status == TX_FAILED) && txn_is_undone(c, TX_FAILED))
        client_write_undone(c, &w);
    else if (UNLIKELY(c->batch->n_local > 0) && c->session.reported != k->s->reports)
        client_write_reports(c, &w);
    encode_ready(&w, k->status);
    if (LIKELY(!c->tx.replay) || !client_replay_hears(c, w.p, w.n))
        gather_wrote(k->g, &w);
}

static void on_ready(struct chunk *k, const struct frame *f, const uint8_t *msg)
{
    struct server *s = k->s;
    struct pl_entry done;
    reply_synthesize(k);
    const enum pl_verdict v = answer_take_ready(s, msg + FRAME_HEADER, f->body_len, &done);
    if (v == PL_BROKEN) {
        reply_out_of_step(k, 'Z');
        return;
    }
    const bool is_followed = answer_next(s)->ends_batch || k->c->batch->checks.is_followed;
    const bool is_last = v == PL_SWALLOW ? done.ops && done.ops->ends_batch : !is_followed;
    if (!is_last) {
        /* The server may send nothing more before the next Flush. */
        reply_synthesize(k);
        if (done.ops && done.ops->then)
            k->awaited = done.ops;
        return;
    }
    if (k->c->session.loan) {
        on_lent_ready(k);
        return;
    }
    const uint8_t status = k->status = s->tx;
    track_writes_finish(k->c, status);
    if (UNLIKELY(k->c->batch->commit == BATCH_UNSYNCED) && !reply_moves(k)) {
        k->unsynced = true;
        return;
    }
    /* Once the client knows that its DDL has ended, no other worker may divert a read for it. */
    if (UNLIKELY(k->c->tx.lock_request != NULL) && status == TX_IDLE && !reply_moves(k))
        replica_locks_settle(k->c, true);
    reply_release(k);
    if (!reply_moves(k) && k->c->state == CLIENT_READY &&
        ((status == TX_IDLE && changed_code_ends(k->c)) ||
         session_must_query(&k->c->session, status))) {
        k->settles = true; /* The client gets ReadyForQuery afterwards. */
        return;
    }
    if (UNLIKELY(k->c->session.defines) && status == TX_IDLE && !reply_moves(k))
        client_publish_ddl(k->c);
    if (UNLIKELY(k->c->batch->error == BATCH_MUTED))
        k->c->batch->error = BATCH_FAILED;
    if (UNLIKELY(k->c->session.reported != s->reports) && !reply_moves(k)) {
        struct writer w = gather_writer(k->g, REPORTS_ROOM);
        client_write_reports(k->c, &w);
        if (w.n > 0)
            gather_wrote(k->g, &w);
    }
    reply_pass(k, msg, f->total);
    k->ready = true;
}

static void on_notification(struct chunk *k, const struct frame *f, const uint8_t *msg)
{
    struct msg_notification m;
    if (decode_notification(msg + FRAME_HEADER, f->body_len, &m) < 0 ||
        !client_receives(k->c, m.channel, &m.pid))
        return;
    reply_pass(k, msg, FRAME_HEADER);
    if (!reply_moves(k)) {
        struct writer w = gather_writer(k->g, 4);
        write_u32(&w, m.pid);
        gather_wrote(k->g, &w);
    }
    reply_pass(k, msg + FRAME_HEADER + 4, f->total - FRAME_HEADER - 4);
}

static void on_copy_in(struct chunk *k)
{
    k->s->copy = COPY_IN;
    if (UNLIKELY(k->c->tx.replay != NULL))
        client_replay_spoilt(k->c);
    if (k->s->pl.turns == 0) /* its Sync was ignored; another one follows the data */
        k->c->batch->sent = BATCH_OPEN;
}

/* Is this CommandComplete message the one of that command? */
static bool is_tag(const uint8_t *msg, size_t have, const char *tag)
{
    const size_t n = strlen(tag) + 1;
    return have == FRAME_HEADER + n && memcmp(msg + FRAME_HEADER, tag, n) == 0;
}

/* CommandComplete of a statement of the client. */
static void on_complete(struct chunk *k, const uint8_t *msg, size_t have)
{
    struct batch *b = k->c->batch;
    struct session *ss = &k->c->session;
    b->rows += cost_rows((const char *)msg + FRAME_HEADER, have - FRAME_HEADER);
    b->selects += cost_is_select((const char *)msg + FRAME_HEADER, have - FRAME_HEADER);
    b->completed++;
    /* The status in ReadyForQuery does not show that a transaction was followed by another. */
    if (k->c->tx.xid != 0 && (is_tag(msg, have, "COMMIT") || is_tag(msg, have, "ROLLBACK") ||
                              is_tag(msg, have, "PREPARE TRANSACTION")))
        client_xid_forget(k->c);
    if (UNLIKELY(ss->undo != UNDO_NOT))
        session_on_tag(ss, (const char *)msg + FRAME_HEADER, have - FRAME_HEADER);
    if (UNLIKELY(b->facts & FACT_DROPS_PREPARED) &&
        (is_tag(msg, have, "DISCARD ALL") || is_tag(msg, have, "DEALLOCATE ALL")))
        session_drop_names(ss);
    if (UNLIKELY(ss->resets != NULL) && is_tag(msg, have, "DISCARD ALL"))
        named_settings_on_discarded(ss);
    if (UNLIKELY(ss->sql->naming) && is_tag(msg, have, "DEALLOCATE"))
        session_on_deallocated(ss);
}

static void on_notice(struct chunk *k, const struct frame *f, const uint8_t *msg, size_t have)
{
    struct server *s = k->s;
    if (have == f->total && reply_crash_warning(k, msg + FRAME_HEADER, f->body_len))
        return;
    reply_synthesize(k);
    const bool drop = (have == f->total && have <= NOTICE_WHOLE_MAX &&
                       is_unsynced(k, msg + FRAME_HEADER, f->body_len)) ||
                      (pipeline_hidden(&s->pl) && !answer_next(s)->passes_notices);
    s->rest = drop ? REST_DROPPED : REST_PASSES;
    if (!drop)
        reply_pass(k, msg, have);
}

static void on_answer(struct chunk *k, const struct frame *f, const uint8_t *msg, size_t have)
{
    struct server *s = k->s;
    const uint16_t flushes = k->c->batch->checks.flushes;
    reply_synthesize(k);
    const enum pl_verdict v = answer_take(s, f, msg + FRAME_HEADER, have - FRAME_HEADER);
    if (v == PL_BROKEN) {
        reply_out_of_step(k, f->type);
        return;
    }
    if (UNLIKELY(k->c->batch->checks.points.n > 0) &&
        table_checks_take(k->c, f->type, msg + FRAME_HEADER, have == f->total ? f->body_len : 0)) {
        s->rest = REST_DROPPED;
        return;
    }
    if (v == PL_FORWARD && f->type == 'C') {
        on_complete(k, msg, have);
        if (holds(k, msg, have))
            s->rest = REST_DROPPED;
    } else if (v == PL_FORWARD) {
        k->c->batch->completed += f->type == 'I';
        reply_release(k);
    } else if (UNLIKELY(k->c->batch->checks.flushes < flushes)) {
        reply_release(k);
    }
    if (f->type == 'G' || f->type == 'W')
        on_copy_in(k);
    else if (f->type == 'C')
        s->copy = COPY_NOT;
    if (s->rest == REST_PASSES)
        reply_pass(k, msg, have);
    if (s->forward_left == 0)
        reply_synthesize(k);
}

/* Returns how many bytes of a message must have arrived before on_message gets it. */
static size_t bytes_needed(const struct chunk *k, const struct frame *f)
{
    const bool is_row = answer_is_row(k->s, f->type) || k->c->batch->checks.results_left > 0;
    switch (f->type) {
    case 'Z':
    case 'S':
    case 'A':
        return f->total;
    case 'E':
        return f->total <= REPLY_WHOLE_MAX ? f->total : REPLY_ERROR_HEAD;
    case 'C':
        return f->total <= TAG_MAX ? f->total : FRAME_HEADER;
    case 'N':
        return f->total <= NOTICE_WHOLE_MAX ? f->total : FRAME_HEADER;
    default:
        return f->total <= REPLY_WHOLE_MAX && is_row ? f->total : FRAME_HEADER;
    }
}

static void on_message(struct chunk *k, const struct frame *f, const uint8_t *msg, size_t have)
{
    switch (f->type) {
    case 'Z':
        on_ready(k, f, msg);
        return;
    case 'E':
        reply_error_on(k, f, msg, have);
        return;
    case 'S':
        reports_hear(k->s, msg + FRAME_HEADER, f->body_len);
        return;
    case 'A':
        on_notification(k, f, msg);
        return;
    case 'N':
        on_notice(k, f, msg, have);
        return;
    default:
        on_answer(k, f, msg, have);
    }
}

/* Whole messages that answer the client's own requests as expected go on as one piece. All else is left to scan. */
static void pass_plain(struct chunk *k)
{
    struct server *s = k->s;
    const struct client *c = k->c;
    const uint8_t *const from = k->p + k->at, *const end = k->p + k->n;
    const uint8_t *msg = from;
    struct pl_entry done;
    struct frame f = {0};
    if (UNLIKELY(c->batch->held_n > 0 || c->batch->checks.results_left > 0))
        return;
    for (; end - msg >= FRAME_HEADER; msg += f.total) {
        if (frame_next(msg, (size_t)(end - msg), FRAME_BACKEND, &f) != FRAME_OK ||
            f.total > (size_t)(end - msg) ||
            (f.type == 'C' && (may_hold(c) || s->copy != COPY_NOT)))
            break;
        const enum pl_plain what = pipeline_reply_plain(&s->pl, f.type, &done);
        if (what == PL_NOT_PLAIN)
            break;
        if (what == PL_ENDS)
            answer_end(s, &done);
        if (f.type == 'C')
            on_complete(k, msg, f.total);
    }
    if (msg == from)
        return;
    k->at += (size_t)(msg - from);
    reply_pass(k, from, (size_t)(msg - from));
    reply_synthesize(k);
}

static void scan_rest_of_message(struct chunk *k)
{
    struct server *s = k->s;
    const size_t left = k->n - k->at;
    const size_t n = s->forward_left < left ? s->forward_left : left;
    if (s->rest == REST_PASSES)
        reply_pass(k, k->p + k->at, n);
    answer_take_rest(s, k->p + k->at, n);
    k->at += n;
    if (s->forward_left == 0)
        reply_synthesize(k);
}

/* Returns true if the rest of the chunk answers other clients (shared_reads.h). */
static bool ends_share(const struct chunk *k)
{
    return k->ready && k->c->shared && k->c->shared->owed > 0;
}

/* Returns true if the next message belongs to an answer that is held as a whole (unconfirmed.h). */
static bool reaches_held(const struct chunk *k)
{
    return UNLIKELY(k->c->batch->held_whole) && batch_opened(k->c->batch) &&
           k->s->forward_left == 0 && !pipeline_hidden(&k->s->pl);
}

static void scan(struct chunk *k)
{
    struct server *s = k->s;
    while (!k->dead && k->at < k->n && !ends_share(k) && !reaches_held(k)) {
        if (s->forward_left > 0) {
            scan_rest_of_message(k);
            continue;
        }
        pass_plain(k);
        struct frame f = {0};
        const size_t left = k->n - k->at;
        const uint8_t *msg = k->p + k->at;
        const enum frame_result r = frame_next(msg, left, FRAME_BACKEND, &f);
        if (r == FRAME_MORE)
            return;
        if (r == FRAME_BAD) {
            reply_out_of_step(k, msg[0]);
            return;
        }
        const size_t have = f.total < left ? f.total : left;
        if (UNLIKELY(have < f.total) && have < bytes_needed(k, &f))
            return;
        on_message(k, &f, msg, have);
        if (k->dead)
            return;
        k->at += have;
        s->forward_left = f.total - (uint32_t)have;
    }
}

/* The transaction goes on behind the commit (AND CHAIN): nobody can wait for that one any more. */
static void unsynced(struct chunk *k)
{
    struct err e;
    if (k->s->tx == TX_IDLE) {
        client_doubt_unsynced(k->c);
        return;
    }
    err_set(&e, ERR_STATE, "a commit was not waited for");
    server_broken(k->s, &e, false);
}

static void after_scan(struct chunk *k)
{
    struct server *s = k->s;
    struct client *c = k->c;
    if (!inbuf_keep(&s->in, k->p + k->at, k->n - k->at)) {
        reply_out_of_step(k, '?');
        return;
    }
    if (!pipeline_empty(&s->pl))
        stream_expect_any(&s->st); /* the rest may be short */
    gather_flush(k->g);
    c->batch->answer_bytes += k->at;
    if (k->g->sent)
        c->batch->delivered = true;
    if (stream_kept(&c->st) > STREAM_HIGH)
        stream_pause(&s->st);
    const bool changed = s->result_changed;
    s->result_changed = false;
    if (UNLIKELY(k->awaited != NULL)) {
        answer_continue(s, k->awaited);
    } else if (UNLIKELY(k->unsynced)) {
        unsynced(k);
    } else if (UNLIKELY(changed) && reply_error_may_move(k)) {
        /* This replica may not have replayed the change yet. */
        s->close_after = true;
        client_retry(c);
    } else if (k->settles) {
        phase_move(c, PHASE_SETTLING);
        changed_code_query_state(c);
    } else if (k->ready && reply_moves(k)) {
        client_retry(c);
    } else if (k->ready) {
        client_on_ready(c, k->status);
    } else if (s->copy != COPY_NOT || c->in.n > 0) {
        client_wake(c);
    }
}

/* Passes on what the n bytes have for the linked client. Returns how many at their end are for others. */
static size_t reply_to(struct client *c, const uint8_t *p, size_t n)
{
    if (c->reads.ahead_at)
        position_ahead_take(c, p, n);
    if (c->batch->confirmation == BATCH_UNCONFIRMED && !c->batch->held_whole &&
        unconfirmed_holds(c, p, n))
        return 0;
    struct chunk k = {.s = c->session.server, .c = c, .g = &c->w->gather, .p = p, .n = n};
    k.continues = k.s->forward_left > 0;
    gather_begin(k.g, &c->st);
    scan(&k);
    const enum whole_answer whole =
        !k.dead && reaches_held(&k) ? unconfirmed_take_whole(c, p + k.at, n - k.at) : 0;
    if (UNLIKELY(whole == WHOLE_PASSES))
        scan(&k);
    if (!k.dead && ends_share(&k))
        k.n = k.at;
    if (!k.dead)
        after_scan(&k);
    if (UNLIKELY(whole == WHOLE_IS_HELD) && c->session.server == k.s)
        server_hold(k.s, p + k.at, n - k.at);
    client_check(c);
    return n - k.n;
}

void reply_on_bytes(struct lease *l, struct server *s)
{
    const size_t n = server_receive(s);
    if (n == 0)
        return;
    const uint8_t *end = s->w->buf + n;
    size_t left = reply_to(client_of(l), end - n, n);
    while (left > 0 && s->state == SERVER_LINKED) {
        struct client *next = client_of(s->lease);
        BUG_ON(next->phase != PHASE_SENT || !next->shared);
        next->received_at_link = s->st.received - left;
        left = reply_to(next, end - left, left);
    }
    if (left > 0 && s->state == SERVER_CLEANING)
        server_unlinked_consume(s, end - left, left);
}

void reply_on_linked(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    session_link(&c->session, s);
    client_xid_forget(c);
    txn_trust_status(c);
    c->received_at_link = s->st.received;
}
