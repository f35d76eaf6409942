#include "table_checks.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/seen_tables.h"
#include "proxy/pool/pool.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "check_choice.h"
#include "read_history.h"
#include "table_checks_sql.h"

#define PORTAL PSTMT_NAME_MARK "check"

enum {
    /* The messages or statements of all checks at one point take at most this many bytes. */
    TEXT_MAX = SEEN_TABLES_MAX * SEEN_TABLE_TEXT_MAX + TABLE_NAMES_MAX + 1024
};
static_assert((int)TEXT_MAX <= (int)GATHER_SCRATCH, "one writer takes them");

static const struct {
    uint64_t sid;
    const char *sql;
    uint16_t n_arguments;
} checks[CHECK_NR] = {
    [CHECK_SNAPSHOT] = {SID_CHECK_SNAPSHOT, table_checks_sql_snapshot, 0},
    [CHECK_NAMED] = {SID_CHECK_NAMED, table_checks_sql_named, 3},
    [CHECK_LOCKED] = {SID_CHECK_LOCKED, table_checks_sql_locked, 4},
};

const struct errresp table_checks_error = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "a table of this statement was emptied, rewritten, replaced or indexed while the "
               "transaction read on a replica",
    .hint = "Run the transaction again."};

static bool has(unsigned set, enum check check)
{
    return set >> check & 1;
}

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    read_history_add(client_of(s->lease), body, n);
}

static const struct answer_ops expect_rows = {.row = on_row};

/* -- the text and the messages of checks ------------------------------------------------------- */

static void write_argument(const struct client *c, const struct check_plan *p, enum check check,
                           unsigned i, struct strbuf *out)
{
    const struct txn_seen *seen = &c->txn.kept->seen;
    if (check == CHECK_NAMED && i == SEEN_CHILDREN)
        strbuf_adds(out, p->names);
    else
        seen_tables_write(seen->tables, seen->n_settled, (enum seen_column)i, out);
}

static void name_of(struct server *s, enum check check, char name[PSTMT_NAME_MAX])
{
    const struct sstmt *e = sstmt_use(&s->prepared, checks[check].sid);
    /* If it has been evicted, the server reports an error. */
    if (e)
        sstmt_name(e, name);
    else
        (void)str_copy(name, PSTMT_NAME_MAX, PORTAL);
}

static bool is_prepared(struct server *s, unsigned set)
{
    for (enum check check = 0; check < CHECK_NR; check++)
        if (has(set, check) && !sstmt_use(&s->prepared, checks[check].sid))
            return false;
    return true;
}

static bool prepare(struct client *c, enum check check)
{
    char name[PSTMT_NAME_MAX];
    return session_prepare_ours(&c->session, checks[check].sid, checks[check].sql, name);
}

/* A string buffer over the room of w. take_text() appends it. */
static struct strbuf text_of(const struct writer *w)
{
    struct strbuf text;
    strbuf_init(&text, (char *)w->p + w->n, w->cap - w->n);
    return text;
}

static void take_text(struct writer *w, const struct strbuf *text)
{
    BUG_ON(text->truncated);
    w->n += text->n;
}

static void write_bind(const struct client *c, struct server *s, const struct check_plan *p,
                       enum check check, struct writer *w)
{
    char name[PSTMT_NAME_MAX];
    name_of(s, check, name);
    const size_t message = encode_begin(w, MSG_F_BIND);
    write_cstr(w, PORTAL);
    write_cstr(w, name);
    write_u16(w, 0);
    write_u16(w, checks[check].n_arguments);
    for (unsigned i = 0; i < checks[check].n_arguments; i++) {
        write_u32(w, 0);
        struct strbuf text = text_of(w);
        write_argument(c, p, check, i, &text);
        put_be32(w->p + w->n - 4, (uint32_t)text.n);
        take_text(w, &text);
    }
    write_u16(w, 0);
    encode_end(w, message);
}

static size_t room_for(const struct client *c)
{
    const size_t n_seen = c->txn.kept ? c->txn.kept->seen.n_settled : 0;
    return TEXT_MAX - (SEEN_TABLES_MAX - n_seen) * SEEN_TABLE_TEXT_MAX;
}

static void add_messages(const struct client *c, struct server *s, const struct check_plan *p,
                         enum check check)
{
    struct writer w = gather_writer(&c->w->gather, room_for(c));
    if (check != CHECK_SNAPSHOT || !c->batch->checks.has_portal)
        write_bind(c, s, p, check, &w);
    encode_execute(&w, PORTAL, 0);
    encode_close(&w, 'P', PORTAL);
    gather_wrote(&c->w->gather, &w);
}

/* Writes the statements for one point of a Query, and returns their number. */
static uint8_t write_statements(const struct client *c, struct server *s,
                                const struct check_plan *p, bool is_last, struct strbuf *out)
{
    uint8_t n = 0;
    for (enum check check = 0; check < CHECK_NR; check++) {
        char name[PSTMT_NAME_MAX];
        if (!has(p->checks, check))
            continue;
        if (check == CHECK_SNAPSHOT && c->batch->checks.has_portal) {
            strbuf_adds(out, is_last ? ";MOVE ALL \"" PORTAL "\";CLOSE \"" PORTAL "\"" : "");
            n = (uint8_t)(n + 2 * is_last);
            continue;
        }
        name_of(s, check, name);
        strbuf_addf(out, ";EXECUTE \"%s\"", name);
        for (unsigned i = 0; i < checks[check].n_arguments; i++) {
            strbuf_adds(out, i == 0 ? "('" : "','");
            write_argument(c, p, check, i, out);
        }
        strbuf_adds(out, checks[check].n_arguments > 0 ? "')" : "");
        n++;
    }
    return n;
}

/* Collects the Query with the checks at its points, and records which of its answers are theirs. */
static NOINLINE void add_query(struct client *c, struct server *s, const struct check_plan *p,
                               struct slice sql, const struct check_points *points)
{
    struct batch_checks *k = &c->batch->checks;
    struct gather *g = &c->w->gather;
    char buf[TEXT_MAX];
    struct strbuf text;
    size_t length = sql.n + 1, from = 0;
    strbuf_init(&text, buf, sizeof(buf));
    for (unsigned i = 0; i < points->n; i++) {
        strbuf_reset(&text);
        k->results[i] = write_statements(c, s, p, i + 1 == points->n, &text);
        length += text.n;
    }
    struct writer w = gather_writer(g, FRAME_HEADER);
    encode_header(&w, MSG_F_QUERY, (uint32_t)length);
    gather_wrote(g, &w);
    for (unsigned i = 0; i < points->n; i++) {
        gather_ref(g, sql.p + from, points->at[i].offset - from);
        from = points->at[i].offset;
        if (points->n > 1) {
            strbuf_reset(&text);
            (void)write_statements(c, s, p, i + 1 == points->n, &text);
        }
        BUG_ON(text.truncated);
        w = gather_writer(g, text.n);
        write_bytes(&w, text.p, text.n);
        gather_wrote(g, &w);
    }
    gather_ref(g, sql.p + from, sql.n + 1 - from);
    k->points = *points;
}

/* -- extended messages ------------------------------------------------------------------------- */

/* A portal of a batch that has failed may still be there. */
static bool open_portal(struct client *c)
{
    struct server *s = c->session.server;
    if (!prepare(c, CHECK_SNAPSHOT))
        return false;
    struct writer w = gather_writer(&c->w->gather, 256);
    encode_close(&w, 'P', PORTAL);
    write_bind(c, s, NULL, CHECK_SNAPSHOT, &w);
    gather_wrote(&c->w->gather, &w);
    c->batch->checks.has_portal = true;
    return answer_expect(s, PL_CLOSE_HIDDEN, NULL, NULL) &&
           answer_expect(s, PL_BIND_HIDDEN, NULL, NULL);
}

static NOINLINE bool send_checks(struct client *c)
{
    struct batch_checks *k = &c->batch->checks;
    struct server *s = c->session.server;
    struct check_plan p;
    check_choice_plan(c, (struct slice){0}, &p);
    k->has_read = false;
    for (enum check check = 0; check < CHECK_NR; check++) {
        const bool is_bound = check == CHECK_SNAPSHOT && k->has_portal;
        if (!has(p.checks, check))
            continue;
        if (!is_bound && (!prepare(c, check) || !answer_expect(s, PL_BIND_HIDDEN, NULL, NULL)))
            return false;
        add_messages(c, s, &p, check);
        read_history_expect(c);
        if (!answer_expect(s, PL_EXECUTE_HIDDEN, NULL, &expect_rows) ||
            !answer_expect(s, PL_CLOSE_HIDDEN, NULL, NULL))
            return false;
    }
    k->has_portal = false;
    return true;
}

static enum check_role role_of_bind(const struct client *c, const struct frame *f)
{
    const size_t have = (f->total < c->input.view_n ? f->total : c->input.view_n) - FRAME_HEADER;
    struct msg_bind m;
    if (decode_bind(c->input.view + FRAME_HEADER, have, f->body_len, &m) < 0)
        return CHECK_READS;
    const struct pstmt *st =
        m.statement.n > 0 ? session_statement(&c->session, m.statement) : c->session.unnamed;
    return st ? check_points_role((struct slice){st->sql, st->sql_len}, st->backslash)
              : CHECK_READS;
}

bool table_checks_precede(struct client *c, const struct frame *f)
{
    struct batch_checks *k = &c->batch->checks;
    if (LIKELY(!check_choice_may_need(c)))
        return true;
    if (f->type == MSG_F_EXECUTE) {
        k->has_read |= !k->is_blind;
        k->is_blind = false;
    }
    if (f->type == MSG_F_SYNC)
        return !k->has_read || c->session.server->pl.skipping || send_checks(c);
    if (f->type != MSG_F_BIND)
        return true;
    const enum check_role role = role_of_bind(c, f);
    k->is_blind = role != CHECK_READS;
    if (role == CHECK_READS)
        return !check_choice_needs_portal(c) || open_portal(c);
    const bool sent = role == CHECK_BLIND || !k->has_read || send_checks(c);
    k->ended = role == CHECK_ENDS;
    return sent;
}

/* -- a Query ----------------------------------------------------------------------------------- */

static const struct internal hidden_sync = {.form = INTERNAL_SYNC};

/* A Sync keeps an error from skipping the Query. A Parse takes a snapshot, which a failed
 * transaction cannot and SET TRANSACTION must precede. Returns false if that rules it out. */
static bool can_prepare_ahead(const struct client *c)
{
    const struct batch *b = c->batch;
    return b->used == 0 && c->session.tx != TX_FAILED && !(b->facts & FACT_SET_TRANSACTION);
}

static bool prepare_ahead(struct client *c, unsigned set)
{
    for (enum check check = 0; check < CHECK_NR; check++)
        if (has(set, check) && !prepare(c, check))
            return false;
    return internal_send(c->session.server, &hidden_sync, "");
}

/* Outside of a block the portal must not be followed by a Sync, so it goes as pipelined setup. */
static bool open_portal_ahead(struct client *c)
{
    struct server *s = c->session.server;
    uint8_t out[256];
    if (s->tx != TX_IDLE)
        return open_portal(c) && internal_send(s, &hidden_sync, "");
    struct writer w = writer_of(out, sizeof(out));
    write_bind(c, s, NULL, CHECK_SNAPSHOT, &w);
    c->batch->checks.has_portal = true;
    return internal_send_with(s, &setup_messages, (struct slice){(const char *)out, w.n}, NULL);
}

static NOINLINE enum checked_query send_query(struct client *c, struct slice sql)
{
    struct server *s = c->session.server;
    struct check_plan p;
    const bool portal =
        check_choice_needs_portal(c) && c->batch->used == 0 && !c->batch->checks.is_shared;
    check_choice_plan(c, sql, &p);
    p.checks |= portal ? 1U << CHECK_SNAPSHOT : 0U;
    if (p.checks == 0)
        return QUERY_UNCHECKED;
    const struct check_points points = check_points_of(sql, params_backslash(c->session.reported));
    const bool prepares = !is_prepared(s, p.checks);
    if (points.n == 0 || (prepares && !can_prepare_ahead(c)))
        return QUERY_UNCHECKED;
    if ((prepares && !prepare_ahead(c, p.checks)) || (portal && !open_portal_ahead(c)) ||
        !answer_expect(s, PL_QUERY, NULL, &expect_unnamed))
        return QUERY_NO_ROOM;
    add_query(c, s, &p, sql, &points);
    read_history_expect(c);
    return QUERY_COLLECTED;
}

/* A Query that is too long to buffer runs on the primary, which has just locked the earlier tables. */
static bool check_ahead(struct client *c)
{
    if (c->on_replica || !c->txn.kept || c->txn.kept->seen.n_settled == 0 || !can_prepare_ahead(c))
        return true;
    return send_checks(c) && internal_send(c->session.server, &hidden_sync, "");
}

enum checked_query table_checks_send_query(struct client *c, const struct frame *f)
{
    struct slice sql;
    if (LIKELY(!check_choice_may_need(c)))
        return QUERY_UNCHECKED;
    if (f->total > c->input.view_n)
        return check_ahead(c) ? QUERY_UNCHECKED : QUERY_NO_ROOM;
    return decode_string(c->input.view + FRAME_HEADER, f->body_len, &sql) < 0 ? QUERY_UNCHECKED
                                                                              : send_query(c, sql);
}

/* -- shared sends ------------------------------------------------------------------------------ */

/* Returns the text of the request in client.in, or p = NULL if it is not a Query. */
static struct slice shared_query(const struct client *c)
{
    return c->in.p[0] == MSG_F_QUERY && c->in.n > FRAME_HEADER
               ? (struct slice){(const char *)c->in.p + FRAME_HEADER, c->in.n - FRAME_HEADER - 1}
               : (struct slice){0};
}

bool table_checks_plan_shared(struct client *c, struct server *s)
{
    struct batch_checks *k = &c->batch->checks;
    struct check_plan p = {0};
    if (c->session.loan)
        check_choice_plan(c, shared_query(c), &p);
    if (!is_prepared(s, p.checks))
        return false;
    k->shared = (uint8_t)p.checks;
    return true;
}

void table_checks_add_shared(struct client *c, struct server *s, size_t from)
{
    struct batch_checks *k = &c->batch->checks;
    struct gather *g = &c->w->gather;
    const struct slice sql = shared_query(c);
    struct check_points points = {0};
    struct check_plan p;
    k->is_shared = true;
    if (k->shared && sql.p)
        points = check_points_of(sql, params_backslash(c->session.reported));
    if (LIKELY(!k->shared) || (sql.p && points.n == 0)) {
        gather_ref(g, c->in.p + from, c->in.n - from);
        return;
    }
    check_choice_plan(c, sql, &p);
    if (sql.p) {
        add_query(c, s, &p, sql, &points);
        return;
    }
    gather_ref(g, c->in.p + from, c->in.n - from - FRAME_HEADER);
    add_messages(c, s, &p, has(p.checks, CHECK_NAMED) ? CHECK_NAMED : CHECK_LOCKED);
    gather_ref(g, c->in.p + c->in.n - FRAME_HEADER, FRAME_HEADER);
}

/* -- answers ----------------------------------------------------------------------------------- */

bool table_checks_take(struct client *c, uint8_t type, const uint8_t *body, size_t n)
{
    struct batch_checks *k = &c->batch->checks;
    const struct pl_entry *head = pipeline_head(&c->session.server->pl);
    if (!head || head->kind != PL_QUERY)
        return false;
    if (k->results_left > 0) {
        if (type == MSG_B_DATA_ROW)
            read_history_add(c, body, n);
        else if (type == MSG_B_COMMAND_COMPLETE)
            k->results_left--;
        return true;
    }
    k->completed += type == MSG_B_COMMAND_COMPLETE;
    for (unsigned i = 0; type == MSG_B_COMMAND_COMPLETE && i < k->points.n; i++)
        if (k->points.at[i].statements == k->completed)
            k->results_left = k->results[i];
    return false;
}

bool table_checks_failed(struct client *c, struct msg_error *m)
{
    struct batch *b = c->batch;
    const bool runs = b->checks.results_left > 0 || answer_next(c->session.server) == &expect_rows;
    b->checks.results_left = 0;
    if (!runs)
        return false;
    b->held_n = 0;
    /* The Query behind check_ahead() only says that the transaction has failed. */
    if (b->form == BATCH_SIMPLE && b->checks.points.n == 0)
        b->error = BATCH_MUTED;
    if (!slice_eq(m->sqlstate, "22P02"))
        return false;
    m->sqlstate = slice_of("40001");
    return true;
}
