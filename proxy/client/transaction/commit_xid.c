#include "commit_xid.h"

#include "proxy/session/prepared/prepare.h"

#include <string.h>

#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"

enum { READY_LEN = FRAME_HEADER + 1 };
enum { TXID_CURRENT_IF_ASSIGNED = 3348 }; /* pg_proc.dat; the same in every version */

/* 0: none, so that every answer has the same length. */
static const char XID_SQL[] = "SELECT coalesce(pg_catalog.txid_current_if_assigned(), 0)";

/* Reads a binary int8 with its length, and NULL as 0. Returns false for anything else. */
static bool read_xid(const uint8_t *body, size_t n, uint64_t *xid)
{
    struct reader r = reader_of(body, n);
    const uint32_t len = read_u32(&r);
    const uint64_t high = read_u32(&r);
    *xid = len == 8 ? high << 32 | read_u32(&r) : 0;
    return len == 8 || len == UINT32_MAX;
}

static void on_value(struct server *s, const uint8_t *body, size_t n)
{
    struct batch *b = client_of(s->lease)->batch;
    if (read_xid(body, n, &b->xid) && b->xid == 0)
        b->commit = BATCH_EMPTY;
}

static void on_block_xid(struct server *s, const uint8_t *body, size_t n)
{
    (void)read_xid(body, n, &client_of(s->lease)->tx.xid);
}

/* A row begins with the number of its columns. */
static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    if (n >= 2)
        on_value(s, body + 2, n - 2);
}

/* After an error of the call, such as a timeout, the COMMIT behind it rolls back. */
static const struct internal xid_call = {
    .form = INTERNAL_CALL, .answer = {.row = on_value, .error = ANSWER_ERROR_FAILS_BATCH}};
static const struct internal xid_before_sync = {
    .form = INTERNAL_CALL, .answer = {.row = on_block_xid, .error = ANSWER_ERROR_FAILS_BATCH}};
static const struct internal xid_behind_query = {
    .form = INTERNAL_CALL,
    .answer = {.row = on_block_xid, .error = ANSWER_ERROR_FAILS_BATCH, .ends_batch = true}};
static const struct internal xid_fetch = {.form = INTERNAL_FETCH, .answer.row = on_row};

static bool wanted(const struct client *c, enum commit_resolution at_least)
{
    return c->w->conf->repl.failover.commit_resolution >= (int)at_least && !c->on_replica;
}

/* The id is needed only if the server is lost, so it may lie in the socket until the commit is done: then one read takes all. A
 * session that is bound may LISTEN, and a notification is shorter than any answer. */
static void read_at_once(struct client *c, int least)
{
    struct server *s = c->session.server;
    if (s->in.n == 0 && s->forward_left == 0 && !session_is_bound(&c->session))
        stream_expect(&s->st, least);
}

/* Has the client sent all of its batch? */
static bool is_whole(const struct client *c)
{
    static const uint8_t sync[] = {MSG_F_SYNC, 0, 0, 0, 4};
    return c->input.view[0] == MSG_F_QUERY ||
           (c->input.view_n >= sizeof(sync) &&
            !memcmp(c->input.view + c->input.view_n - sizeof(sync), sync, sizeof(sync)));
}

static bool send_xid_call(struct client *c, const struct internal *what)
{
    uint8_t call[32];
    struct writer w = writer_of(call, sizeof(call));
    encode_function_call(&w, TXID_CURRENT_IF_ASSIGNED);
    return internal_send_with(c->session.server, what, (struct slice){(char *)call, w.n}, NULL);
}

/* Returns true if the call should follow the batch. A call takes a snapshot, so the batch must have
 * taken one. It would also break a COPY, and commit a transaction that has no BEGIN. */
static bool asks_in_block(const struct client *c)
{
    const struct batch *b = c->batch;
    const struct server *s = c->session.server;
    if (LIKELY(!b->may_assign_xid) || c->tx.xid != 0)
        return false;
    const bool in_block = c->session.tx == TX_IDLE ? (b->each & CLASS_TX_BEGIN) != 0
                                                   : c->session.tx == TX_OPEN && !c->tx.implicit;
    return in_block && !b->read && !txn_read_only(&c->txn) &&
           !(b->each & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK)) && !(b->facts & FACT_COPIES) &&
           !s->pl.skipping && s->copy == COPY_NOT && wanted(c, RESOLVE_TRANSACTIONS);
}

bool client_xid_follow_query(struct client *c, const struct frame *f)
{
    /* Extended messages before the Query may have failed, and then the server skips it. */
    if (!asks_in_block(c) || c->batch->used > 0 || f->total > c->input.view_n)
        return true;
    return send_xid_call(c, &xid_behind_query);
}

void client_xid_forget(struct client *c)
{
    c->tx.xid = 0;
}

bool client_xid_precede(struct client *c)
{
    struct batch *b = c->batch;
    if (LIKELY(((b->bits | b->parsed_bits) & ~(unsigned)CLASS_READ) != CLASS_TX_COMMIT) ||
        c->session.tx != TX_OPEN || !c->session.tx_wrote || !wanted(c, RESOLVE_TRANSACTIONS))
        return true;
    if (c->tx.xid != 0) {
        b->xid = c->tx.xid;
        b->learned = c->tx.xid_valid_at;
        return true;
    }
    if (!send_xid_call(c, &xid_call))
        return false;
    b->learned = worker_now();
    if (is_whole(c)) /* the id, ReadyForQuery, and something of what answers the COMMIT */
        read_at_once(c, FRAME_HEADER + 4 + 8 + READY_LEN + 1);
    return true;
}

/* Severity twice, code, text, file, line and routine, and ReadyForQuery: no error is shorter. */
enum { ERROR_LEAST = 72 };

/* Bytes that will come at least, if the only thing to execute is a write; what is owed last is our query. */
static int answer_least(const struct pipeline *p)
{
    int n = READY_LEN;
    for (uint32_t i = 0; i < p->n; i++) {
        const uint8_t kind = pipeline_at(p, i)->kind;
        if (kind == PL_EXECUTE)
            n += FRAME_HEADER + (int)sizeof("MERGE 0");
        else if (kind == PL_EXECUTE_HIDDEN) /* a row of one int8, PortalSuspended */
            n += FRAME_HEADER + 2 + 4 + 8 + FRAME_HEADER;
        else if (kind != PL_CLOSE_FAKE)
            n += FRAME_HEADER;
    }
    return n < ERROR_LEAST ? n : ERROR_LEAST;
}

/* Bind and Execute of the query, which each server learns once; and Flush, which sends all that has been answered before
 * the commit begins. */
static bool ask(struct client *c)
{
    if (!session_prepare_run(&c->session, SID_XID, XID_SQL, &xid_fetch))
        return false;
    c->batch->learned = worker_now();
    if (c->batch->asked == 1 && c->batch->reason == REASON_DML)
        read_at_once(c, answer_least(&c->session.server->pl));
    return true;
}

bool client_xid_before_sync(struct client *c)
{
    const struct batch *b = c->batch;
    /* An Execute without its Bind may run any statement. */
    if (asks_in_block(c))
        return b->asked != b->n_statements || send_xid_call(c, &xid_before_sync);
    if (LIKELY(b->read) || c->session.tx != TX_IDLE || !(b->bits & (CLASS_WRITE | CLASS_UNKNOWN)) ||
        (b->bits & (CLASS_TX | CLASS_SESSION)) || b->asked == 0 ||
        (b->facts & (BATCH_PARTIAL | FACT_COPIES)) || (c->session.defines & DEFINES_NUMBERS) ||
        c->session.touches || c->session.server->pl.skipping ||
        c->session.server->copy != COPY_NOT || !wanted(c, RESOLVE_ALL))
        return true;
    return ask(c);
}

/* Begins with the command itself: EXPLAIN and WITH may return rows. */
static bool is_command(const char *sql)
{
    static const char *const words[] = {"insert", "update", "delete", "merge"};
    sql += strspn(sql, " \t\r\n");
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        const size_t n = strlen(words[i]);
        if (!strncasecmp(sql, words[i], n) && (sql[n] == ' ' || sql[n] == '\n' || sql[n] == '\t'))
            return true;
    }
    return false;
}

/* What it returns would be described before it has run, and an error come behind that; what a rule returns would not be sent
 * at all, and a deferred trigger would run without a current query. A parameter would be an error in a Query; a dollar may be one. */
static bool is_plain(const struct client *c, const char *sql, size_t n)
{
    const struct catalog_ref *cat = c->group->catalog;
    return cat && !(cat->cat.facts & CATALOG_FACT_RULES) && is_command(sql) &&
           !memchr(sql, '$', n) && !strcasestr(sql, "returning");
}

bool client_xid_converts(const struct client *c, const struct frame *f)
{
    const struct batch *b = c->batch;
    return f->type == 'Q' && c->session.tx == TX_IDLE && b->reason == REASON_DML &&
           !c->requests.continues_pipeline && b->n_statements == 1 &&
           !(b->bits & (CLASS_TX | CLASS_SESSION)) && !c->session.touches &&
           wanted(c, RESOLVE_ALL) && f->total <= c->input.view_n &&
           is_plain(c, (const char *)c->input.view + FRAME_HEADER, f->body_len);
}

/* Notices of the planner belong to the client's Query. */
static const struct answer_ops expect_bound = {.passes_notices = true};

bool client_xid_convert(struct client *c, const struct frame *f)
{
    struct gather *g = &c->w->gather;
    struct server *s = c->session.server;
    const struct slice sql = {(const char *)c->input.view + FRAME_HEADER, f->body_len};
    struct writer w = gather_writer(g, 16);
    encode_header(&w, 'P', (uint32_t)(1 + sql.n + 2)); /* its NUL is the text's end */
    write_cstr(&w, "");
    gather_wrote(g, &w);
    gather_ref(g, sql.p, sql.n);
    w = gather_writer(g, 64);
    write_u16(&w, 0);
    encode_bind_head(&w, "", "", ENCODE_BIND_REST_EMPTY);
    encode_bind_rest_empty(&w);
    encode_execute(&w, "", 0);
    gather_wrote(g, &w);
    c->batch->form = BATCH_CONVERTED;
    if (!answer_expect(s, PL_PARSE_HIDDEN, NULL, &expect_converted) ||
        !answer_expect(s, PL_BIND_HIDDEN, NULL, &expect_bound) ||
        !answer_expect(s, PL_EXECUTE, NULL, NULL) || !ask(c) ||
        !answer_expect(s, PL_SYNC, NULL, NULL))
        return false;
    w = gather_writer(g, 8);
    encode_empty(&w, MSG_F_SYNC);
    gather_wrote(g, &w);
    return true;
}

bool client_xid_commits(const struct client *c)
{
    const struct batch *b = c->batch;
    return b->xid != 0 ||
           (batch_xid_asked(c->batch, c->session.tx) && c->session.server &&
            stream_holds_back(&c->session.server->st)) ||
           (c->session.tx == TX_OPEN && batch_opened(b) && b->bits == CLASS_TX_COMMIT);
}
