#include "deferred_begin.h"

#include "proxy/core/sql/lone_command.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/local_statements.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/machine.h"
#include "inspect.h"
#include "transaction_node.h"

/* A statement that is answered here. */
struct own_command {
    struct slice sql;
    /* Extended messages have a statement. A Query has none. */
    struct pstmt *stmt;
    struct lone_command messages;
    /* The client's batch goes on behind it. */
    bool leads;
};

static void answer(struct client *c, const struct own_command *command, const char *tag, uint8_t tx)
{
    uint8_t out[BEGIN_ANSWER_MAX];
    struct writer w = writer_of(out, sizeof(out));
    if (!command->stmt) {
        session_set_unnamed(&c->session, NULL);
    } else {
        if (command->messages.name.n == 0) {
            session_set_unnamed(&c->session, command->stmt);
            encode_empty(&w, MSG_B_PARSE_COMPLETE);
            c->group->stats.client_parses++;
        }
        encode_empty(&w, MSG_B_BIND_COMPLETE);
        c->group->stats.binds++;
        if (command->messages.describes)
            encode_empty(&w, MSG_B_NO_DATA);
    }
    encode_command_complete(&w, tag);
    if (UNLIKELY(c->answers.notes.n > 0) && tx == TX_IDLE) {
        stream_send(&c->st, out, w.n);
        client_send_notes(c);
        w = writer_of(out, sizeof(out));
    }
    if (!command->leads)
        encode_ready(&w, tx);
    client_ready_since(c, worker_now());
    txn_set_status(c, tx, c->activity.ready_at);
    c->group->stats.queries++;
    client_batch_reset(c, false);
    if (tx == TX_OPEN && txn_starts_at_once(c))
        txn_start(c, START_AT_BEGIN, (struct slice){(const char *)out, w.n});
    else
        stream_send(&c->st, out, w.n);
}

static bool defer(struct client *c, const struct own_command *command)
{
    struct lexer lx;
    if (!txn_defer(c, command->sql))
        return false;
    if (!command->leads)
        client_replay_begin(c);
    lex_init(&lx, command->sql, LEX_STANDARD);
    const struct lex_token t = lex_next(&lx);
    answer(c, command, lex_is(&t, "start") ? "START TRANSACTION" : "BEGIN", TX_OPEN);
    return true;
}

static bool defer_modes(struct client *c, const struct own_command *command)
{
    if (!txn_defer_modes(c, command->sql))
        return false;
    answer(c, command, "SET", TX_OPEN);
    return true;
}

/* Who listens receives at its end what others have sent meanwhile, and the end of a local setting is reported: a server ends such
 * a transaction. */
static bool end_deferred(struct client *c, const struct own_command *command)
{
    const struct batch *b = c->batch;
    if (b->tx.chain || c->session.subs.count > 0 || local_any(c) || txn_has(&c->txn, TXN_USED))
        return false;
    const bool commits = b->bits == CLASS_TX_COMMIT && c->session.tx == TX_OPEN;
    if (txn_has(&c->txn, TXN_LENT_LAST))
        txn_count(c, worker_now() - c->tx.since);
    if (UNLIKELY(c->own.undo != NULL))
        setting_undo_settle(c, TX_IDLE);
    txn_learn(c, TX_IDLE);
    txn_note_batch(c, TX_IDLE);
    txn_forget(c);
    session_transaction_ends(&c->session, true);
    client_replay_free(c);
    answer(c, command, commits ? "COMMIT" : "ROLLBACK", TX_IDLE);
    return true;
}

/* A named statement that was prepared just now gets a server at once. Its program may prepare the next statement in a call that
 * blocks all of its connections (pgbench -M prepared), and must not wait for a server that only they can free. */
static bool take_statement(struct client *c, struct pstmt *stmt, struct own_command *command)
{
    const struct slice name = command->messages.name;
    const struct named *n = name.n > 0 ? named_find(&c->session.named, name) : NULL;
    if (!stmt || stmt->n_types > 0 || stmt->cls.n_statements != 1 ||
        c->requests.continues_pipeline ||
        (name.n > 0 && (!n || n->batch_no == c->session.batch_no)))
        return false;
    command->stmt = stmt;
    command->sql = (struct slice){stmt->sql, stmt->sql_len};
    c->batch->tx = stmt->cls.tx;
    return true;
}

/* pgJDBC sends its BEGIN that way. */
static size_t answer_leading(struct client *c, size_t end)
{
    struct own_command command = {.leads = true};
    const struct msg_parse *parse = &command.messages.parse;
    const size_t n = lone_command_leads(c->input.view, end, &command.messages);
    if (n == 0 || !txn_lends_behind(c, n))
        return 0;
    const bool named = command.messages.name.n > 0;
    struct pstmt *stmt = named ? session_statement(&c->session, command.messages.name)
                               : pstmt_get(&c->w->pstmts, parse->sql, parse->types, parse->n_types,
                                           params_syntax(c->session.reported));
    if (stmt && !named)
        client_classify(c, stmt);
    const bool answered = stmt && stmt->cls.bits == CLASS_TX_BEGIN &&
                          take_statement(c, stmt, &command) && defer(c, &command);
    if (!named)
        pstmt_unref(stmt);
    return answered ? n : 0;
}

size_t client_begin_answers(struct client *c, size_t end)
{
    const struct batch *b = c->batch;
    const bool deferred = c->session.deferred;
    if (UNLIKELY(txn_is_at(&c->txn, TXN_OPENING)) && b->first == CLASS_TX_BEGIN &&
        b->n_statements > 1)
        return answer_leading(c, end);
    const bool begins = !deferred && c->session.tx == TX_IDLE && b->bits == CLASS_TX_BEGIN;
    const bool sets = deferred && b->bits == CLASS_SESSION && (b->facts & FACT_SET_TRANSACTION);
    const bool ends = deferred && (b->bits == CLASS_TX_COMMIT || b->bits == CLASS_TX_ROLLBACK);
    if (!(begins || sets || ends) || end <= FRAME_HEADER || b->n_statements != 1 ||
        c->group->conf.pool_mode != POOL_TRANSACTION)
        return 0;

    struct own_command command = {
        .sql = {(const char *)c->input.view + FRAME_HEADER, end - FRAME_HEADER}};
    if (c->input.view[0] != MSG_F_QUERY &&
        !(lone_command_read(c->input.view, end, &command.messages) &&
          take_statement(c, b->stmt, &command)))
        return 0;
    const bool answered = ends     ? end_deferred(c, &command)
                          : begins ? defer(c, &command)
                                   : defer_modes(c, &command);
    return answered ? end : 0;
}
