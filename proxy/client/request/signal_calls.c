#include "signal_calls.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/core/cancel_key.h"
#include "proxy/core/sql/signal_call.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/own/forward.h"
#include "signals.h"

/* A longer Bind, Describe or Execute is not taken for a part of a call. */
enum { MESSAGE_MAX = 512 };

/* -- answers: the ref of each entry is a struct signal, or NULL ------------------------------------ */

static void on_call_failed(struct server *s, void *ref, const uint8_t *msg, size_t n)
{
    (void)msg;
    (void)n;
    pipeline_at(&s->pl, 0)->ref = NULL;
    free(ref);
}

static void on_call_ended(struct server *s, const struct pl_entry *e)
{
    if (e->kind == PL_QUERY)
        answer_end(s, &(struct pl_entry){.ops = &expect_unnamed, .fate = e->fate});
    if (e->ref && e->fate == PL_DONE && e->kind != PL_BIND)
        signals_send(e->ref);
    else
        free(e->ref);
}

static const struct answer_ops expect_call = {.failed = on_call_failed, .ended = on_call_ended};

const struct errresp *signal_calls_error(const struct server *s, struct slice error)
{
    static const struct errresp denied = {
        .code = ERRRESP_INSUFFICIENT_PRIVILEGE,
        .severity = ERRRESP_SEV_ERROR,
        .message = "permission denied to cancel or terminate this session",
        .hint = "Use a role with the privileges of the session's role or of pg_signal_backend. "
                "Only a superuser may signal a superuser."};
    const bool is_denied = answer_next(s) == &expect_call &&
                           memmem(error.p, error.n, SIGNAL_CALL_DENIED, strlen(SIGNAL_CALL_DENIED));
    return is_denied ? &denied : NULL;
}

/* -- reading a call -------------------------------------------------------------------------------- */

struct sent_call {
    struct signal_call call;
    /* A Query has none of these. */
    const struct pstmt *statement;
    struct slice portal, values;
};

enum call_reading { CALL_NONE = 0, CALL_INCOMPLETE, CALL_WHOLE };

/* The Execute of the portal must begin at this offset, or behind one Describe. */
static enum call_reading read_execute(const struct client *c, size_t at, struct slice portal)
{
    struct frame f = {0};
    struct msg_execute m;
    for (int i = 0; i < 2; i++, at += f.total) {
        const size_t left = c->input.view_n - at;
        const enum frame_result r = frame_next(c->input.view + at, left, FRAME_FRONTEND, &f);
        if (r == FRAME_BAD || (r == FRAME_OK && f.total > MESSAGE_MAX))
            return CALL_NONE;
        if (r == FRAME_MORE || f.total > left)
            return CALL_INCOMPLETE;
        const uint8_t *body = c->input.view + at + FRAME_HEADER;
        if (f.type == MSG_F_EXECUTE && decode_execute(body, f.body_len, &m) == 0)
            return slice_eq(m.portal, portal.p) ? CALL_WHOLE : CALL_NONE;
        if (f.type != MSG_F_DESCRIBE || f.body_len == 0 || body[0] != 'P')
            break;
    }
    return CALL_NONE;
}

static enum call_reading read_call(const struct client *c, const struct frame *f,
                                   struct sent_call *out)
{
    const uint8_t *body = c->input.view + FRAME_HEADER;
    struct signal_call *k = &out->call;
    struct msg_bind m;
    struct slice sql;
    *out = (struct sent_call){0};
    if (f->total > c->input.view_n)
        return CALL_NONE;
    if (f->type == MSG_F_QUERY && decode_string(body, f->body_len, &sql) == 0)
        return signal_call_parse(sql, k) && k->pid >= KEY_PID_VIRTUAL ? CALL_WHOLE : CALL_NONE;
    if (f->type != MSG_F_BIND || f->total > MESSAGE_MAX ||
        decode_bind(body, f->body_len, f->body_len, &m) < 0)
        return CALL_NONE;
    const struct pstmt *p = session_statement(&c->session, m.statement);
    out->statement = p;
    out->portal = m.portal;
    out->values = (struct slice){(const char *)body + m.rest_off, m.rest_len};
    if (!p || !signal_call_parse((struct slice){p->sql, p->sql_len}, k) ||
        !signal_call_bind(k, out->values) || k->pid < KEY_PID_VIRTUAL)
        return CALL_NONE;
    return read_execute(c, f->total, m.portal);
}

enum step_stop signal_calls_search(struct client *c, const struct frame *f)
{
    const struct client_requests *r = &c->requests;
    struct sent_call sent;
    BUG_ON(!c->session.server);
    const enum call_reading reading =
        c->session.server->pl.skipping ? CALL_NONE : read_call(c, f, &sent);
    if (reading != CALL_WHOLE)
        return reading == CALL_NONE ? STEP_GOES_ON : STEP_NEEDS_INPUT;
    if (r->search == SEARCH_NONE || (r->search != SEARCH_RUNS && r->searched_pid != sent.call.pid))
        signals_search(c, sent.call.pid);
    return r->search == SEARCH_RUNS ? STEP_AWAITS_SERVER : STEP_GOES_ON;
}

/* -- sending it ------------------------------------------------------------------------------------ */

static bool prepare_replacement(struct client *c, const struct pstmt *original, const char *sql)
{
    struct pstmt *p = pstmt_get(&c->w->pstmts, slice_of(sql), pstmt_types(original),
                                original->n_types, original->syntax);
    const bool done = p && session_prepare_aside(&c->session, p);
    pstmt_unref(p);
    return done;
}

static bool send_replacement(struct client *c, const struct sent_call *sent)
{
    char sql[SIGNAL_CALL_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    signal_call_write(&sent->call, c->requests.found_role, &b);
    if (sent->statement && !prepare_replacement(c, sent->statement, sql))
        return false;
    struct signal *s = signals_new(c, sent->call.terminates ? SIGNAL_TERMINATE : SIGNAL_CANCEL);
    if (!s ||
        !answer_expect(c->session.server, sent->statement ? PL_BIND : PL_QUERY, s, &expect_call))
        return false;
    struct writer w = gather_writer(&c->w->gather, SIGNAL_CALL_SQL_MAX + MESSAGE_MAX);
    if (sent->statement) {
        encode_bind_head(&w, sent->portal.p, "", (uint32_t)sent->values.n);
        write_bytes(&w, sent->values.p, sent->values.n);
    } else {
        encode_query(&w, sql);
    }
    gather_wrote(&c->w->gather, &w);
    return true;
}

/* An Execute takes the signal from its Bind, which read_execute has found at most two before it. */
static struct signal *take_bound_signal(const struct pipeline *p)
{
    for (uint32_t back = 1; back <= 2 && back <= p->n; back++) {
        struct pl_entry *e = pipeline_at(p, p->n - back);
        struct signal *s = e->ref;
        if (e->ops == &expect_call && e->kind == PL_BIND) {
            e->ref = NULL;
            return s;
        }
    }
    return NULL;
}

bool signal_calls_replace(struct client *c, const struct frame *f, struct step *out)
{
    struct server *server = c->session.server;
    struct client_requests *r = &c->requests;
    struct sent_call sent;
    BUG_ON(!server);
    if (f->type == MSG_F_EXECUTE) {
        struct signal *s = take_bound_signal(&server->pl);
        if (!s)
            return false;
        *out = answer_expect(server, PL_EXECUTE, s, &expect_call) ? forward_message(c, f)
                                                                  : forward_no_room(c);
        return true;
    }
    if (r->search == SEARCH_NONE || r->search == SEARCH_RUNS ||
        read_call(c, f, &sent) != CALL_WHOLE)
        return false;
    const bool found = r->search == SEARCH_FOUND && r->searched_pid == sent.call.pid;
    r->search = SEARCH_NONE;
    if (found)
        *out = send_replacement(c, &sent) ? step_used(f->total) : forward_no_room(c);
    return found;
}
