#include "local_statements.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/pool/pool.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "machine.h"
#include "table_locks.h"
#include "proxy/core/session/local_log.h"

enum {
    /* Of a transaction. PostgREST passes the request's headers and the claims of its token. */
    LOCAL_BYTES_MAX = 24 * 1024,
    /* Statements of one batch. */
    LOCAL_NOTED_MAX = 16,
    /* Bytes of Parse, Bind and Execute besides the text, the types and the parameters. */
    FRAMING_MAX = 48,
};

struct local_statements {
    /* The first `kept` bytes are a local_log. The entries behind them belong to the batch. */
    struct inbuf entries;
    size_t kept;
    bool has_completed;
    /* As many as batch.n_local. index: the statement's position among those that the batch executes. */
    struct {
        uint32_t from, end, index;
        /* A row limit may end it before it has set everything. */
        bool may_stop;
        bool rolls_back;
    } noted[LOCAL_NOTED_MAX];
};

static const struct slice no_parameters = {"\0\0\0\0\0\0", ENCODE_BIND_REST_EMPTY};

struct statement_text {
    enum txlocal kind;
    struct slice sql;
    enum lex_syntax syntax;
    bool limits_rows;
    /* A prepared statement has its Bind behind the names, as bytes and decoded. */
    const struct pstmt *st;
    struct slice rest;
    const struct msg_bind_rest *values;
};

static struct local_entry entry_of(const struct statement_text *t)
{
    struct txlimits limits = {0};
    struct slice value = {0};
    const bool sets_timeout =
        t->kind != TXLOCAL_SAVEPOINT && txlocal_sets_timeout(t->sql, t->syntax, t->values, &value);
    if (value.n > 0)
        txlimits_take(&limits, slice_of("statement_timeout"), value);
    return (struct local_entry){.step = local_step_of(t->kind, t->sql, t->syntax, t->values),
                                .timeout = sets_timeout ? limits.statement : -1};
}

static void write_messages(struct writer *w, struct slice sql, const struct pstmt *st,
                           struct slice rest)
{
    const uint16_t n_types = st ? st->n_types : 0;
    encode_parse(w, "", sql, n_types ? pstmt_types(st) : NULL, n_types);
    encode_bind_head(w, "", "", (uint32_t)rest.n);
    write_bytes(w, rest.p, rest.n);
    encode_execute(w, "", 0);
}

/* Returns false if there is no room, or the name of a savepoint cannot be compared. */
static bool note(struct client *c, const struct statement_text *t, uint32_t index)
{
    struct batch *b = c->batch;
    struct local_entry entry = entry_of(t);
    if (!c->txn.local)
        c->txn.local = calloc(1, sizeof(*c->txn.local));
    struct local_statements *l = c->txn.local;
    if (!l || b->n_local == LOCAL_NOTED_MAX || (entry.step.verb != LOCAL_SETS && !entry.step.names))
        return false;
    /* A batch is inspected anew after each wait, so this drops what an earlier pass has noted. */
    const size_t from = l->entries.n = b->n_local ? l->noted[b->n_local - 1].end : l->kept;
    const size_t need = sizeof(entry) + t->sql.n +
                        sizeof(uint32_t) * (t->st ? t->st->n_types : 0U) + t->rest.n + FRAMING_MAX;
    uint8_t *at = from + need <= LOCAL_BYTES_MAX ? inbuf_room(&l->entries, need) : NULL;
    if (!at)
        return false;
    struct writer w = writer_of(at + sizeof(entry), need - sizeof(entry));
    write_messages(&w, t->sql, t->st, t->rest);
    BUG_ON(w.bad);
    entry.size = (uint32_t)w.n;
    entry.tables = table_locks_mark(c);
    memcpy(at, &entry, sizeof(entry));
    inbuf_wrote(&l->entries, sizeof(entry) + w.n);
    l->noted[b->n_local].may_stop = t->limits_rows && t->kind == TXLOCAL_COMPUTED;
    l->noted[b->n_local].rolls_back = entry.step.verb == LOCAL_ROLLBACK;
    l->noted[b->n_local].from = (uint32_t)from;
    l->noted[b->n_local].end = (uint32_t)l->entries.n;
    l->noted[b->n_local++].index = index;
    return true;
}

static const struct classification *for_routing(struct client *c, const struct classification *k,
                                                bool selects, struct classification *copy)
{
    c->batch->local_selects |= selects;
    if (!txn_may_use_replica(c))
        return k;
    c->tx.changed_settings |= (k->each & CLASS_SESSION) != 0;
    *copy = *k;
    copy->bits = copy->each = selects ? CLASS_READ : 0;
    copy->reason = REASON_NONE;
    return copy;
}

/* A session's channels must be on the server before its first savepoint, and only the primary takes them. */
static bool may_note(const struct client *c, const struct classification *k)
{
    const unsigned ends = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK;
    return !(k->each & (CLASS_TX_BEGIN | ends)) && !(c->batch->each & ends) &&
           txn_is_repeatable(&c->txn) && c->session.subs.count == 0;
}

/* The arguments of a computed one must come out the same on every node, and at any time. */
static bool is_local(enum txlocal kind, const struct classification *k)
{
    if (kind != TXLOCAL_COMPUTED)
        return kind > TXLOCAL_OTHER;
    SLOTSET_FOR_EACH (slot, &k->footprint.reads)
        if (slot >= SLOT_FIRST_TABLE)
            return false;
    return !(k->facts & (FACT_TELLS_TIME | FACT_RESETS)) &&
           !(k->footprint.facts & FOOTPRINT_OPAQUE_CODE);
}

const struct classification *local_note_query(struct client *c, struct slice sql,
                                              const struct classification *k,
                                              struct classification *copy)
{
    struct batch *b = c->batch;
    if (!may_note(c, k))
        return k;
    const uint8_t before = b->n_local;
    uint32_t index = b->executes;
    bool selects = false;
    struct lexer lx;
    struct statement_text t = {.syntax = params_syntax(c->session.reported), .rest = no_parameters};
    lex_init(&lx, sql, t.syntax);
    while ((t.kind = txlocal_next(&lx, NULL, &t.sql)) != TXLOCAL_END) {
        if (!is_local(t.kind, k) || !note(c, &t, index++)) {
            b->n_local = before;
            return k;
        }
        selects |= t.kind >= TXLOCAL_SELECT;
    }
    return for_routing(c, k, selects, copy);
}

/* True if the messages at p begin with an Execute, or with a Describe and that. */
static bool is_executed(const uint8_t *p, size_t n, struct msg_execute *m)
{
    struct frame f = {0};
    if (frame_next(p, n, FRAME_FRONTEND, &f) == FRAME_OK && f.type == MSG_F_DESCRIBE &&
        f.total <= n) {
        p += f.total;
        n -= f.total;
    }
    return frame_next(p, n, FRAME_FRONTEND, &f) == FRAME_OK && f.type == MSG_F_EXECUTE &&
           f.total <= n && decode_execute(p + FRAME_HEADER, f.body_len, m) == 0;
}

const struct classification *local_note_bind(struct client *c, const struct pstmt *st,
                                             struct slice body, struct classification *copy)
{
    const struct classification *k = &st->cls;
    const uint8_t *const from = (const uint8_t *)body.p, *const next = from + body.n;
    struct msg_bind bind;
    struct msg_bind_rest values;
    struct msg_execute execute;
    if (!may_note(c, k) || k->n_statements != 1)
        return k;
    BUG_ON(from < c->input.view || next > c->input.view + c->input.view_n);
    if (decode_bind(from, body.n, body.n, &bind) < 0 ||
        decode_bind_rest(from + bind.rest_off, bind.rest_len, &values) < 0 ||
        !is_executed(next, (size_t)(c->input.view + c->input.view_n - next), &execute) ||
        strcmp(execute.portal.p, bind.portal.p) != 0)
        return k;

    struct lexer lx;
    struct statement_text t = {.syntax = st->syntax,
                               .limits_rows = execute.max_rows > 0,
                               .st = st,
                               .rest = {body.p + bind.rest_off, bind.rest_len},
                               .values = &values};
    lex_init(&lx, (struct slice){st->sql, st->sql_len}, st->syntax);
    t.kind = txlocal_next(&lx, &values, &t.sql);
    if (!is_local(t.kind, k) || !note(c, &t, c->batch->executes))
        return k;
    return for_routing(c, k, t.kind >= TXLOCAL_SELECT, copy);
}

static struct local_log log_of(const struct client *c)
{
    const struct local_statements *l = c->txn.local;
    return l ? (struct local_log){l->entries.p, l->kept} : (struct local_log){0};
}

bool local_rolls_back(const struct client *c)
{
    for (unsigned i = 0; c->txn.local && i < c->batch->n_local; i++)
        if (c->txn.local->noted[i].rolls_back)
            return true;
    return false;
}

/* Returns the mark of the newest savepoint, which a ROLLBACK TO has just returned to. */
static struct tables_mark newest_mark(const struct local_log *log)
{
    struct tables_mark mark = {0};
    struct local_entry e;
    struct slice messages;
    for (size_t at = 0; local_log_next(log, &at, &e, &messages);)
        if (e.step.verb == LOCAL_SAVEPOINT)
            mark = e.tables;
    return mark;
}

/* A statement that has reached its row limit does not count as completed. */
bool local_settle(struct client *c)
{
    struct local_statements *l = c->txn.local;
    const struct batch *b = c->batch;
    const bool ran_all = b->error == BATCH_FINE && b->sent == BATCH_WHOLE;
    const bool drops_tables = local_rolls_back(c) && c->session.loan && !(b->others & CLASS_READ);
    for (unsigned i = 0; l && i < b->n_local; i++) {
        if (l->noted[i].may_stop && b->completed < b->asked)
            return false;
        if (!ran_all && l->noted[i].index >= b->completed)
            return !(b->facts & BATCH_FETCHES);
        /* An earlier statement of the batch may have dropped tables since this one was noted. */
        if (drops_tables) {
            const struct tables_mark now = table_locks_mark(c);
            memcpy(l->entries.p + l->noted[i].from + offsetof(struct local_entry, tables), &now,
                   sizeof(now));
        }
        struct local_log log = log_of(c);
        if (!local_log_apply(&log, l->noted[i].from))
            return false;
        l->kept = log.n;
        l->has_completed = true;
        if (drops_tables && l->noted[i].rolls_back)
            table_locks_roll_back(c, newest_mark(&log));
    }
    return true;
}

enum local_setup local_setup_of_read(const struct client *c)
{
    const struct local_log log = log_of(c);
    enum local_setup setup = LOCAL_SETUP_NONE;
    struct local_entry e;
    struct slice messages;
    for (size_t at = 0; local_log_next(&log, &at, &e, &messages);) {
        if (!local_entry_matters(&e))
            continue;
        if (e.fate == LOCAL_UNDONE || (e.step.traits & LOCAL_NEEDS_BLOCK))
            return LOCAL_SETUP_BLOCK;
        setup = LOCAL_SETUP_CALLS;
    }
    return setup;
}

usec_t local_timeout(const struct client *c, usec_t otherwise)
{
    const struct local_log log = log_of(c);
    struct local_entry e;
    struct slice messages;
    usec_t timeout = otherwise;
    for (size_t at = 0; local_log_next(&log, &at, &e, &messages);)
        timeout = e.fate == LOCAL_IN_FORCE && e.timeout >= 0 ? e.timeout : timeout;
    return timeout;
}

bool local_any(const struct client *c)
{
    return c->txn.local && c->txn.local->has_completed;
}

static void write_undone(struct writer *w, struct slice messages)
{
    write_messages(w, slice_of("SAVEPOINT u"), NULL, no_parameters);
    write_bytes(w, messages.p, messages.n);
    write_messages(w, slice_of("ROLLBACK TO u"), NULL, no_parameters);
    write_messages(w, slice_of("RELEASE u"), NULL, no_parameters);
}

static NOINLINE bool send_log(struct client *c)
{
    /* The three statements around an entry are less than twice as long as the shortest one. */
    uint8_t out[3 * LOCAL_BYTES_MAX];
    struct writer w = writer_of(out, sizeof(out));
    const struct local_log log = log_of(c);
    const bool is_read = c->session.loan && c->batch->n_local == 0;
    struct local_entry e;
    struct slice messages;
    for (size_t at = 0; local_log_next(&log, &at, &e, &messages);) {
        if (e.fate == LOCAL_UNDONE)
            write_undone(&w, messages);
        else if (!is_read || local_entry_matters(&e))
            write_bytes(&w, messages.p, messages.n);
    }
    BUG_ON(w.bad);
    return w.n == 0 || internal_send_with(c->session.server, &setup_messages,
                                          (struct slice){(const char *)out, w.n}, NULL);
}

bool local_send(struct client *c)
{
    return LIKELY(!local_any(c)) || send_log(c);
}

void local_forget(struct client *c)
{
    struct local_statements *l = c->txn.local;
    if (LIKELY(!l))
        return;
    c->txn.local = NULL;
    inbuf_free(&l->entries);
    free(l);
}
