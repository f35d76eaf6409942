/* Errors from servers: what the client receives of them, and which of its reads runs on another node instead. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/log.h"
#include "replication/manager.h"
#include "proxy/core/route/error_meaning.h"
#include "proxy/core/commit/loss.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/client/recovery/await_setup.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/route/inspect.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/route/function_pins.h"
#include "proxy/client/route/other_types.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/request/signal_calls.h"
#include "server_answers_private.h"
#include "proxy/client/recovery/termination.h"
#include "proxy/client/route/transaction_node.h"
#include "proxy/client/transaction/table_checks.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/pool/replica_faults.h"

/* After this time a replica is tried again, as the default may have changed. */
static const usec_t SERIALIZABLE_FOR = 60 * USEC_PER_SEC;

bool reply_error_may_move(const struct chunk *k)
{
    const struct client *c = k->c;
    if (client_request(c)->retained.n == 0 || c->batch->delivered || k->g->sent ||
        !c->batch->read || c->batch->retry || (!c->on_replica && c->session.tx != TX_IDLE))
        return false;
    const struct topology *t = worker_topo(k->s->w, k->s->pool->group->cluster);
    return t && k->s->pool->node != t->writer;
}

/* An idle backend sends nothing before its FATAL, and that has neither a position nor a context.
 * Within a transaction, received_at_link may be that of a lent read's connection. */
static bool backend_began(const struct chunk *k, const uint8_t *msg, size_t total)
{
    struct slice field;
    const uint8_t *body = msg + FRAME_HEADER;
    return k->s->tx != TX_IDLE || k->s->st.received - (k->n - k->at) > k->c->received_at_link ||
           decode_error_field(body, total - FRAME_HEADER, 'P', &field) ||
           decode_error_field(body, total - FRAME_HEADER, 'W', &field);
}

static void on_terminated(struct chunk *k, const uint8_t *msg, size_t total)
{
    const struct session *ss = &k->c->session;
    const bool answered =
        k->ready || k->settles || k->unsynced || (session_awaits(ss) && ss->reads_state);
    /* Between two transactions the connection is the pool's. */
    if (!answered || k->s->tx != TX_IDLE)
        termination_of_server(k->c, backend_began(k, msg, total));
    termination_of_backend(k->s);
}

static void lose_server(struct chunk *k, const struct err *e, bool aborted)
{
    struct batch *b = k->c->batch;
    const bool only_ends = (b->bits == CLASS_TX_COMMIT || b->bits == CLASS_TX_ROLLBACK) &&
                           client_request(k->c)->retained.n == 0;
    const bool failed = b->error == BATCH_FAILED || b->error == BATCH_MUTED;
    /* The buffered answers are sent to the client if they show whether the batch has succeeded, or
     * contain rows of a commit that may have succeeded. They are also sent for a bare COMMIT or
     * ROLLBACK, whose missing answers tanist adds later. */
    if (loss_batch_done(b, k->c->session.tx) || b->xid || only_ends ||
        ((b->delivered || k->g->sent) && failed))
        gather_flush(k->g);
    else
        gather_drop(k->g);
    b->delivered |= k->g->sent;
    k->dead = true;
    server_broken(k->s, e, aborted);
}

static bool is_bound(const struct client *c)
{
    return session_is_bound(&c->session) || c->group->conf.pool_mode == POOL_SESSION;
}

/* Source: quickdie in postgres.c. The warning is withheld, because a read cannot run again once its
 * client has received a part of the answer. */
bool reply_crash_warning(struct chunk *k, const uint8_t *body, size_t n)
{
    const struct client *c = k->c;
    const struct batch *b = c->batch;
    struct msg_error m;
    struct err e;
    if (b->delivered || k->g->sent || k->ready || k->settles || k->unsynced || k->awaited ||
        !batch_opened(b) || client_request(c)->retained.n == 0 || is_bound(c) ||
        (!b->read && b->bits != CLASS_READ))
        return false;
    if (decode_error(body, n, &m) < 0 || !slice_eq(m.routine, "quickdie"))
        return false;
    decode_error_to(&m, &e);
    failed_runs_note_sign(k->c, slice_eq(m.sqlstate, "57P02") ? CRASH_WARNED : CRASH_REPORTED);
    lose_server(k, &e, false);
    return true;
}

static void on_fatal(struct chunk *k, const struct msg_error *m, const uint8_t *msg, size_t total)
{
    struct err e;
    decode_error_to(m, &e);
    struct server *s = k->s;
    if (slice_eq(m->sqlstate, "57P01"))
        on_terminated(k, msg, total);
    const bool nothing_done = !slice_eq(m->severity, "PANIC") && k->c->batch->completed == 0 &&
                              !k->c->batch->delivered && !k->g->sent;
    const bool server_goes = error_meaning_of(m) & MEANS_SERVER_GOES;
    if (is_bound(k->c) || !server_goes) {
        /* It is about this session (a time-out, a wrong setting), or the session cannot go on elsewhere: the client
         * receives what it would receive directly. */
        if (server_goes)
            manager_hint(s->w->proxy->manager, s->pool->group->cluster, s->pool->node);
        reply_pass(k, msg, total);
        gather_flush(k->g);
        struct client *c = k->c;
        k->dead = true;
        s->close_after = true;
        client_close(c, "server ended the session");
        return;
    }
    if (k->ready ||
        k->unsynced) { /* the batch before it is whole; the end of the connection follows */
        s->close_after = true;
        return;
    }
    failed_runs_note_sign(k->c, error_meaning_of(m) & MEANS_CRASH ? CRASH_REPORTED : CRASH_NONE);
    lose_server(k, &e, nothing_done);
}

/* An error of ours in place of the server's. */
static void pass_own(struct chunk *k, const struct errresp *e)
{
    if (reply_moves(k))
        return;
    struct writer w = gather_writer(k->g, ERRRESP_SIZE_MAX);
    errresp_write(&w, e);
    gather_wrote(k->g, &w);
}

/* Passes the message with `text` in place of its part `old`. */
static void pass_replaced(struct chunk *k, struct slice msg, struct slice old, struct slice text)
{
    const size_t body = msg.n - FRAME_HEADER - old.n + text.n;
    if (msg.n + text.n > GATHER_SCRATCH / 2 || reply_moves(k)) {
        reply_pass(k, (const uint8_t *)msg.p, msg.n);
        return;
    }
    struct writer w = gather_writer(k->g, body + FRAME_HEADER);
    encode_header(&w, 'E', (uint32_t)body);
    write_bytes(&w, msg.p + FRAME_HEADER, (size_t)(old.p - msg.p) - FRAME_HEADER);
    write_bytes(&w, text.p, text.n);
    write_bytes(&w, old.p + old.n, msg.n - (size_t)(old.p + old.n - msg.p));
    gather_wrote(k->g, &w);
}

/* An error does not show the checks that were put into the client's text. Source: scanner_yyerror in
 * scan.l, whose message is followed by the position. */
static void pass_with_own_position(struct chunk *k, const uint8_t *msg, size_t total)
{
    static const char near[] = "at or near \";\"\0P";
    const size_t near_n = sizeof(near) - 1;
    const struct batch *b = k->c->batch;
    struct slice field;
    uint64_t position;
    char buf[64];
    struct writer text = writer_of((uint8_t *)buf, sizeof(buf));
    if (LIKELY(b->checks.points.n == 0) || b->error >= BATCH_MUTED ||
        !decode_error_field(msg + FRAME_HEADER, total - FRAME_HEADER, 'P', &field) ||
        !slice_to_u64(field, &position)) {
        reply_pass(k, msg, total);
        return;
    }
    const struct check_position own = check_points_position(&b->checks.points, position);
    if (own.is_end && (size_t)(field.p - (const char *)msg) >= FRAME_HEADER + near_n &&
        memcmp(field.p - near_n, near, near_n) == 0) {
        field = (struct slice){field.p - near_n, field.n + near_n};
        write_cstr(&text, "at end of input");
        write_u8(&text, 'P');
    }
    text.n += (size_t)snprintf(buf + text.n, sizeof(buf) - text.n, "%llu",
                               (unsigned long long)own.position);
    pass_replaced(k, (struct slice){(const char *)msg, total}, field, (struct slice){buf, text.n});
}

/* An error that names a prepared statement names it as the client does. */
static void pass_error(struct chunk *k, const uint8_t *msg, size_t total)
{
    static const char mark[] = PSTMT_NAME_MARK;
    /* Translated messages have other quotes, so the name ends with its digits. */
    const uint8_t *from = memmem(msg, total, mark, sizeof(mark) - 1);
    const uint8_t *to = from ? from + sizeof(mark) - 1 : NULL;
    while (to && to < msg + total && isxdigit(*to))
        to++;
    const struct answer_ops *ops = answer_next(k->s);
    const struct named *n = to && ops->names_statement ? pipeline_at(&k->s->pl, 0)->ref : NULL;
    const struct errresp *own =
        ops->own_error ? ops->own_error
                       : signal_calls_error(k->s, (struct slice){(const char *)msg, total});
    if (!own && (k->c->batch->footprint.facts & FOOTPRINT_DECLARES_TYPES))
        own = other_types_error((struct slice){(const char *)msg, total});
    if (own) {
        pass_own(k, own);
        return;
    }
    struct pin_error pinned;
    if (function_pins_own_error(k->c, (struct slice){(const char *)msg, total}, &pinned)) {
        pass_own(k, &pinned.e);
        return;
    }
    struct rule_error ruled;
    if (k->c->batch->ruled &&
        client_rules_own_error(k->c, (struct slice){(const char *)msg, total}, &ruled)) {
        pass_own(k, &ruled.e);
        return;
    }
    if (n)
        pass_replaced(k, (struct slice){(const char *)msg, total},
                      (struct slice){(const char *)from, (size_t)(to - from)}, slice_of(n->name));
    else
        pass_with_own_position(k, msg, total);
}

/* The name is not there, because the server could not make it when it was given to it: that is the error, then. */
static struct slice refused_name(const struct chunk *k, struct msg_error *m)
{
    const struct slice none = {0};
    if (!slice_eq(m->sqlstate, "26000"))
        return none;
    const struct slice why = session_why_refused(&k->c->session, m->message);
    if (why.n == 0 ||
        decode_error((const uint8_t *)why.p + FRAME_HEADER, why.n - FRAME_HEADER, m) < 0)
        return none;
    return why;
}

static void pass_copy(struct chunk *k, struct slice msg)
{
    if (reply_moves(k))
        return;
    struct writer w = gather_writer(k->g, msg.n);
    write_bytes(&w, msg.p, msg.n);
    gather_wrote(k->g, &w);
}

/* True: the error is that of setup, and the connection was closed for it. */
static bool on_setup_error(struct chunk *k, const struct msg_error *m)
{
    struct err e;
    decode_error_to(m, &e);
    if (!await_setup_failed(k->c, &e))
        return false;
    /* Only notifications can have been collected, and the gather must be free for another connection. */
    gather_flush(k->g);
    k->dead = await_setup_on_error(k->c, &e);
    return k->dead;
}

/* Records what an error says about its node, even if the client will not get the error. */
static void learn_of_node(const struct chunk *k, const struct msg_error *m)
{
    struct pool *p = k->s->pool;
    const unsigned meaning = error_meaning_of(m);
    /* On a full disk, PostgreSQL may report a file or directory that it could not create as
     * missing. */
    if (slice_eq(m->sqlstate, "53100") || slice_eq(m->routine, "OpenTemporaryFileInTablespace") ||
        (slice_eq(m->sqlstate, "58P01") && !k->c->on_replica))
        manager_hint_disk_full(k->s->w->proxy->manager, p->group->cluster);
    if (meaning & MEANS_SERIALIZABLE)
        p->group->role.serializable_until = worker_now() + SERIALIZABLE_FOR;
    if ((meaning & MEANS_HOST) && k->c->on_replica)
        replica_faults_file(p, m->message);
    if ((meaning & MEANS_DAMAGE) && k->c->on_replica)
        replica_faults_unfit(p);
    if ((meaning & MEANS_DISK_FULL) && k->c->on_replica)
        replica_faults_disk(p, m->message);
}

/* Returns true if another node may answer the read that has got this error. */
static bool other_node_may_answer(const struct client *c, const struct msg_error *m)
{
    const unsigned meaning = error_meaning_of(m);
    if ((meaning & MEANS_DISK_FULL) && c->on_replica)
        return !failed_runs_met_full_disk(c);
    /* A transaction gets the errors of its lent reads from its own backend, which they abort. */
    return (meaning & MEANS_TRY_PRIMARY) ||
           (c->session.parked && !slice_eq(m->sqlstate, "57014") && !failed_runs_met_full_disk(c));
}

/* Discards the server's answer if the read must be repeated on another node, because of error m or
 * of an earlier decision. */
static void move_read(struct chunk *k, const struct msg_error *m)
{
    struct client *c = k->c;
    const unsigned meaning = error_meaning_of(m);
    if (!reply_moves(k) && other_node_may_answer(c, m) && reply_error_may_move(k)) {
        gather_drop(k->g);
        c->batch->error = BATCH_MOVES;
        if (meaning & MEANS_NO_READ)
            client_learn(c);
    }
    if (reply_moves(k) && c->on_replica &&
        (meaning & (MEANS_DISK_FULL | MEANS_MAYBE_HOST | MEANS_HOST)))
        failed_runs_on_fault(
            c, meaning & MEANS_DISK_FULL ? HOST_FAULT_DISK_FULL : HOST_FAULT_SUSPECTED, m->message);
}

/* `have` bytes of it are there; all, unless it is very long. */
void reply_error_on(struct chunk *k, const struct frame *f, const uint8_t *msg, size_t have)
{
    struct server *s = k->s;
    struct msg_error m;
    s->rest = REST_DROPPED;
    /* Severity and SQLSTATE come before everything that can be long, and are taken from a part of it, too. */
    if (decode_error(msg + FRAME_HEADER, have - FRAME_HEADER, &m) < 0 && have == f->total) {
        reply_out_of_step(k, 'E');
        return;
    }
    learn_of_node(k, &m);
    if (slice_eq(m.severity, "FATAL") || slice_eq(m.severity, "PANIC")) {
        on_fatal(k, &m, msg, have);
        return;
    }
    reply_synthesize(k); /* of what came before the request that failed */
    const bool is_moot = UNLIKELY(table_checks_are_moot(k->c));
    const struct errresp *of_check = is_moot ? NULL : table_checks_failed(k->c, &m);
    if (UNLIKELY(pipeline_hidden(&s->pl)) && on_setup_error(k, &m))
        return;
    const struct answer_ops *ops = answer_next(s);
    /* If the client's Query has failed the transaction, the request behind it only says so again. */
    if (UNLIKELY(ops->error == ANSWER_ERROR_FAILS_BATCH) &&
        !(ops->ends_batch && s->tx == TX_FAILED)) {
        reply_pass(k, msg, have);
        if (k->c->batch->confirmation != BATCH_REFUTED)
            k->c->batch->error = BATCH_MUTED;
        return;
    }
    if (is_moot) {
        (void)pipeline_error(&s->pl);
        answer_skip(s);
        return;
    }
    /* A check is prepared ahead of its Query and behind a Sync, so the Query would be answered too. */
    const bool precedes_query = UNLIKELY(k->c->batch->checks.sent) &&
                                k->c->batch->form == BATCH_SIMPLE && pipeline_hidden(&s->pl);
    if (k->c->batch->form == BATCH_CONVERTED)
        k->c->batch->held_n = 0; /* a Query fails as a whole */
    reply_release(k);
    if (ops->failed)
        ops->failed(s, pipeline_at(&s->pl, 0)->ref, msg, have == f->total ? have : 0);
    if (pipeline_error(&s->pl) == PL_SWALLOW) {
        if (s->awaited)
            decode_error_to(&m, &s->refused);
        answer_skip(s);
        return;
    }
    s->rest = REST_PASSES;
    const struct slice refusal = refused_name(k, &m);
    const unsigned meaning = error_meaning_of(&m);
    const bool is_cancel = slice_eq(m.sqlstate, "57014");
    move_read(k, &m);
    s->copy = COPY_NOT;
    batch_failed(k->c->batch);
    if (UNLIKELY(k->c->tx.replay != NULL))
        client_replay_spoilt(k->c);
    if (client_replay_runs(k->c))
        ; /* The client does not get it. */
    else if (of_check)
        pass_own(k, of_check);
    else if ((meaning & MEANS_DROPPED) && k->c->on_replica && k->c->session.tx == TX_OPEN)
        pass_own(k, &table_checks_error);
    else if (have < f->total)
        reply_pass(k, msg, have);
    else if ((k->c->batch->canceled_at || k->c->batch->timed_out) && is_cancel)
        pass_own(k, &(struct errresp){.code = ERRRESP_QUERY_CANCELED,
                                      .message = batch_cancel_text(k->c->batch)});
    else if ((meaning & MEANS_RECOVERY) && txn_must_run_again(k->c))
        pass_own(k, &txn_cannot_move);
    else if (UNLIKELY(refusal.n > 0))
        pass_copy(k, refusal);
    else
        pass_error(k, msg, have);
    if (precedes_query && k->c->batch->error == BATCH_FAILED)
        k->c->batch->error = BATCH_MUTED;
    answer_skip(s);
    /* A Query was skipped too: only a Sync will be answered. */
    if (s->pl.skipping && s->pl.turns == 0 && k->c->batch->sent == BATCH_WHOLE)
        k->c->batch->sent = BATCH_OPEN;
}

void reply_out_of_step(struct chunk *k, uint8_t type)
{
    struct err e;
    err_set(&e, ERR_PROTO, "server sent message '%c' out of order", type);
    log_error("server.protocol", "node %s: %s", k->s->pool->name, e.text);
    /* The client needs the end of the message that it has begun to read. */
    if (k->continues)
        gather_flush(k->g);
    gather_drop(k->g);
    k->dead = true;
    /* Answers were dropped, so the batch must not count as complete, although the client has
     * received no error yet. */
    if (k->c->batch->error != BATCH_MOVES)
        k->c->batch->error = BATCH_BROKEN;
    server_broken(k->s, &e, false);
}
