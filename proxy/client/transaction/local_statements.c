#include "local_statements.h"

#include <assert.h>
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

enum {
    /* Of a transaction. PostgREST passes the request's headers and the claims of its token. */
    LOCAL_BYTES_MAX = 16 * 1024,
    /* Statements of one batch. */
    LOCAL_NOTED_MAX = 16,
    /* Bytes of Parse, Bind and Execute besides the text, the types and the parameters. */
    FRAMING_MAX = 48,
};
static_assert((int)LOCAL_BYTES_MAX <= (int)GATHER_SCRATCH, "local_send copies them at once");

struct local_statements {
    /* Parse, Bind and Execute of each. The first `kept` bytes are complete, the rest belongs to the batch. */
    struct inbuf messages;
    size_t kept;
    /* Each holds for the kept statements, or is that of the noted ones up to and including its own. */
    struct local_effects {
        /* One is a SET or a savepoint command, which an implicit transaction does not take. */
        bool needs_block;
        /* One has set statement_timeout. An unknown value counts as 0. */
        bool sets_timeout;
        usec_t timeout;
    } effects;
    /* As many as batch.n_local. index: the statement's position among those that the batch executes. */
    struct {
        uint32_t end, index;
        /* A row limit may end it before it has set everything. */
        bool may_stop;
        struct local_effects effects;
    } noted[LOCAL_NOTED_MAX];
};

static const struct slice no_parameters = {"\0\0\0\0\0\0", ENCODE_BIND_REST_EMPTY};

struct statement_text {
    enum txlocal kind;
    struct slice sql;
    bool backslash, limits_rows;
    /* A prepared statement has its Bind behind the names, as bytes and decoded. */
    const struct pstmt *st;
    struct slice rest;
    const struct msg_bind_rest *values;
};

static struct local_effects add_effects(struct local_effects e, const struct statement_text *t)
{
    struct txlimits limits = {0};
    struct slice value = {0};
    const bool rolls_back =
        t->kind == TXLOCAL_SAVEPOINT && (t->sql.p[0] | ' ') == 'r' && (t->sql.p[1] | ' ') == 'o';
    e.needs_block |= t->kind < TXLOCAL_SELECT;
    if (!(rolls_back && e.sets_timeout) &&
        !txlocal_sets_timeout(t->sql, t->backslash, t->values, &value))
        return e;
    if (value.n > 0)
        txlimits_take(&limits, slice_of("statement_timeout"), value);
    return (struct local_effects){e.needs_block, true, limits.statement};
}

/* Returns false if there is no room. */
static bool note(struct client *c, const struct statement_text *t, uint32_t index)
{
    const struct pstmt *st = t->st;
    const struct slice sql = t->sql, rest = t->rest;
    struct batch *b = c->batch;
    if (!c->txn.local)
        c->txn.local = calloc(1, sizeof(*c->txn.local));
    struct local_statements *l = c->txn.local;
    if (!l || b->n_local == LOCAL_NOTED_MAX)
        return false;

    /* A batch is inspected anew after each wait, so this drops what an earlier pass has noted. */
    l->messages.n = b->n_local ? l->noted[b->n_local - 1].end : l->kept;
    const uint16_t n_types = st ? st->n_types : 0;
    const size_t need = sql.n + sizeof(uint32_t) * n_types + rest.n + FRAMING_MAX;
    uint8_t *at = l->messages.n + need <= LOCAL_BYTES_MAX ? inbuf_room(&l->messages, need) : NULL;
    if (!at)
        return false;
    struct writer w = writer_of(at, need);
    encode_parse(&w, "", sql, n_types ? pstmt_types(st) : NULL, n_types);
    encode_bind_head(&w, "", "", (uint32_t)rest.n);
    write_bytes(&w, rest.p, rest.n);
    encode_execute(&w, "", 0);
    BUG_ON(w.bad);
    l->messages.n += w.n;
    l->noted[b->n_local].effects =
        add_effects(b->n_local ? l->noted[b->n_local - 1].effects : l->effects, t);
    l->noted[b->n_local].may_stop = t->limits_rows && t->kind == TXLOCAL_COMPUTED;
    l->noted[b->n_local].end = (uint32_t)l->messages.n;
    l->noted[b->n_local++].index = index;
    return true;
}

static const struct classification *for_routing(struct client *c, const struct classification *k,
                                                bool selects, struct classification *copy)
{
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
           txn_is_repeatable(&c->txn) && c->session.subs.count == 0 &&
           (txn_lending(c) != LENDS_NOTHING || txn_may_use_replica(c));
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
    struct statement_text t = {.backslash = params_backslash(c->session.reported),
                               .rest = no_parameters};
    lex_init(&lx, sql, t.backslash);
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
    struct statement_text t = {.backslash = st->backslash,
                               .limits_rows = execute.max_rows > 0,
                               .st = st,
                               .rest = {body.p + bind.rest_off, bind.rest_len},
                               .values = &values};
    lex_init(&lx, (struct slice){st->sql, st->sql_len}, st->backslash);
    t.kind = txlocal_next(&lx, &values, &t.sql);
    if (!is_local(t.kind, k) || !note(c, &t, c->batch->executes))
        return k;
    return for_routing(c, k, t.kind >= TXLOCAL_SELECT, copy);
}

/* A statement that has reached its row limit does not count as completed. */
bool local_settle(struct client *c)
{
    struct local_statements *l = c->txn.local;
    const struct batch *b = c->batch;
    const bool ran_all = b->error == BATCH_FINE && b->sent == BATCH_WHOLE;
    for (unsigned i = 0; l && i < b->n_local; i++) {
        if (l->noted[i].may_stop && b->completed < b->asked)
            return false;
        if (!ran_all && l->noted[i].index >= b->completed)
            return !(b->facts & BATCH_FETCHES);
        l->kept = l->noted[i].end;
        l->effects = l->noted[i].effects;
    }
    return true;
}

bool local_needs_block(const struct client *c)
{
    return local_any(c) && c->txn.local->effects.needs_block;
}

usec_t local_timeout(const struct client *c, usec_t otherwise)
{
    const struct local_statements *l = c->txn.local;
    return l && l->effects.sets_timeout ? l->effects.timeout : otherwise;
}

bool local_any(const struct client *c)
{
    return c->txn.local && c->txn.local->kept > 0;
}

bool local_send(struct client *c)
{
    if (LIKELY(!local_any(c)))
        return true;
    const struct local_statements *l = c->txn.local;
    return internal_send_with(c->session.server, &setup_messages,
                              (struct slice){(const char *)l->messages.p, l->kept}, NULL);
}

void local_forget(struct client *c)
{
    struct local_statements *l = c->txn.local;
    if (LIKELY(!l))
        return;
    c->txn.local = NULL;
    inbuf_free(&l->messages);
    free(l);
}
