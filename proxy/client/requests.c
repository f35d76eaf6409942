/* From clients to servers: messages are cut, looked at, routed and forwarded. What can be forwarded as it is goes by
 * reference; names of prepared statements are rewritten. */
#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/expect.h"
#include "proxy/session/prepare.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/console_ops.h"
#include "proxy/context/worker.h"
#include "await_setup.h"
#include "batch_begin.h"
#include "choose_node.h"
#include "client.h"
#include "commit_in_doubt.h"
#include "commit_xid.h"
#include "copy_in.h"
#include "extended_protocol.h"
#include "inspect.h"
#include "kept_request.h"
#include "notifications.h"
#include "own_answers.h"
#include "phase.h"
#include "rules.h"
#include "transaction_node.h"
#include "transaction_replay.h"
#include "weak_commits.h"

/* -- forwarding ------------------------------------------------------------------------------------------------------ */

static size_t forward_simple(struct client *c, const struct frame *f)
{
    struct server *s = c->session.server;
    batch_move(c->batch, BATCH_WHOLE);
    c->batch->form = BATCH_SIMPLE;
    c->group->stats.queries++;
    const bool refused = UNLIKELY(c->batch->ruled) && client_rules_refuse(c);
    if (f->type == 'F' && !refused) /* leaves the unnamed statement alone */
        return client_pass_expecting(c, f, PL_QUERY);
    s->unnamed = 0;
    pstmt_unref(c->session.unnamed);
    c->session.unnamed = NULL;
    if (refused)
        return client_rules_fail_instead(c, f);
    if (client_xid_converts(c, f))
        return client_xid_convert(c, f) ? f->total : client_no_room(c);
    return session_expect(&c->session, PL_QUERY, 0, TAG_QUERY) ? client_pass(c, f)
                                                               : client_no_room(c);
}

static bool needs_whole(uint8_t type)
{
    return type == 'P' || type == 'D' || type == 'C' || type == 'E' || type == 'S' || type == 'H';
}

static bool is_copy(uint8_t type)
{
    return type == 'd' || type == 'c' || type == 'f';
}

/* The server will ignore it, whatever it is: it leaves no trace. */
static bool is_skipped(const struct client *c, uint8_t type)
{
    return c->session.server->pl.skipping && type != 'S' && type != 'H';
}

/* In PostgreSQL 18 a Sync directly behind a Query within a pipeline reports the end of the transaction but does not commit it, and
 * the connection's next statement fails with XX000. Any Bind in between lets it commit. Source: PostgresMain, finish_xact_command. */
static bool make_sync_commit(struct client *c)
{
    char name[PSTMT_NAME_MAX];
    if (c->batch->n_statements > 0 || c->session.server->pl.skipping)
        return true;
    if (!session_prepare_ours(&c->session, SID_TAKEN, "", name) ||
        !session_expect(&c->session, PL_BIND_HIDDEN, 0, TAG_NONE))
        return false;
    struct writer w = gather_writer(&c->w->gather, PSTMT_NAME_MAX + 32);
    encode_bind_head(&w, "", name, ENCODE_BIND_REST_EMPTY);
    encode_bind_rest_empty(&w);
    gather_wrote(&c->w->gather, &w);
    return true;
}

static size_t forward(struct client *c, const struct frame *f)
{
    const uint8_t *body = c->view + FRAME_HEADER;
    const size_t have = (f->total < c->view_n ? f->total : c->view_n) - FRAME_HEADER;
    if (is_skipped(c, f->type) && !is_copy(f->type))
        return client_pass(c, f);
    switch (f->type) {
    case 'Q':
    case 'F':
        return forward_simple(c, f);
    case 'B':
        if (UNLIKELY(c->batch->ruled) && client_rules_refuse(c))
            return client_rules_fail_instead(c, f);
        return client_extended_forward(c, f, body, have);
    case 'P':
    case 'D':
    case 'C':
    case 'E':
        return client_extended_forward(c, f, body, have);
    case 'S':
        if (!client_xid_before_sync(c) || (UNLIKELY(c->tx_implicit) && !make_sync_commit(c)))
            return client_no_room(c);
        batch_move(c->batch, BATCH_WHOLE);
        return client_pass_expecting(c, f, PL_SYNC);
    case 'H':
        gather_flush(&c->w->gather);
        client_send_fakes(c, c->session.server);
        return client_pass(c, f);
    case 'd':
    case 'c':
    case 'f':
        return client_pass(c, f);
    default:
        client_breaks_protocol(c, "unexpected message type");
        return 0;
    }
}

/* -- the loop over messages ------------------------------------------------------------------------------------------ */

static size_t forward_rest(struct client *c)
{
    const size_t n = c->forward_left < c->view_n ? c->forward_left : c->view_n;
    /* Without a server it was lost: the rest of the message is dropped with it. */
    if (c->session.server && !c->forward_drop) {
        client_aim(c);
        gather_ref(&c->w->gather, c->view, n);
    }
    c->forward_left -= (uint32_t)n;
    c->forward_drop = c->forward_drop && c->forward_left > 0;
    return n;
}

/* Messages that need no server when none is linked. Bytes used, or 0. */
static size_t without_server(struct client *c, const struct frame *f)
{
    if (f->total > c->view_n && f->type == 'd') { /* of a COPY that failed: dropped as it comes */
        client_drop_rest(c, f->total - (uint32_t)c->view_n);
        return c->view_n;
    }
    if (f->total > c->view_n ||
        (f->type != 'S' && f->type != 'H' && f->type != 'd' && f->type != 'c' && f->type != 'f'))
        return 0;
    if (f->type == 'S')
        client_send_ready(c);
    return f->total;
}

/* A write, or transaction control, after reads of the same batch, which a replica has answered already because of a Flush (and which did `before`).
 * They stay what they are; the rest goes to the primary. Portals that were bound on the replica do not come along. */
static bool must_leave(struct client *c, uint8_t type, unsigned before)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (!batch_opened(c->batch))
        return false;
    if (c->session.tx != 'I' || (before & CLASS_TX))
        return client_begin_must_leave(c, before);
    if (!c->batch->read || c->route_mode == ROUTE_REPLICA || !t ||
        c->session.server->pool->node == t->writer || c->session.server->pl.skipping)
        return false;
    if (client_batch_reads(c))
        return type == MSG_F_BIND && (c->batch->facts & BATCH_FLUSH) &&
               !(before & BEGIN_BEFORE_PORTALS) && client_route_mode(c) != ROUTE_REPLICA &&
               !client_route_stays(c);
    /* An isolation that comes too late is refused by a replica as well. */
    return (c->batch->bits & CLASS_TX) != CLASS_TX_BEGIN ||
           c->batch->tx.isolation == ISOLATION_UNSPECIFIED;
}

static size_t leave(struct client *c, unsigned before)
{
    c->continues_pipeline = c->session.tx == 'I' && !(before & CLASS_TX);
    client_aim(c);
    if (!session_expect(&c->session, PL_SYNC_HIDDEN, 0, TAG_NONE))
        return client_no_room(c);
    struct writer w = gather_writer(&c->w->gather, 8);
    encode_empty(&w, MSG_F_SYNC);
    gather_wrote(&c->w->gather, &w);
    c->session.then = client_on_left;
    return 0;
}

static bool owes_too_much(struct client *c)
{
    struct server *s = c->session.server;
    if (s->pl.n < PL_HIGH)
        return false;
    gather_flush(&c->w->gather);
    client_send_fakes(c, s); /* these would wait for the answer to the next request */
    if (s->pl.n < PL_HIGH)
        return false;
    /* The oldest answer may be a short one that the server keeps in its buffer. */
    client_aim(c);
    struct writer w = gather_writer(&c->w->gather, 8);
    encode_empty(&w, MSG_F_FLUSH);
    gather_wrote(&c->w->gather, &w);
    return true;
}

/* What a session has by SQL, and a batch may use or end anywhere: its server must have it before the first message. */
static bool has_by_sql(const struct session *s)
{
    return s->subs.count > 0 || s->made.all != NULL;
}

/* At a further batch on the same server. On a replica: may it go on there? False: it waits, or begins anew. */
static bool look_ahead(struct client *c, const struct frame *f)
{
    size_t end;
    bool flush;
    if (c->on_replica) {
        const enum begin_look look = client_begin_look(c);
        if (look == BEGIN_LEAVES)
            client_wake(c);
        if (look != BEGIN_GOES_ON)
            return false;
    }
    if (!has_by_sql(&c->session) || c->inspected > 0 || f->type == MSG_F_QUERY ||
        f->type == MSG_F_FUNCTION_CALL)
        return true;
    client_batch_reset(c, false);
    return client_scan(c, &end, &flush) == SCAN_ROUTE;
}

/* False: more of it must be there, or the client is gone. */
static bool inspect(struct client *c, const struct frame *f)
{
    if (c->inspected >= f->total) {
        c->inspected -= f->total;
        return true;
    }
    c->inspected = 0;
    if (UNLIKELY(is_skipped(c, f->type)))
        return true;
    if (f->total > c->view_n && f->type != 'B') {
        client_inspect_nothing(c, f->type);
        return true;
    }
    const size_t have = (f->total < c->view_n ? f->total : c->view_n) - FRAME_HEADER;
    const int rc = client_inspect(c, f, c->view + FRAME_HEADER, have);
    if (rc < 0 && rc != ERR_AGAIN)
        client_breaks_protocol(c, "invalid message format");
    return rc >= 0;
}

static size_t forward_inspected(struct client *c, const struct frame *f)
{
    const size_t used = forward(c, f);
    if (used == 0) /* it comes again, and has been looked at */
        c->inspected += f->total;
    return used;
}

/* Sends what goes ahead of f, the first message of a batch. False: f waits, or the client is gone. */
static bool open_batch(struct client *c, const struct frame *f)
{
    const enum await_setup setup = await_setup(c);
    if (UNLIKELY(setup == SETUP_AWAITED)) {
        c->inspected += f->total;
        return false;
    }
    if (setup == SETUP_NO_MEMORY || !client_xid_precede(c)) {
        client_no_room(c);
        return false;
    }
    batch_move(c->batch, BATCH_OPEN);
    return true;
}

static size_t step_linked(struct client *c, const struct frame *f)
{
    struct server *s = c->session.server;
    if (UNLIKELY(client_copies_in(c)))
        return client_copy_forward(c, f);
    if (c->batch->phase == BATCH_WHOLE && !(is_copy(f->type) && s->copy != COPY_NOT)) {
        if (!is_copy(f->type) || s->pl.turns > 0)
            return 0; /* one batch at a time: the next waits for ReadyForQuery */
        return f->total <= c->view_n ? f->total : 0;
    }
    if (stream_kept(&s->st) > STREAM_HIGH || owes_too_much(c))
        return 0;
    if (UNLIKELY(c->batch->retained_for_setup) && c->batch->used >= client_request(c)->retained.n)
        return 0;
    if (s->cancels > 0 && !batch_opened(c->batch))
        return 0; /* a cancel under way was meant for the batch before: it shall not hit this one */
    if (f->total > c->view_n && needs_whole(f->type)) {
        if (f->total > CLIENT_PARSE_MAX)
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "the text of a prepared statement is too long",
                         "It may have 64 MB.");
        return 0;
    }
    if (f->total > c->view_n && f->type == 'Q' && f->total <= CLIENT_INSPECT_MAX)
        return 0;
    if (!batch_opened(c->batch) &&
        c->batch->started == 0) { /* a further batch of the same transaction */
        if (UNLIKELY(c->on_replica || has_by_sql(&c->session)) && !look_ahead(c, f))
            return 0;
        const usec_t now = worker_now();
        if (UNLIKELY(!c->on_replica && worker_bars(c->w, c->group->cluster, now)))
            return 0; /* it goes on when there is a permit (permit.h) */
        c->session.batch_no++;
        c->batch->started = now;
        if (c->session.tx == 'I')
            c->request_at = now;
        c->wait.reason = RR_GOES_ON;
        c->batch->facts |= c->tx_implicit ? BATCH_COMMITS : 0U;
        client_aim(c);
    }
    const unsigned before =
        c->batch->each |
        ((c->batch->facts & (BATCH_PORTALS | BATCH_FETCHES)) ? BEGIN_BEFORE_PORTALS : 0U);
    const unsigned touched = c->session.touches;
    if (!inspect(c, f))
        return 0;
    if (UNLIKELY(c->w->weak) && client_weak_refuses(c))
        return 0;
    if (UNLIKELY(c->on_replica) && must_leave(c, f->type, before)) {
        c->session.touches = touched; /* it is looked at again there, if it is not skipped */
        return leave(c, before);
    }
    if (UNLIKELY(c->batch->ruled) && !client_rules_admit_message(c)) {
        c->inspected += f->total;
        return 0;
    }
    if (!c->on_replica)
        track_writes_send(c);
    client_aim(c);
    return batch_opened(c->batch) || open_batch(c, f) ? forward_inspected(c, f) : 0;
}

/* DEALLOCATE of a name that lives in the session needs no server. */
static bool deallocates(struct client *c, const struct frame *f)
{
    struct slice sql;
    if (f->type != MSG_F_QUERY || f->total > c->view_n || c->replay ||
        decode_string(c->view + FRAME_HEADER, f->body_len, &sql) < 0 ||
        !session_deallocates(&c->session, sql))
        return false;
    client_say_done(c, "DEALLOCATE");
    client_send_ready(c);
    return true;
}

/* Nothing of the next batch was looked at or sent. */
static bool at_boundary(const struct client *c)
{
    return !c->session.server || (c->batch->phase == BATCH_RESTS && !c->session.then &&
                                  c->batch->started == 0 && c->session.server->copy == COPY_NOT);
}

/* Bytes used of the view; 0: stop, something is awaited. */
static size_t step(struct client *c)
{
    struct frame f = {0};
    if (c->state != CLIENT_READY || c->session.lease.in || c->session.then || c->doubt ||
        (UNLIKELY(c->begin.moves_idle) && !client_begin_idle(c)) || c->view_n == 0 ||
        UNLIKELY(stream_kept(&c->st) > STREAM_HIGH))
        return 0;
    if (c->forward_left > 0)
        return forward_rest(c);
    const enum frame_result r = frame_next(c->view, c->view_n, FRAME_FRONTEND, &f);
    if (r == FRAME_BAD)
        client_breaks_protocol(c, frame_bad_reason(c->view, c->view_n, FRAME_FRONTEND));
    if (r != FRAME_OK)
        return 0;
    if (f.type == 'X') {
        if (c->batch->phase != BATCH_WHOLE || client_copies_in(c))
            hangup_on_terminate(c);
        return 0;
    }
    if (c->tx_end != TX_KEPT || c->skip != SKIP_NOTHING)
        return client_lost_request(c, c->view, c->view_n);
    size_t answered;
    if (at_boundary(c) && client_settings(c, &f, &answered))
        return answered;
    if (UNLIKELY(c->session.named.all || c->session.made.all) && at_boundary(c) &&
        deallocates(c, &f))
        return f.total;
    if (!c->session.server) {
        size_t n = without_server(c, &f);
        if (n || !client_batch_begin(c, &n))
            return n;
    } else if (c->batch->phase == BATCH_LINKED && !client_batch_resume(c)) {
        return 0;
    }
    return step_linked(c, &f);
}

/* It is read as a whole, however long. */
static bool is_cut_parse(const struct inbuf *in)
{
    return in->p[0] == MSG_F_PARSE && be32(in->p + 1) >= in->n;
}

/* Once a message in the middle of a batch was forwarded, step has nothing new to say of the others that were inspected with it. */
static bool follows_on(struct client *c, struct frame *f)
{
    const struct server *s = c->session.server;
    if (c->batch->phase != BATCH_OPEN || !s || s->pl.n >= PL_HIGH || c->session.then ||
        frame_next(c->view, c->view_n, FRAME_FRONTEND, f) != FRAME_OK || f->total > c->inspected ||
        f->total > c->view_n)
        return false;
    c->inspected -= f->total;
    client_aim(c);
    return true;
}

/* Until something is awaited. */
static void step_all(struct client *c)
{
    struct frame f = {0};
    for (bool amid = false;;) {
        const size_t inspected = c->batch->phase == BATCH_OPEN ? c->inspected : 0;
        const size_t used = amid && follows_on(c, &f) ? forward_inspected(c, &f) : step(c);
        if (used == 0)
            return;
        BUG_ON(used > c->view_n);
        if (UNLIKELY(c->replay != NULL))
            client_replay_used(c, c->view, used);
        c->view += used;
        c->view_n -= used;
        c->batch->used += used;
        c->continues_pipeline = false;
        amid = c->inspected + used == inspected;
    }
}

static void run(struct client *c)
{
    if (!client_request_take(c) || (UNLIKELY(c->w->rules.generation) && !client_rules_refresh(c))) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    do {
        loop_unschedule(&c->w->loop, &c->task);
        step_all(c);
    } while (client_woken(c));
    if (c->session.server)
        gather_flush(&c->w->gather);
    if (c->state == CLIENT_CLOSED)
        return;
    const bool ok = inbuf_keep(&c->in, c->view, c->view_n);
    c->view = NULL;
    c->view_n = 0;
    if (!ok) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    const bool full = c->in.n > 2 * (size_t)CLIENT_INSPECT_MAX && !is_cut_parse(&c->in);
    /* Who does not read its answers is not asked for more. */
    const bool deaf = stream_kept(&c->st) > STREAM_HIGH;
    /* The next batch waits; but while copying in, what is left is the cut header of more data. */
    const bool next = c->in.n > 0 && c->batch->phase == BATCH_WHOLE &&
                      !(c->session.server && c->session.server->copy != COPY_NOT);
    /* Answers go on with what is in c->in: with nothing there, a pause for PL_HIGH would never end. */
    const bool busy = c->session.server && (stream_kept(&c->session.server->st) > STREAM_HIGH ||
                                            (c->in.n > 0 && c->session.server->pl.n >= PL_HIGH));
    if (c->session.lease.in || full || next || busy || deaf)
        stream_pause(&c->st);
    else
        stream_resume(&c->st);
    if (UNLIKELY(c->rules != NULL))
        client_rules_settle(c);
    client_request_rest(c);
    client_check(c);
    if (UNLIKELY(c->notes.n > 0 || c->missed_notifications))
        client_tell_notes(c);
}

void client_process(struct client *c)
{
    BUG_ON(c->state == CLIENT_READY && c->view);
    if (c->state == CLIENT_CONSOLE) {
        c->w->proxy->console_ops->process(c);
        return;
    }
    if (c->state != CLIENT_READY)
        return;
    if (UNLIKELY(c->doubt != NULL)) {
        if (c->in.n > 0)
            stream_pause(&c->st);
        client_doubt_step(c);
        return;
    }
    c->view = c->in.p;
    c->view_n = c->in.n;
    run(c);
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
        c->in.n += (size_t)got;
        client_process(c);
        return;
    }
    if (UNLIKELY(c->state == CLIENT_CONSOLE || c->doubt)) {
        if (inbuf_keep(&c->in, at, (size_t)got))
            client_process(c);
        else
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    c->view = at;
    c->view_n = (size_t)got;
    run(c);
}
