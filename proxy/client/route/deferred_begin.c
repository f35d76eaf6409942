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
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/machine.h"

/* Answers a lone statement. command: its messages, NULL for a Query. */
static void answer(struct client *c, const struct lone_command *command, const char *tag,
                   uint8_t tx)
{
    uint8_t out[64];
    struct writer w = writer_of(out, sizeof(out));
    if (!command) {
        session_set_unnamed(&c->session, NULL);
    } else {
        if (command->name.n == 0) {
            session_set_unnamed(&c->session, c->batch->stmt);
            encode_empty(&w, MSG_B_PARSE_COMPLETE);
            c->group->stats.client_parses++;
        }
        encode_empty(&w, MSG_B_BIND_COMPLETE);
        c->group->stats.binds++;
        if (command->describes)
            encode_empty(&w, MSG_B_NO_DATA);
    }
    encode_command_complete(&w, tag);
    if (UNLIKELY(c->answers.notes.n > 0) && tx == TX_IDLE) {
        stream_send(&c->st, out, w.n);
        client_send_notes(c);
        w = writer_of(out, sizeof(out));
    }
    encode_ready(&w, tx);
    client_ready_since(c, worker_now());
    txn_set_status(c, tx, c->activity.ready_at);
    c->group->stats.queries++;
    stream_send(&c->st, out, w.n);
    client_batch_reset(c, false);
}

static bool defer(struct client *c, const struct lone_command *command, struct slice sql)
{
    struct lexer lx;
    if (!txn_defer(c, sql))
        return false;
    lex_init(&lx, sql, false);
    const struct lex_token t = lex_next(&lx);
    answer(c, command, lex_is(&t, "start") ? "START TRANSACTION" : "BEGIN", TX_OPEN);
    client_replay_begin(c);
    return true;
}

static bool defer_modes(struct client *c, const struct lone_command *command, struct slice sql)
{
    if (!txn_defer_modes(c, sql))
        return false;
    answer(c, command, "SET", TX_OPEN);
    return true;
}

/* Who listens receives at its end what others have sent meanwhile, and the end of a local setting is reported: a server ends such
 * a transaction. */
static bool end_deferred(struct client *c, const struct lone_command *command)
{
    const struct batch *b = c->batch;
    if (b->tx.chain || c->session.subs.count > 0 || local_any(c))
        return false;
    const bool commits = b->bits == CLASS_TX_COMMIT && c->session.tx == TX_OPEN;
    txn_learn(c, TX_IDLE);
    txn_forget(c);
    client_replay_free(c);
    answer(c, command, commits ? "COMMIT" : "ROLLBACK", TX_IDLE);
    return true;
}

/* A named statement that was prepared just now gets a server at once. Its program may prepare the next statement in a call that
 * blocks all of its connections (pgbench -M prepared), and must not wait for a server that only they can free. */
static bool read_command(const struct client *c, size_t end, struct lone_command *command)
{
    if (!c->batch->stmt || c->batch->stmt->n_types > 0 ||
        !lone_command_read(c->input.view, end, command))
        return false;
    if (command->name.n == 0)
        return true;
    const struct named *n = named_find(&c->session.named, command->name);
    return n && n->batch_no != c->session.batch_no;
}

bool client_begin_answers(struct client *c, size_t end)
{
    const struct batch *b = c->batch;
    const bool deferred = c->session.deferred;
    const bool begins = !deferred && c->session.tx == TX_IDLE && b->bits == CLASS_TX_BEGIN;
    const bool sets = deferred && b->bits == CLASS_SESSION && (b->facts & FACT_SET_TRANSACTION);
    const bool ends = deferred && (b->bits == CLASS_TX_COMMIT || b->bits == CLASS_TX_ROLLBACK);
    if (!(begins || sets || ends) || end <= FRAME_HEADER || b->n_statements != 1 ||
        c->group->conf.pool_mode != POOL_TRANSACTION)
        return false;

    struct lone_command extended;
    const struct lone_command *command = NULL;
    struct slice sql = {(const char *)c->input.view + FRAME_HEADER, end - FRAME_HEADER};
    if (c->input.view[0] != MSG_F_QUERY) {
        if (c->requests.continues_pipeline || !read_command(c, end, &extended))
            return false;
        command = &extended;
        sql = (struct slice){b->stmt->sql, b->stmt->sql_len};
        c->batch->tx = b->stmt->cls.tx;
    }
    if (ends)
        return end_deferred(c, command);
    return begins ? defer(c, command, sql) : defer_modes(c, command, sql);
}
