#include "failed_transaction.h"

#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"
#include "proxy/client/transaction/transaction.h"

static void refuse(struct client *c)
{
    static const struct errresp failed = {
        .code = ERRRESP_IN_FAILED_TRANSACTION,
        .message =
            "current transaction is aborted, commands ignored until end of transaction block"};
    client_say(c, txn_report_loss(c) ? &client_lost_transaction : &failed);
}

static enum client_parsed end_of(const struct classification *k)
{
    if (k->n_statements != 1)
        return PARSED_OTHER;
    return k->bits == CLASS_TX_ROLLBACK ? PARSED_ROLLBACK
           : k->bits == CLASS_TX_COMMIT ? PARSED_COMMIT
                                        : PARSED_OTHER;
}

static void end_transaction(struct client *c)
{
    client_say_done(c, "ROLLBACK");
    txn_end_lost(c);
}

/* PostgreSQL answers ROLLBACK to the COMMIT of a transaction that has failed, and no error: its client has received one
 * before. If ours has not, this is the moment, or it would take the transaction for committed. */
static void refuse_commit(struct client *c)
{
    refuse(c);
    txn_end_lost(c);
}

static void classify(struct client *c, struct slice sql, struct classification *k)
{
    const struct classify_opts opts = {.backslash = params_backslash(c->session.reported)};
    classify_sql(sql, NULL, &opts, k);
}

static void on_query(struct client *c, const uint8_t *body, size_t n)
{
    struct slice sql;
    struct classification k;
    if (decode_string(body, n, &sql) < 0) {
        refuse(c);
        client_send_ready(c);
        return;
    }
    classify(c, sql, &k);
    const enum client_parsed end = end_of(&k);
    if (end == PARSED_COMMIT && c->tx.end == TX_LOST) {
        refuse_commit(c);
    } else if (end != PARSED_OTHER) {
        end_transaction(c);
    } else if (k.empty) {
        client_say_empty(c, MSG_B_EMPTY_QUERY_RESPONSE);
    } else {
        refuse(c);
    }
    client_send_ready(c);
}

static void skip(struct client *c)
{
    refuse(c);
    c->answers.skip = SKIP_TO_SYNC;
}

static int on_parse(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_parse m;
    struct classification k;
    if (decode_parse(body, n, &m) < 0)
        return ERR_PROTO;
    classify(c, m.sql, &k);
    c->answers.parsed = (uint8_t)end_of(&k);
    if (c->answers.parsed == PARSED_OTHER) {
        skip(c);
        return 0;
    }
    if (!session_parse_locally(&c->session, &m))
        return ERR_NOMEM;
    client_say_empty(c, MSG_B_PARSE_COMPLETE);
    return 0;
}

static int on_bind(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_bind m;
    struct classification k;
    if (decode_bind(body, n, n, &m) < 0)
        return ERR_PROTO;
    const struct pstmt *p = session_statement(&c->session, m.statement);
    c->answers.parsed = PARSED_OTHER;
    if (p) {
        classify(c, (struct slice){p->sql, p->sql_len}, &k);
        c->answers.parsed = (uint8_t)end_of(&k);
    }
    if (c->answers.parsed != PARSED_OTHER)
        client_say_empty(c, MSG_B_BIND_COMPLETE);
    else
        skip(c);
    return 0;
}

static int on_describe(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_target m;
    if (decode_target(body, n, &m) < 0)
        return ERR_PROTO;
    if (c->answers.parsed == PARSED_OTHER) {
        skip(c);
        return 0;
    }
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
        if (c->answers.parsed == PARSED_COMMIT && c->tx.end == TX_LOST) {
            refuse_commit(c);
            c->answers.skip = SKIP_TO_SYNC;
        } else if (c->answers.parsed != PARSED_OTHER)
            end_transaction(c);
        else
            skip(c);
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
    if (f->type == MSG_F_SYNC) {
        c->answers.skip = SKIP_NOTHING;
        client_send_ready(c);
    } else if (f->type == MSG_F_QUERY) {
        on_query(c, c->input.view + FRAME_HEADER, f->body_len);
    } else if (on_extended(c, f, c->input.view + FRAME_HEADER) < 0) {
        skip(c);
    }
    return step_used(f->total);
}
