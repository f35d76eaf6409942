#include "table_checks.h"

#include <string.h>
#include <sys/param.h>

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
#include "table_locks.h"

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

static const struct errresp unproven_error = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "a table that the transaction has read on a replica may have changed, and tanist "
               "cannot tell whether this statement reads it",
    .hint =
        "Run the transaction again. If the error repeats, SET tanist.route = 'primary' for it."};

static bool has(unsigned set, enum check check)
{
    return set >> check & 1;
}

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    read_history_add(client_of(s->lease), body, n);
}

static void on_flushed(struct server *s, const struct pl_entry *e)
{
    if (e->fate == PL_DONE)
        client_of(s->lease)->batch->checks.flushes--;
}

static const struct answer_ops expect_rows = {.row = on_row};
static const struct answer_ops expect_flushed = {.ended = on_flushed};
static const struct internal portal_setup = {
    .form = INTERNAL_MESSAGES,
    .answer = {.ended = setup_on_ended, .error = ANSWER_ERROR_FAILS_SETUP}};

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

static bool has_encoding(const struct client *c, const char *setting, const char *encoding)
{
    const char *value = params_get(params_said(c->session.reported), setting);
    return value && strcmp(value, encoding) == 0;
}

/* The points count characters of UTF-8. Any other encoding is taken to have one byte for each.
 * SQL_ASCII on either side turns the conversion off, so that the server's encoding counts. */
static void count_in_encoding(const struct client *c, struct check_points *points, size_t length)
{
    const bool is_converted = !has_encoding(c, "client_encoding", "SQL_ASCII") &&
                              !has_encoding(c, "server_encoding", "SQL_ASCII");
    if (has_encoding(c, is_converted ? "client_encoding" : "server_encoding", "UTF8"))
        return;
    for (struct check_point *p = points->at; p < points->at + points->n; p++) {
        p->characters = p->offset;
        p->end = p->end > 0 ? (uint32_t)length + 1 : 0;
    }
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
    k->points = *points;
    const struct check_point *last = points->n > 0 ? &points->at[points->n - 1] : NULL;
    if (last && UNLIKELY(last->characters != last->offset || (last->end && last->end != sql.n + 1)))
        count_in_encoding(c, &k->points, sql.n);
    for (unsigned i = 0; i < points->n; i++) {
        strbuf_reset(&text);
        k->results[i] = write_statements(c, s, p, i + 1 == points->n, &text);
        k->points.at[i].inserted = (uint32_t)text.n;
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
           answer_expect(s, PL_BIND_HIDDEN, NULL, &expect_rows);
}

/* The Close behind the last check gets the callbacks `last`. */
static bool send_messages(struct client *c, const struct check_plan *p,
                          const struct answer_ops *last)
{
    struct batch_checks *k = &c->batch->checks;
    struct server *s = c->session.server;
    for (enum check check = 0; check < CHECK_NR; check++) {
        const bool is_bound = check == CHECK_SNAPSHOT && k->has_portal;
        if (!has(p->checks, check))
            continue;
        if (!is_bound &&
            (!prepare(c, check) || !answer_expect(s, PL_BIND_HIDDEN, NULL, &expect_rows)))
            return false;
        add_messages(c, s, p, check);
        read_history_expect(c);
        if (!answer_expect(s, PL_EXECUTE_HIDDEN, NULL, &expect_rows) ||
            !answer_expect(s, PL_CLOSE_HIDDEN, NULL, p->checks >> check == 1 ? last : NULL))
            return false;
    }
    k->has_portal = false;
    return true;
}

/* Collects the checks of the reads since the last ones, ahead of a message of this type. */
static NOINLINE bool send_checks(struct client *c, uint8_t type)
{
    struct batch_checks *k = &c->batch->checks;
    struct check_plan p;
    check_choice_plan(c, (struct slice){0}, &p);
    k->has_read = false;
    k->flushes = (uint16_t)(k->flushes + (type == MSG_F_FLUSH && p.checks != 0));
    return send_messages(c, &p, type == MSG_F_FLUSH ? &expect_flushed : NULL);
}

static enum check_role role_of_bind(const struct client *c, const struct frame *f)
{
    const size_t have = (f->total < c->input.view_n ? f->total : c->input.view_n) - FRAME_HEADER;
    struct msg_bind m;
    if (decode_bind(c->input.view + FRAME_HEADER, have, f->body_len, &m) < 0)
        return CHECK_READS;
    const struct pstmt *st =
        m.statement.n > 0 ? session_statement(&c->session, m.statement) : c->session.unnamed;
    return st ? check_points_role((struct slice){st->sql, st->sql_len}, st->syntax) : CHECK_READS;
}

static bool precede_bind(struct client *c, const struct frame *f)
{
    struct batch_checks *k = &c->batch->checks;
    const enum check_role role = role_of_bind(c, f);
    k->is_blind = role != CHECK_READS;
    if (role == CHECK_READS) {
        k->has_read = k->may_resume = true;
        k->lacks_rows |= !c->on_replica && check_choice_cannot_follow(c);
        return !check_choice_needs_portal(c) || open_portal(c);
    }
    const bool is_due = role != CHECK_BLIND || (c->batch->facts & FACT_DROPS_PREPARED);
    const bool sent = !is_due || !k->has_read || send_checks(c, f->type);
    k->ended |= role == CHECK_ENDS;
    return sent;
}

bool table_checks_precede(struct client *c, const struct frame *f)
{
    struct batch_checks *k = &c->batch->checks;
    struct msg_execute m;
    if (LIKELY(!check_choice_may_need(c)))
        return true;
    switch (f->type) {
    case MSG_F_BIND:
        return precede_bind(c, f);
    case MSG_F_EXECUTE:
        k->has_read |= !k->is_blind;
        k->is_blind = false;
        k->may_resume = k->has_portal &&
                        decode_execute(c->input.view + FRAME_HEADER, f->body_len, &m) == 0 &&
                        m.max_rows > 0;
        return true;
    case MSG_F_PARSE:
    case MSG_F_DESCRIBE:
    case MSG_F_CLOSE:
        return true;
    default:
        /* The check's portal runs once, and the statement's functions may plan for later rows. */
        if (f->type == MSG_F_FLUSH && k->has_portal && k->may_resume)
            return true;
        return !k->has_read || c->session.server->pl.skipping || send_checks(c, f->type);
    }
}

/* -- a Query ----------------------------------------------------------------------------------- */

static const struct internal hidden_sync = {.form = INTERNAL_SYNC};

/* A Sync keeps an error from skipping the Query. Amid extended messages it would end their batch. */
static bool end_ahead(struct client *c)
{
    return c->batch->used > 0 || internal_send(c->session.server, &hidden_sync, "");
}

/* A Parse takes a snapshot, which a failed transaction cannot and SET TRANSACTION must precede. */
static bool can_prepare_ahead(const struct client *c)
{
    return c->session.tx != TX_FAILED && !(c->batch->facts & FACT_SET_TRANSACTION);
}

static bool prepare_ahead(struct client *c, unsigned set)
{
    for (enum check check = 0; check < CHECK_NR; check++)
        if (has(set, check) && !prepare(c, check))
            return false;
    return end_ahead(c);
}

/* Outside of a block the portal must not be followed by a Sync, so it goes as pipelined setup. */
static bool open_portal_ahead(struct client *c)
{
    struct server *s = c->session.server;
    uint8_t out[256];
    if (s->tx != TX_IDLE || c->batch->used > 0)
        return open_portal(c) && end_ahead(c);
    struct writer w = writer_of(out, sizeof(out));
    write_bind(c, s, NULL, CHECK_SNAPSHOT, &w);
    c->batch->checks.has_portal = true;
    return internal_send_with(s, &portal_setup, (struct slice){(const char *)out, w.n}, NULL);
}

static bool follow_query(struct client *c, const struct check_plan *p)
{
    static const struct internal sync = {.form = INTERNAL_SYNC, .answer.ends_batch = true};
    c->batch->checks.is_followed = true;
    return send_messages(c, p, NULL) && internal_send(c->session.server, &sync, "");
}

/* Decides about a request that cannot take its checks. The Query in its place fails as a check does. */
static enum checked_query send_without_checks(struct client *c)
{
    struct batch_checks *k = &c->batch->checks;
    k->lacks_rows = !c->on_replica;
    if (k->is_preceded || !check_choice_is_required(c))
        return QUERY_UNCHECKED;
    if (!answer_expect(c->session.server, PL_QUERY, NULL, &expect_unnamed))
        return QUERY_NO_ROOM;
    struct writer w = gather_writer(&c->w->gather, 128);
    encode_query(&w, "SELECT 'tanist: a statement cannot be checked'::pg_catalog.int4");
    gather_wrote(&c->w->gather, &w);
    read_history_expect(c);
    k->is_refused = true;
    return QUERY_COLLECTED;
}

static NOINLINE enum checked_query send_query(struct client *c, struct slice sql)
{
    struct server *s = c->session.server;
    struct check_plan p;
    const bool portal = check_choice_needs_portal(c) && !c->batch->checks.is_shared;
    check_choice_plan(c, sql, &p);
    const bool beyond_end = has(p.checks, CHECK_SNAPSHOT) && (c->batch->facts & BATCH_CHAINS);
    p.checks |= portal ? 1U << CHECK_SNAPSHOT : 0U;
    if (p.checks == 0)
        return QUERY_UNCHECKED;
    struct check_points points =
        check_points_of(sql, params_syntax(c->session.reported), beyond_end);
    if (points.n == 0)
        return QUERY_UNCHECKED;
    const bool follows =
        points.keeps_locks && !c->session.loan && check_choice_takes_request_behind(c);
    points.n = (uint8_t)(points.n - follows);
    const bool prepares = (points.n > 0 || portal) && !is_prepared(s, p.checks);
    if (points.overflowed || (prepares && !can_prepare_ahead(c)))
        return send_without_checks(c);
    if ((prepares && !prepare_ahead(c, p.checks)) || (portal && !open_portal_ahead(c)) ||
        !answer_expect(s, PL_QUERY, NULL, &expect_unnamed))
        return QUERY_NO_ROOM;
    add_query(c, s, &p, sql, &points);
    read_history_expect(c);
    return !follows || follow_query(c, &p) ? QUERY_COLLECTED : QUERY_NO_ROOM;
}

/* Returns true if the transaction ends before the request reads anything. */
static bool ends_first(const struct client *c)
{
    if (c->input.view_n <= FRAME_HEADER || c->input.view[0] != MSG_F_QUERY)
        return c->batch->first & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK);
    const size_t n = MIN(c->input.view_n - FRAME_HEADER, be32(c->input.view + 1) - 4);
    const struct slice head = {(const char *)c->input.view + FRAME_HEADER, n};
    return check_points_role(head, params_syntax(c->session.reported)) == CHECK_ENDS;
}

bool table_checks_send_ahead(struct client *c)
{
    static const struct internal check = {
        .answer = {.error = ANSWER_ERROR_FAILS_SETUP, .own_error = &unproven_error}};
    if (LIKELY(!c->txn.read_only) || c->on_replica || c->session.tx != TX_OPEN ||
        !check_choice_is_required(c) || !check_choice_cannot_follow(c))
        return true;
    c->batch->checks.is_preceded = true;
    return ends_first(c) || table_locks_send_seen(c, &check);
}

enum checked_query table_checks_send_query(struct client *c, const struct frame *f)
{
    struct slice sql;
    if (LIKELY(!check_choice_may_need(c)) || c->session.loan == LOAN_GATED)
        return QUERY_UNCHECKED;
    if (UNLIKELY(check_choice_cannot_follow(c)))
        return send_without_checks(c);
    if (f->type != MSG_F_QUERY ||
        decode_string(c->input.view + FRAME_HEADER, f->body_len, &sql) < 0)
        return QUERY_UNCHECKED;
    return send_query(c, sql);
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
        points = check_points_of(sql, params_syntax(c->session.reported), false);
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

const struct errresp *table_checks_failed(struct client *c, struct msg_error *m)
{
    struct batch *b = c->batch;
    const struct answer_ops *ops = answer_next(c->session.server);
    const bool runs = b->checks.results_left > 0 || b->checks.is_refused || ops == &expect_rows;
    const bool is_denied = slice_eq(m->sqlstate, "42501");
    /* The catalog shows a REVOKE only after a while. */
    if (is_denied && (runs || ops == &portal_setup.answer))
        c->group->checks_denied_until = worker_now() + WORKER_LEARNED_FOR;
    b->checks.results_left = 0;
    if (!runs)
        return NULL;
    b->held_n = 0;
    if (!is_denied && !slice_eq(m->sqlstate, "22P02"))
        return NULL;
    m->sqlstate = slice_of("40001");
    return is_denied || b->checks.is_refused ? &unproven_error : &table_checks_error;
}

bool table_checks_are_moot(const struct client *c)
{
    const struct server *s = c->session.server;
    return c->batch->checks.is_followed && c->batch->error != BATCH_FINE && pipeline_hidden(&s->pl);
}
