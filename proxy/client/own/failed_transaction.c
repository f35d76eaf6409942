#include "failed_transaction.h"

#include "replication/base/bug.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"
#include "setting_undo.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/transaction/transaction.h"

/* The statements that PostgreSQL runs in a failed transaction, as bits. */
enum exit {
    EXIT_NONE = 0,
    EXIT_ROLLBACK = 1,
    EXIT_COMMIT = 2,
    /* AND CHAIN; it is combined with EXIT_ROLLBACK or EXIT_COMMIT. */
    EXIT_CHAIN = 4,
    EXIT_TO_SAVEPOINT = 8,
    /* Further statements follow in the same Query. */
    EXIT_MORE = 16,
    /* The text is empty, as in a driver's ping. */
    EXIT_PING = 32
};

static void refuse(struct client *c)
{
    static const struct errresp failed = {
        .code = ERRRESP_IN_FAILED_TRANSACTION,
        .message =
            "current transaction is aborted, commands ignored until end of transaction block"};
    client_say(c, txn_report_loss(c) ? &client_lost_transaction : &failed);
}

/* A ping would fail on a direct connection, and its program may believe that it holds a lock. Drivers
 * hide this error, so it does not count as the report of the loss. */
static void fail_ping(struct client *c)
{
    if (c->tx.end == TX_REFUSED)
        refuse(c);
    else
        client_say(c, &client_lost_transaction);
}

static void classify(const struct client *c, struct slice sql, struct classification *k)
{
    const struct classify_opts opts = {.syntax = params_syntax(c->session.reported)};
    classify_sql(sql, NULL, &opts, k);
}

/* Returns the bits of enum exit for the text's first statement. */
static unsigned exit_of(struct slice sql, const struct classification *k)
{
    if (k->empty)
        return EXIT_PING;
    const unsigned rest = k->n_statements > 1 ? EXIT_MORE : k->tx.chain ? EXIT_CHAIN : 0U;
    if (k->first & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK))
        return (k->first & CLASS_TX_COMMIT ? EXIT_COMMIT : EXIT_ROLLBACK) | rest;
    struct lexer lx;
    lex_init(&lx, sql, LEX_STANDARD);
    const struct lex_token word = lex_next(&lx);
    return k->first == CLASS_TX_SAVEPOINT && lex_is(&word, "rollback") ? EXIT_TO_SAVEPOINT
                                                                       : EXIT_NONE;
}

static unsigned exit_of_text(const struct client *c, struct slice sql)
{
    struct classification k;
    classify(c, sql, &k);
    return k.empty || k.n_statements == 1 ? exit_of(sql, &k) : EXIT_NONE;
}

static unsigned exit_of_statement(struct client *c, struct slice name)
{
    const struct pstmt *p = session_statement(&c->session, name);
    return p ? exit_of_text(c, (struct slice){p->sql, p->sql_len}) : EXIT_NONE;
}

static bool defer_again(struct client *c)
{
    c->answers.bound = EXIT_NONE;
    c->answers.awaits_sync = false;
    client_say_undone(c);
    setting_undo_abort(c);
    if (txn_defer_lost(c))
        return true;
    client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory to begin the transaction", NULL);
    return false;
}

bool client_end_lost(struct client *c, bool chains)
{
    BUG_ON(c->tx.end == TX_KEPT);
    if (!chains) {
        c->answers.bound = EXIT_NONE;
        c->answers.awaits_sync = false;
        setting_undo_abort(c);
        txn_end_lost(c);
        return true;
    }
    if (!defer_again(c))
        return false;
    txn_chain_lost(c);
    return true;
}

/* Returns true if the statement may end the lost transaction. Otherwise sends an error. */
static bool may_end(struct client *c, unsigned kind)
{
    static const struct errresp no_savepoint = {.code = ERRRESP_INVALID_SAVEPOINT,
                                                .message = "savepoint does not exist"};
    if (kind == EXIT_TO_SAVEPOINT && c->tx.end == TX_REFUSED && !c->tx.is_nested) {
        client_say(c, &no_savepoint);
        return false;
    }
    /* The savepoint is lost too. Frameworks report this error in place of the first one, so it must
     * name the loss again. */
    if (kind == EXIT_TO_SAVEPOINT) {
        (void)txn_report_loss(c);
        client_say(c, &client_lost_transaction);
        return false;
    }
    /* PostgreSQL answers the COMMIT of a failed transaction with the tag ROLLBACK. A client that
     * has received no error yet would mistake that for success, so its COMMIT fails. */
    const bool commit_fails = (kind & EXIT_COMMIT) && c->tx.end == TX_LOST;
    if (kind != EXIT_NONE && !commit_fails)
        return true;
    refuse(c);
    if (commit_fails)
        (void)client_end_lost(c, false);
    return false;
}

static void end_transaction(struct client *c, unsigned kind)
{
    client_say_done(c, "ROLLBACK");
    (void)client_end_lost(c, kind & EXIT_CHAIN);
}

/* Answers a Query in a lost transaction. Returns false if a server must run it instead; the
 * transaction is then begun and failed again on that server. */
static bool on_query(struct client *c, const uint8_t *body, size_t n)
{
    struct slice sql;
    struct classification k = {0};
    unsigned kind = EXIT_NONE;
    if (decode_string(body, n, &sql) == 0) {
        classify(c, sql, &k);
        kind = exit_of(sql, &k);
    }
    if (kind == EXIT_PING && c->tx.end == TX_REFUSED) {
        client_say_empty(c, MSG_B_EMPTY_QUERY_RESPONSE);
    } else if (kind == EXIT_PING) {
        fail_ping(c);
    } else if (may_end(c, kind)) {
        if (kind & EXIT_MORE) {
            (void)defer_again(c);
            return false;
        }
        end_transaction(c, kind);
    }
    if (c->state != CLIENT_CLOSED)
        client_send_ready(c);
    return true;
}

static void skip(struct client *c)
{
    refuse(c);
    c->answers.skip = SKIP_TO_SYNC;
}

/* Returns true if a failed transaction takes such a statement. Otherwise fails the batch. */
static bool admit(struct client *c, unsigned kind)
{
    if (kind != EXIT_NONE && kind != EXIT_PING)
        return true;
    if (kind == EXIT_PING)
        fail_ping(c);
    else
        refuse(c);
    c->answers.skip = SKIP_TO_SYNC;
    return false;
}

static int on_parse(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_parse m;
    if (decode_parse(body, n, &m) < 0)
        return ERR_PROTO;
    if (!admit(c, exit_of_text(c, m.sql)))
        return 0;
    if (!session_parse_locally(&c->session, &m))
        return ERR_NOMEM;
    client_say_empty(c, MSG_B_PARSE_COMPLETE);
    return 0;
}

static int on_bind(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_bind m;
    if (decode_bind(body, n, n, &m) < 0)
        return ERR_PROTO;
    const unsigned kind = exit_of_statement(c, m.statement);
    c->answers.bound = admit(c, kind) ? (uint8_t)kind : EXIT_NONE;
    if (c->answers.bound != EXIT_NONE)
        client_say_empty(c, MSG_B_BIND_COMPLETE);
    return 0;
}

static int on_describe(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_target m;
    if (decode_target(body, n, &m) < 0)
        return ERR_PROTO;
    if (!admit(c, m.kind == 'S' ? exit_of_statement(c, m.name) : c->answers.bound))
        return 0;
    if (m.kind == 'S')
        client_say_no_parameters(c);
    client_say_empty(c, MSG_B_NO_DATA);
    return 0;
}

static int on_close(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_target m;
    if (decode_target(body, n, &m) < 0)
        return ERR_PROTO;
    if (m.kind == 'S')
        session_close_locally(&c->session, m.name);
    client_say_empty(c, MSG_B_CLOSE_COMPLETE);
    return 0;
}

static int on_extended(struct client *c, const struct frame *f, const uint8_t *body)
{
    switch (f->type) {
    case 'P':
        return on_parse(c, body, f->body_len);
    case 'B':
        return on_bind(c, body, f->body_len);
    case 'D':
        return on_describe(c, body, f->body_len);
    case 'C':
        return on_close(c, body, f->body_len);
    case 'E':
        if (may_end(c, c->answers.bound))
            end_transaction(c, c->answers.bound);
        else
            c->answers.skip = SKIP_TO_SYNC;
        return 0;
    case 'F':
        refuse(c);
        client_send_ready(c);
        return 0;
    default: /* Flush */
        return 0;
    }
}

/* The Query that the error answered already. */
static struct step drop_query(struct client *c, const struct frame *f, size_t n)
{
    c->answers.skip = SKIP_NOTHING;
    input_drop_rest(&c->input, f->total > n ? f->total - (uint32_t)n : 0);
    client_send_ready(c);
    return step_used(f->total > n ? n : f->total);
}

struct step client_lost_request(struct client *c, const struct frame *f)
{
    const size_t n = c->input.view_n;
    if (c->tx.end == TX_LOST_DISCONNECTS) {
        client_disconnect_lost(c);
        return step_stops(STEP_CLOSED);
    }
    if (c->answers.skip == SKIP_QUERY)
        return drop_query(c, f, n);
    const bool skipping = c->answers.skip == SKIP_TO_SYNC && f->type != MSG_F_SYNC;
    if (f->total > n) {
        /* A longer message is not a ROLLBACK. */
        if (!skipping && f->total <= CLIENT_INSPECT_MAX)
            return step_stops(STEP_NEEDS_INPUT);
        input_drop_rest(&c->input, f->total - (uint32_t)n);
        if (f->type == MSG_F_QUERY && !skipping) {
            refuse(c);
            client_send_ready(c);
        } else if (!skipping) {
            skip(c);
        }
        return step_used(n);
    }
    if (skipping)
        return step_used(f->total);
    /* Some drivers ping with a lone Sync. Others send one ahead of the ROLLBACK that follows an error. */
    const bool pings = !c->answers.awaits_sync && !c->answers.skip && c->tx.end == TX_LOST;
    c->answers.awaits_sync = f->type != MSG_F_SYNC && f->type != MSG_F_QUERY;
    if (f->type == MSG_F_SYNC) {
        if (pings)
            fail_ping(c);
        c->answers.skip = SKIP_NOTHING;
        client_send_ready(c);
    } else if (f->type == MSG_F_QUERY) {
        if (!on_query(c, c->input.view + FRAME_HEADER, f->body_len))
            return step_stops(STEP_RESTART);
    } else if (on_extended(c, f, c->input.view + FRAME_HEADER) < 0) {
        skip(c);
    }
    return c->state == CLIENT_CLOSED ? step_stops(STEP_CLOSED) : step_used(f->total);
}
