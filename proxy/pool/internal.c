#include "internal.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "server.h"

/* Parse, Bind, Execute and Close take at most this many bytes besides their text and names. */
enum { FRAMING_MAX = 48 };

const struct internal internal_query = {.at_once = true};
const struct internal internal_setup = {.answer.error = ANSWER_ERROR_FAILS_SETUP};

static void add_bytes(struct gather *g, const void *p, size_t n)
{
    if (n > GATHER_SCRATCH) {
        gather_ref(g, p, n);
        gather_flush(g);
        return;
    }
    struct writer w = gather_writer(g, n);
    write_bytes(&w, p, n);
    gather_wrote(g, &w);
}

static void send_message(struct server *s, bool at_once, uint8_t type, struct slice body)
{
    uint8_t header[FRAME_HEADER];
    struct writer w = writer_of(header, sizeof(header));
    encode_header(&w, type, (uint32_t)body.n);
    if (at_once) {
        const struct iovec iov[] = {{header, w.n}, {(void *)(uintptr_t)body.p, body.n}};
        stream_sendv(&s->st, iov, body.n > 0 ? 2 : 1);
    } else {
        add_bytes(&s->w->gather, header, w.n);
        add_bytes(&s->w->gather, body.p, body.n);
    }
}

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

static void add_pipelined(struct gather *g, enum internal_form form, struct slice text)
{
    /* Only COMMIT commits without a Sync, and without BEGIN the server would log a warning. */
    if (form == INTERNAL_COMMITTED)
        add_statement(g, slice_of("BEGIN"));
    if (form == INTERNAL_MESSAGES)
        add_bytes(g, text.p, text.n);
    else
        add_statements(g, text);
    if (form == INTERNAL_COMMITTED)
        add_statement(g, slice_of("COMMIT"));
    /* The client must not find our portal, and CloseComplete marks the end of the answers. */
    struct writer w = gather_writer(g, FRAMING_MAX);
    encode_close(&w, 'P', "");
    gather_wrote(g, &w);
}

static void add_prepared(struct gather *g, enum internal_form form, struct slice name)
{
    struct writer w = gather_writer(g, 4 * name.n + FRAMING_MAX);
    if (form == INTERNAL_FETCH) {
        encode_bind_head(&w, "", name.p, ENCODE_BIND_REST_BINARY);
        encode_bind_rest_binary(&w);
        encode_execute(&w, "", 1);
        encode_empty(&w, MSG_F_FLUSH);
    } else {
        encode_bind_head(&w, form == INTERNAL_PORTAL ? name.p : "", name.p, ENCODE_BIND_REST_EMPTY);
        encode_bind_rest_empty(&w);
    }
    if (form == INTERNAL_PORTAL) {
        encode_execute(&w, name.p, 0);
        encode_close(&w, 'P', name.p);
    }
    gather_wrote(g, &w);
}

static bool expect_answers(struct server *s, const struct internal *what, void *ref)
{
    /* The first of these entries carries the callbacks. */
    static const struct entries {
        enum pl_kind kind, before, after;
    } forms[] = {
        [INTERNAL_QUERY] = {.kind = PL_HIDDEN_QUERY},
        [INTERNAL_CALL] = {.kind = PL_HIDDEN_QUERY},
        [INTERNAL_SYNC] = {.kind = PL_SYNC_HIDDEN},
        [INTERNAL_PIPELINED] = {.kind = PL_SETUP},
        [INTERNAL_COMMITTED] = {.kind = PL_SETUP},
        [INTERNAL_MESSAGES] = {.kind = PL_SETUP},
        [INTERNAL_BIND] = {.kind = PL_BIND_HIDDEN},
        [INTERNAL_FETCH] = {PL_EXECUTE_HIDDEN, .before = PL_BIND_HIDDEN},
        [INTERNAL_PORTAL] = {PL_EXECUTE_HIDDEN, .before = PL_BIND_HIDDEN, .after = PL_CLOSE_HIDDEN},
    };
    const struct entries *e = &forms[what->form];
    const bool begun = !e->before || answer_expect(s, e->before, NULL, NULL);
    return answer_expect(s, e->kind, ref, &what->answer) && begun &&
           (!e->after || answer_expect(s, e->after, NULL, NULL));
}

bool internal_send_with(struct server *s, const struct internal *what, struct slice text, void *ref)
{
    struct gather *g = &s->w->gather;
    BUG_ON(s->state < SERVER_IDLE || s->awaited);
    BUG_ON(what->answer.then && s->state != SERVER_LINKED);
    if (!what->at_once && gather_empty(g))
        gather_begin(g, &s->st);
    BUG_ON(what->at_once ? gather_to(g, &s->st) : g->to != &s->st);
    if (!expect_answers(s, what, ref))
        return false;
    s->awaited = what->answer.then != NULL;

    switch (what->form) {
    case INTERNAL_QUERY:
        send_message(s, what->at_once, MSG_F_QUERY, (struct slice){text.p, text.n + 1});
        server_forget_unnamed(s);
        break;
    case INTERNAL_CALL:
        add_bytes(g, text.p, text.n);
        break;
    case INTERNAL_SYNC:
        send_message(s, what->at_once, MSG_F_SYNC, text);
        break;
    case INTERNAL_PIPELINED:
    case INTERNAL_COMMITTED:
    case INTERNAL_MESSAGES:
        BUG_ON(s->tx != 'I');
        add_pipelined(g, what->form, text);
        server_forget_unnamed(s);
        s->setups++;
        break;
    case INTERNAL_BIND:
    case INTERNAL_FETCH:
    case INTERNAL_PORTAL:
        add_prepared(g, what->form, text);
        break;
    }
    return true;
}

void internal_add_flush(struct gather *g)
{
    struct writer w = gather_writer(g, FRAME_HEADER);
    encode_empty(&w, MSG_F_FLUSH);
    gather_wrote(g, &w);
}
