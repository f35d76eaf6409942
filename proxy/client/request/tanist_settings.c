#include "tanist_settings.h"

#include <stdio.h>
#include <string.h>

#include "replication/manager.h"
#include "proxy/core/session/settings.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/own/setting_values.h"
#include "proxy/client/transaction/transaction_replay.h"

static const usec_t MIN_LSN_WAIT = USEC_PER_SEC; /* SHOW tanist.floor waits for a sample so long */

struct answer {
    enum errresp_code code; /* ERRRESP_NONE: it went well */
    const char *text, *hint;
};

static void fail(struct answer *a, enum errresp_code code, const char *text, const char *hint)
{
    *a = (struct answer){code, text, hint};
}

/* -- what they mean --------------------------------------------------------------------------------------------------- */

static void apply(struct client *c, const struct settings_command *k, struct answer *a)
{
    if (k->name == SETTINGS_UNKNOWN || (int)k->name > SETTINGS_LAST_WRITABLE) {
        fail(a, ERRRESP_UNDEFINED_OBJECT, "there is no such setting that can be changed",
             setting_values_hint);
        return;
    }
    const char *wrong = k->is_default ? NULL : setting_values_check(k->name, k->value);
    if (wrong)
        fail(a, ERRRESP_INVALID_PARAMETER_VALUE, wrong, NULL);
    else if (!setting_undo_set(c, k->name, k->is_default ? NULL : k->value))
        fail(a, ERRRESP_OUT_OF_MEMORY, "no memory for the session's settings", NULL);
}

static void show_max_lag(const struct client *c, char *out, size_t cap)
{
    const usec_t d = client_route_max_lag(c);
    snprintf(out, cap, "%lldms", (long long)(d / USEC_PER_MS));
}

static void show(struct client *c, const struct settings_command *k, char *out, size_t cap,
                 struct answer *a)
{
    char token[FRESHNESS_TOKEN_MAX];
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    switch (k->name) {
    case SETTINGS_CONSISTENCY:
        str_copy(out, cap, consistency_name(client_route_level(c)));
        return;
    case SETTINGS_MAX_LAG:
        show_max_lag(c, out, cap);
        return;
    case SETTINGS_ROUTE:
        str_copy(out, cap,
                 setting_values_route_name(c->own.route ? c->own.route : client_route_mode(c)));
        return;
    case SETTINGS_FLOOR:
        if (freshness_settled(&c->session.floor))
            str_copy(out, cap, freshness_token(&c->session.floor, token));
        else /* what is known would promise less than it says */
            fail(a, ERRRESP_CANNOT_CONNECT_NOW,
                 "the position of what this session did last is not known yet",
                 "Run SHOW tanist.floor again. SHOW NODES on the console shows whether the primary "
                 "answers.");
        return;
    case SETTINGS_NODE:
        str_copy(out, cap,
                 t && c->reads.last_node > 0 && c->reads.last_node <= t->n_nodes
                     ? t->nodes[c->reads.last_node - 1].name
                     : "");
        return;
    case SETTINGS_PIN:
        str_copy(out, cap, c->session.pin == PIN_NONE ? "" : pin_name(c->session.pin));
        return;
    case SETTINGS_UNKNOWN:
    case SETTINGS_NR:
        break;
    }
    fail(a, ERRRESP_UNDEFINED_OBJECT, "there is no such setting",
         "SHOW takes tanist.consistency, max_lag, route, floor, node and pin.");
}

/* -- how they are answered ---------------------------------------------------------------------------------------------- */

enum part { PART_DESCRIBE = 1, PART_RUN = 2, PART_ALL = 3 };

/* False: an error was sent. */
static bool run(struct client *c, const struct settings_command *k, enum part part)
{
    static const char *const tags[] = {"", "SET", "SHOW", "RESET"};
    uint8_t out[512];
    char value[SETTINGS_VALUE_MAX + 64] = "";
    struct writer w = writer_of(out, sizeof(out));
    struct answer a = {.code = ERRRESP_NONE};
    if (c->session.tx == TX_FAILED && (part & PART_RUN))
        fail(&a, ERRRESP_IN_FAILED_TRANSACTION,
             "current transaction is aborted, commands ignored until end of transaction block",
             NULL);
    else if (k->local)
        fail(&a, ERRRESP_FEATURE_NOT_SUPPORTED, "SET LOCAL is not supported for tanist.*",
             "Use SET, or a comment hint in the statement.");
    else if (k->verb == SETTINGS_SHOW)
        show(c, k, value, sizeof(value), &a);
    else if (part & PART_RUN)
        apply(c, k, &a);
    if (a.code != ERRRESP_NONE) {
        client_raise(c, (int)a.code, a.text, a.hint);
        return false;
    }
    const char *column = k->column;
    const struct slice cell = {value, strlen(value)};
    if ((part & PART_DESCRIBE) && k->verb == SETTINGS_SHOW)
        encode_row_description(&w, &column, 1);
    else if (part == PART_DESCRIBE)
        encode_empty(&w, MSG_B_NO_DATA);
    if ((part & PART_RUN) && k->verb == SETTINGS_SHOW)
        encode_data_row(&w, &cell, 1);
    if (part & PART_RUN)
        encode_command_complete(&w, tags[k->verb]);
    stream_send(&c->st, out, w.n);
    return true;
}

enum { BATCH_MAX = 16384 };

/* A batch of the extended protocol whose first message is about one of these statements. */
struct request {
    struct settings_command command;
    struct slice name;
    /* The first message, if it is a Parse. */
    struct msg_parse parse;
    /* A Bind has made this portal, and no Execute has run it yet. */
    bool bound;
    struct slice portal;
};

/* Returns true if a message other than Parse is about the request's statement or its portal. */
static bool belongs_to(struct request *r, const struct frame *f, const uint8_t *body)
{
    struct msg_bind bind;
    struct msg_target target;
    struct msg_execute execute;
    switch (f->type) {
    case MSG_F_BIND:
        if (r->bound || decode_bind(body, f->body_len, f->body_len, &bind) < 0)
            return false;
        r->bound = true;
        r->portal = bind.portal;
        return slice_same(bind.statement, r->name);
    case MSG_F_EXECUTE:
        if (!r->bound || decode_execute(body, f->body_len, &execute) < 0)
            return false;
        r->bound = false;
        return slice_same(execute.portal, r->portal);
    case MSG_F_DESCRIBE:
    case MSG_F_CLOSE:
        if (decode_target(body, f->body_len, &target) < 0)
            return false;
        if (body[0] == 'P')
            return r->portal.p && slice_same(target.name, r->portal);
        return slice_same(target.name, r->name) && (f->type == MSG_F_DESCRIBE || r->name.n == 0);
    default:
        return false;
    }
}

/* Returns false if a server has to run the batch. Else *end is its length, or 0 if more must come. */
static bool is_alone(const struct client *c, struct request *r, size_t *end)
{
    struct frame f = {0};
    *end = 0;
    for (size_t at = 0;; at += f.total) {
        if (frame_next(c->input.view + at, c->input.view_n - at, FRAME_FRONTEND, &f) != FRAME_OK ||
            f.total > c->input.view_n - at)
            return c->input.view_n < BATCH_MAX;
        if (f.type == MSG_F_SYNC || f.type == MSG_F_FLUSH || f.type == MSG_F_QUERY) {
            *end = f.type == MSG_F_QUERY ? at : at + f.total;
            return !r->bound;
        }
        if ((at > 0 || f.type != MSG_F_PARSE) &&
            !belongs_to(r, &f, c->input.view + at + FRAME_HEADER))
            return false;
    }
}

/* Gives the session the statement. A server prepares it when a batch with other statements uses it. */
static bool prepare(struct client *c, const struct msg_parse *m)
{
    struct session *ss = &c->session;
    const bool done = session_parse_locally(ss, m);
    if (done && m->name.n > 0)
        session_parsed(ss, &(struct classification){.touches = TOUCH_SETTINGS});
    c->requests.prepared_setting = true;
    if (done)
        client_say_empty(c, MSG_B_PARSE_COMPLETE);
    else
        client_raise(c, ERRRESP_OUT_OF_MEMORY, "no memory for the prepared statement", NULL);
    return done;
}

/* Answers the first `end` bytes of the view, which is_alone has accepted. */
static void answer_batch(struct client *c, const struct request *r, size_t end)
{
    struct frame f = {0};
    bool failed = false;
    for (size_t at = 0; at < end; at += f.total) {
        (void)frame_next(c->input.view + at, c->input.view_n - at, FRAME_FRONTEND, &f);
        if (f.type == MSG_F_SYNC) {
            client_send_ready(c);
            return;
        }
        if (failed)
            continue;
        if (f.type == MSG_F_PARSE) {
            failed = !prepare(c, &r->parse);
        } else if (f.type == MSG_F_DESCRIBE) {
            if (c->input.view[at + FRAME_HEADER] == 'S')
                client_say_no_parameters(c);
            failed = !run(c, &r->command, PART_DESCRIBE);
        } else if (f.type == MSG_F_EXECUTE) {
            failed = !run(c, &r->command, PART_RUN);
        } else if (f.type != MSG_F_FLUSH) {
            client_say_empty(c, f.type == MSG_F_BIND ? MSG_B_BIND_COMPLETE : MSG_B_CLOSE_COMPLETE);
        }
    }
    if (failed)
        client_skip_to_sync(c);
}

/* SHOW tanist.floor waits until what the session did has a position. */
static bool must_settle(struct client *c, const struct settings_command *k)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    const usec_t now = worker_now();
    if (k->verb != SETTINGS_SHOW || k->name != SETTINGS_FLOOR || !t)
        return false;
    freshness_update(&c->session.floor, t, now);
    if (c->session.server) { /* it cannot wait with one, but the next time may be soon */
        manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_AWAITED);
        return false;
    }
    struct wait *w = &c->session.lease.wait;
    if (freshness_settled(&c->session.floor) || (w->until && now >= w->until)) {
        wait_reset(w);
        return false;
    }
    if (!w->until)
        wait_set_until(w, now + MIN_LSN_WAIT);
    client_wait(c, WAIT_POSITION, QUEUE_SAMPLE);
    return true;
}

static bool is_setting(const struct pstmt *p, struct settings_command *k)
{
    return p && settings_parse((struct slice){p->sql, p->sql_len}, p->syntax, k);
}

void client_settings_arrive(struct client *c)
{
    struct settings_command k;
    for (const struct named *n = c->session.named.all; n; n = n->hh.next)
        c->requests.prepared_setting |= is_setting(n->stmt, &k);
}

/* Returns false where the Parse of a name may fail. The usual path reports that. */
static bool may_prepare(const struct client *c, const struct msg_parse *m)
{
    const struct session *ss = &c->session;
    const int64_t clients = atomic_load_explicit(&c->w->n_clients, memory_order_relaxed);
    return m->name.n == 0 ||
           (m->n_types == 0 && ss->tx != TX_FAILED && !c->tx.replay &&
            !(ss->touches & TOUCH_PREPARED) && !named_find(&ss->named, m->name) &&
            !named_find(&ss->made, m->name) &&
            pstmt_has_room(&c->w->pstmts, &ss->named, m->sql.n,
                           c->w->conf->tanist.max_prepared_memory, (size_t)clients));
}

/* Returns true if the message is a Bind or Describe of one of these statements. */
static NOINLINE bool uses_prepared(const struct client *c, const struct frame *f, struct request *r)
{
    const uint8_t *body = c->input.view + FRAME_HEADER;
    struct msg_bind bind;
    struct msg_target target;
    if (f->type == MSG_F_BIND && decode_bind(body, f->body_len, f->body_len, &bind) == 0)
        r->name = bind.statement;
    else if (f->type == MSG_F_DESCRIBE && decode_target(body, f->body_len, &target) == 0 &&
             body[0] == 'S')
        r->name = target.name;
    else
        return false;
    return is_setting(session_statement(&c->session, r->name), &r->command);
}

static bool read_request(const struct client *c, const struct frame *f, struct request *r)
{
    const uint8_t *body = c->input.view + FRAME_HEADER;
    const enum lex_syntax syntax = params_syntax(c->session.reported);
    struct slice sql;
    if (f->type == MSG_F_QUERY)
        return f->body_len > 0 &&
               settings_parse((struct slice){(const char *)body, f->body_len - 1}, syntax,
                              &r->command) &&
               decode_string(body, f->body_len, &sql) == 0;
    if (f->type != MSG_F_PARSE)
        return UNLIKELY(c->requests.prepared_setting) && uses_prepared(c, f, r);
    if (decode_parse(body, f->body_len, &r->parse) < 0)
        return false;
    r->name = r->parse.name;
    return settings_parse(r->parse.sql, syntax, &r->command) && may_prepare(c, &r->parse);
}

bool client_settings(struct client *c, const struct frame *f, struct step *out)
{
    struct request r;
    size_t end = f->total;
    /* An error would end a transaction without a BEGIN, which only its server can do. */
    if (f->total > c->input.view_n || LIKELY(!read_request(c, f, &r)) || c->tx.implicit)
        return false;
    r.bound = false;
    r.portal = (struct slice){0};
    if (f->type != MSG_F_QUERY && !is_alone(c, &r, &end))
        return false;
    if (end == 0 || must_settle(c, &r.command)) {
        *out = step_stops(end == 0 ? STEP_NEEDS_INPUT : STEP_QUEUED);
        return true;
    }
    /* A replay would answer the request again. */
    if (c->session.server)
        client_replay_free(c);
    if (f->type == MSG_F_QUERY) {
        (void)run(c, &r.command, PART_ALL);
        client_send_ready(c);
    } else {
        answer_batch(c, &r, end);
    }
    *out = step_used(end);
    return true;
}
