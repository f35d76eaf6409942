#include "setup.h"

#include "replication/base/bug.h"
#include "proxy/core/session/setup_retry.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/server.h"
#include "proxy/wire/encode.h"
#include "proxy/context/worker.h"
#include "session.h"

/* Bytes of Parse, Bind and Execute besides the text; Close is shorter. */
enum { FRAMING_MAX = 48 };

static void add_statement(struct gather *g, struct slice sql)
{
    struct writer w = gather_writer(g, sql.n + FRAMING_MAX);
    encode_parse(&w, "", sql, NULL, 0);
    encode_bind_head(&w, "", "", ENCODE_BIND_REST_EMPTY);
    encode_bind_rest_empty(&w);
    encode_execute(&w, "", 0);
    gather_wrote(g, &w);
}

/* Parse takes one statement. Text that cannot be split goes as it is, and the server reports the error. */
static void add_statements(struct gather *g, struct slice sql)
{
    struct lexer lx;
    const char *from = sql.p;
    bool empty = true;
    lex_init(&lx, sql, false);
    for (struct lex_token t = lex_next(&lx); t.kind != LEX_END; t = lex_next(&lx)) {
        if (t.kind != LEX_SEMI) {
            empty = false;
            if (t.kind == LEX_ERROR)
                break;
            continue;
        }
        if (!empty)
            add_statement(g, (struct slice){from, (size_t)(t.text.p - from)});
        from = t.text.p + 1;
        empty = true;
    }
    if (!empty)
        add_statement(g, (struct slice){from, (size_t)(sql.p + sql.n - from)});
}

static bool open_group(struct session *ss)
{
    struct server *s = ss->server;
    struct gather *g = &ss->w->gather;
    BUG_ON(!s || s->tx != TX_IDLE);
    if (!server_expect(s, PL_SETUP, 0, 0))
        return false;
    if (gather_empty(g))
        gather_begin(g, &s->st);
    BUG_ON(g->to != &s->st);
    return true;
}

/* The client must not find our portal, and CloseComplete marks the end of the answers. */
static void close_group(struct session *ss)
{
    struct server *s = ss->server;
    struct writer w = gather_writer(&ss->w->gather, FRAMING_MAX);
    encode_close(&w, 'P', "");
    gather_wrote(&ss->w->gather, &w);
    server_forget_unnamed(s);
    s->setups++;
}

static bool send_group(struct session *ss, const char *sql, bool committed)
{
    struct gather *g = &ss->w->gather;
    if (!open_group(ss))
        return false;

    /* Only COMMIT commits without a Sync, and without BEGIN it would put a warning into the server's log. */
    if (committed)
        add_statement(g, slice_of("BEGIN"));
    add_statements(g, slice_of(sql));
    if (committed)
        add_statement(g, slice_of("COMMIT"));
    close_group(ss);
    return true;
}

bool setup_send_messages(struct session *ss, const uint8_t *p, size_t n)
{
    if (!open_group(ss))
        return false;
    struct writer w = gather_writer(&ss->w->gather, n);
    write_bytes(&w, p, n);
    gather_wrote(&ss->w->gather, &w);
    close_group(ss);
    return true;
}

bool setup_send(struct session *ss, const char *sql)
{
    return send_group(ss, sql, false);
}

bool setup_send_committed(struct session *ss, const char *sql)
{
    return send_group(ss, sql, true);
}

bool setup_may_retry(const struct session *ss, struct slice sqlstate, bool pipelined)
{
    const struct server *s = ss->server;
    BUG_ON(!s);
    return setup_retries(
        &(struct setup_failure){.sqlstate = sqlstate,
                                .earlier = ss->setup_failures,
                                .pipelined = pipelined,
                                .shared = s->links > 1 && s->used_by != ss->serial});
}

void setup_count_failure(struct session *ss)
{
    ss->setup_failures++;
}

void setup_give_up(struct session *ss)
{
    ss->setup_failures = 0;
}

bool setup_on_done(struct session *ss)
{
    BUG_ON(ss->server->setups == 0);
    return --ss->server->setups == 0;
}

void setup_on_failed(struct session *ss)
{
    session_set_status(ss, ss->server->tx);
    ss->matched = false;
    discards_interrupted(ss);
    if (ss->tx == TX_IDLE)
        ss->replayed = REPLAYED_NOT;
}
