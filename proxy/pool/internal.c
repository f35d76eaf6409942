#include "internal.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/bound_values.h"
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

/* Statements go to the gather, or else to the writer. */
struct statement_sink {
    struct gather *g;
    struct writer *w;
    /* These values have not been bound yet. */
    const char *const *values;
    unsigned n_values;
};

static size_t size_of_values(const char *const *values, unsigned n)
{
    size_t size = 0;
    for (unsigned i = 0; i < n; i++)
        size += sizeof(uint32_t) + strlen(values[i]);
    return size;
}

static void add_statement(struct statement_sink *to, struct slice sql, unsigned n_values)
{
    const size_t size = size_of_values(to->values, n_values);
    struct writer w = to->g ? gather_writer(to->g, sql.n + size + FRAMING_MAX) : *to->w;
    encode_parse(&w, "", sql, NULL, 0);
    encode_bind_head(&w, "", "", (uint32_t)(ENCODE_BIND_REST_EMPTY + size));
    write_u16(&w, 0);
    write_u16(&w, (uint16_t)n_values);
    for (unsigned i = 0; i < n_values; i++, to->n_values--) {
        const struct slice value = slice_of(*to->values++);
        write_u32(&w, (uint32_t)value.n);
        write_bytes(&w, value.p, value.n);
    }
    write_u16(&w, 0);
    encode_execute(&w, "", 0);
    if (to->g)
        gather_wrote(to->g, &w);
    else
        *to->w = w;
}

/* Parse takes one statement. Text that cannot be split goes as it is, and the server reports the error. */
static void add_statements(struct statement_sink *to, struct slice sql)
{
    struct lexer lx;
    const char *from = sql.p;
    unsigned n_values = 0;
    bool empty = true;
    lex_init(&lx, sql, LEX_STANDARD);
    for (struct lex_token t = lex_next(&lx); t.kind != LEX_END; t = lex_next(&lx)) {
        if (t.kind != LEX_SEMI) {
            empty = false;
            n_values += t.kind == LEX_PARAM && n_values < to->n_values;
            if (t.kind == LEX_ERROR)
                break;
            continue;
        }
        if (!empty)
            add_statement(to, (struct slice){from, (size_t)(t.text.p - from)}, n_values);
        from = t.text.p + 1;
        n_values = 0;
        empty = true;
    }
    if (!empty)
        add_statement(to, (struct slice){from, (size_t)(sql.p + sql.n - from)}, n_values);
}

/* Returns the messages of INTERNAL_STATEMENTS in owned memory; p is NULL without memory. */
static struct writer encode_statements(struct statement_sink to, struct slice sql)
{
    size_t size = sql.n + size_of_values(to.values, to.n_values) + FRAMING_MAX + FRAME_HEADER;
    for (size_t i = 0; i < sql.n; i++)
        size += sql.p[i] == ';' ? FRAMING_MAX : 0;
    void *room = malloc(size);
    if (!room)
        return (struct writer){0};
    struct writer w = writer_of(room, size);
    to.w = &w;
    add_statements(&to, sql);
    encode_empty(&w, MSG_F_SYNC);
    BUG_ON(w.bad);
    return w;
}

static void add_pipelined(struct statement_sink to, enum internal_form form, struct slice text)
{
    struct gather *g = to.g;
    /* Only COMMIT commits without a Sync, and without BEGIN the server would log a warning. */
    if (form == INTERNAL_COMMITTED)
        add_statement(&to, slice_of("BEGIN"), 0);
    if (form == INTERNAL_MESSAGES)
        add_bytes(g, text.p, text.n);
    else
        add_statements(&to, text);
    if (form == INTERNAL_COMMITTED)
        add_statement(&to, slice_of("COMMIT"), 0);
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
        [INTERNAL_STATEMENTS] = {.kind = PL_HIDDEN_QUERY},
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

static bool send_internal(struct server *s, const struct internal *what, struct slice text,
                          void *ref, const struct bound_values *values)
{
    struct gather *g = &s->w->gather;
    struct statement_sink to = {.values = values ? values->texts : NULL,
                                .n_values = values ? values->n : 0};
    struct writer messages = {0};
    BUG_ON(s->state < SERVER_IDLE || s->awaited);
    BUG_ON(what->answer.then && s->state != SERVER_LINKED);
    if (!what->at_once && gather_empty(g))
        gather_begin(g, &s->st);
    BUG_ON(what->at_once ? gather_to(g, &s->st) : g->to != &s->st);
    if (what->form == INTERNAL_STATEMENTS) {
        BUG_ON(!what->at_once || ref);
        messages = encode_statements(to, text);
        if (!messages.p)
            return false;
    }
    if (!expect_answers(s, what, ref)) {
        free(messages.p);
        return false;
    }
    s->awaited = what->answer.then != NULL;

    switch (what->form) {
    case INTERNAL_QUERY:
        send_message(s, what->at_once, MSG_F_QUERY, (struct slice){text.p, text.n + 1});
        server_forget_unnamed(s);
        break;
    case INTERNAL_STATEMENTS:
        stream_send(&s->st, messages.p, messages.n);
        free(messages.p);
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
        to.g = g;
        add_pipelined(to, what->form, text);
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

bool internal_send_with(struct server *s, const struct internal *what, struct slice text, void *ref)
{
    return send_internal(s, what, text, ref, NULL);
}

bool internal_send_named(struct server *s, const struct internal *what, struct slice messages)
{
    const uint64_t unnamed = s->unnamed, unnamed_done = s->unnamed_done;
    BUG_ON(what->form != INTERNAL_MESSAGES);
    const bool sent = send_internal(s, what, messages, NULL, NULL);
    s->unnamed = unnamed;
    s->unnamed_done = unnamed_done;
    return sent;
}

bool internal_send_bound(struct server *s, const struct internal *what, const char *sql,
                         const struct bound_values *values)
{
    BUG_ON(what->form != INTERNAL_STATEMENTS && what->form != INTERNAL_PIPELINED &&
           what->form != INTERNAL_COMMITTED);
    return send_internal(s, what, slice_of(sql), NULL, values);
}

void internal_add_flush(struct gather *g)
{
    struct writer w = gather_writer(g, FRAME_HEADER);
    encode_empty(&w, MSG_F_FLUSH);
    gather_wrote(g, &w);
}
