/* BEGIN is answered at once and sent with the first statement, which tells where the transaction goes. Until then it has
 * no server, so nothing of it can be lost. On a replica it can end and begin again elsewhere, unseen, as long as what it
 * did there is kept: its modes here, its settings and savepoints in local_statements.c. transaction_node.c decides when it must. */
#include "deferred_begin.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/lone_command.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/prepared/expect.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/local_statements.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/transaction/table_locks.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"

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
    if (UNLIKELY(c->notes.n > 0) && tx == TX_IDLE) {
        stream_send(&c->st, out, w.n);
        client_send_notes(c);
        w = writer_of(out, sizeof(out));
    }
    encode_ready(&w, tx);
    c->ready_at = worker_now();
    txn_set_status(c, tx, c->ready_at);
    c->group->stats.queries++;
    stream_send(&c->st, out, w.n);
    client_batch_reset(c, false);
}

static void adopt_modes(struct client *c, const struct classify_tx *tx)
{
    struct begin *b = &c->begin;
    if (tx->access != ACCESS_UNSPECIFIED)
        b->read_only = tx->access == ACCESS_READ_ONLY;
    if (tx->isolation != ISOLATION_UNSPECIFIED) {
        b->asked = b->isolation = (uint8_t)tx->isolation;
    }
}

/* What the session has as default counts where the BEGIN says nothing. */
static struct begin by_default(const struct client *c)
{
    const struct params_ref *p = c->session.params;
    const struct catalog_ref *cat = c->group->catalog;
    const bool unsure = !p->committed && (!cat || (cat->cat.facts & CATALOG_FACT_ISOLATION));
    return (struct begin){.read_only = p->read_only,
                          .isolation = p->serializable           ? ISOLATION_SERIALIZABLE
                                       : p->repeatable || unsure ? ISOLATION_REPEATABLE_READ
                                                                 : ISOLATION_READ_COMMITTED};
}

/* The line's end closes a comment. */
static bool keep_text(struct client *c, struct slice sql)
{
    struct begin *b = &c->begin;
    if (!b->text)
        b->text = slab_get(&c->w->begin_slab);
    if (!b->text)
        return false;
    char *to = b->text->sql;
    const char *end = memchr(sql.p, 0, sql.n);
    const size_t n = end ? (size_t)(end - sql.p) : sql.n;
    if (b->len + n + 3 > sizeof(b->text->sql))
        return false;
    if (b->len) {
        to[b->len++] = '\n';
        to[b->len++] = ';';
    }
    memcpy(to + b->len, sql.p, n);
    b->len = (uint16_t)(b->len + n);
    to[b->len] = 0;
    return true;
}

static bool defer(struct client *c, const struct lone_command *command, struct slice sql)
{
    struct begin *b = &c->begin;
    struct lexer lx;
    client_begin_forget(c);
    *b = by_default(c);
    if (!keep_text(c, sql)) {
        client_begin_forget(c);
        return false;
    }
    adopt_modes(c, &c->batch->tx);
    session_defer_begin(&c->session);
    lex_init(&lx, sql, false);
    const struct lex_token t = lex_next(&lx);
    answer(c, command, lex_is(&t, "start") ? "START TRANSACTION" : "BEGIN", TX_OPEN);
    client_replay_begin(c);
    return true;
}

static bool defer_modes(struct client *c, const struct lone_command *command, struct slice sql)
{
    struct begin *b = &c->begin;
    if (b->read || c->session.tx == TX_FAILED || local_any(c) || !keep_text(c, sql))
        return false;
    adopt_modes(c, &c->batch->tx);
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
    client_begin_forget(c);
    client_replay_free(c);
    answer(c, command, commits ? "COMMIT" : "ROLLBACK", TX_IDLE);
    return true;
}

/* A named statement that was prepared just now gets a server at once. Its program may prepare the next statement in a call that
 * blocks all of its connections (pgbench -M prepared), and must not wait for a server that only they can free. */
static bool read_command(const struct client *c, size_t end, struct lone_command *command)
{
    if (!c->batch->stmt || c->batch->stmt->n_types > 0 || !lone_command_read(c->view, end, command))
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
    struct slice sql = {(const char *)c->view + FRAME_HEADER, end - FRAME_HEADER};
    if (c->view[0] != MSG_F_QUERY) {
        if (c->continues_pipeline || !read_command(c, end, &extended))
            return false;
        command = &extended;
        sql = (struct slice){b->stmt->sql, b->stmt->sql_len};
        c->batch->tx = b->stmt->cls.tx;
    }
    if (ends)
        return end_deferred(c, command);
    return begins ? defer(c, command, sql) : defer_modes(c, command, sql);
}

/* -- beginning again ------------------------------------------------------------------------------------------------ */

void client_begin_note(struct client *c, struct slice sql, const struct classification *k)
{
    struct begin *b = &c->begin;
    if (c->session.tx != TX_IDLE || c->session.deferred || k->bits != CLASS_TX_BEGIN)
        return;
    /* A second BEGIN in the same transaction only adds its modes. */
    if ((c->batch->each & CLASS_TX) != CLASS_TX_BEGIN || !b->text) {
        client_begin_forget(c);
        c->batch->n_local = 0;
        *b = by_default(c);
    }
    adopt_modes(c, &k->tx);
    if (!keep_text(c, sql))
        b->tied = true;
}

void client_begin_again(struct client *c)
{
    const struct begin *b = &c->begin;
    if (c->session.tx == TX_IDLE || c->session.deferred || b->tied || b->len == 0 ||
        !c->on_replica || c->session.pin != PIN_NONE ||
        c->group->conf.pool_mode != POOL_TRANSACTION || (begin_lasts(b) && b->read))
        return;
    session_defer_begin(&c->session);
}

/* -- on a server ---------------------------------------------------------------------------------------------------- */

/* A transaction that has failed must fail on its next server too, which takes an error there. A Query that begins with
 * ROLLBACK cannot tell the difference. */
static bool must_fail(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.tx == TX_FAILED &&
           (c->view[0] != MSG_F_QUERY || b->first != CLASS_TX_ROLLBACK ||
            (b->facts & BATCH_CHAINS));
}

/* The empty SELECT takes a snapshot, since what must come before one is refused behind it. */
bool client_begin_send(struct client *c)
{
    static const char *const isolations[] = {
        [ISOLATION_UNSPECIFIED] = "",
        [ISOLATION_READ_COMMITTED] = ", ISOLATION LEVEL READ COMMITTED",
        [ISOLATION_REPEATABLE_READ] = ", ISOLATION LEVEL REPEATABLE READ",
        [ISOLATION_SERIALIZABLE] = ", ISOLATION LEVEL SERIALIZABLE",
    };
    static const char fails[] =
        "ROLLBACK TO SAVEPOINT \"tanist: the transaction failed on a replica\"";
    const struct begin *b = &c->begin;
    struct strbuf s;
    char sql[BEGIN_TEXT_MAX + 128];
    if (c->on_replica && (c->session.deferred || (c->batch->each & CLASS_TX_BEGIN)))
        table_locks_take(c);
    if (!c->session.deferred)
        return true;
    strbuf_init(&s, sql, sizeof(sql));
    if (c->on_replica)
        strbuf_addf(&s, "BEGIN READ ONLY%s", isolations[b->asked]);
    else
        strbuf_adds(&s, b->text->sql);
    if (b->read)
        strbuf_adds(&s, "\n;SELECT");
    return !s.truncated && setup_send(&c->session, sql) && local_send(c) && table_locks_send(c) &&
           (!must_fail(c) || server_hide_as(c->session.server, fails, TAG_FAILS));
}

/* True if the batch may have taken a snapshot. Analysing a query takes one too. */
static bool took_snapshot(const struct client *c)
{
    const struct batch *b = c->batch;
    const unsigned queries = CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN;
    if (c->session.tx == TX_FAILED && b->completed == 0)
        return false;
    if (b->n_statements == 0 && (!b->parsed || b->parsed->cls.empty))
        return false;
    return (b->each & (queries | CLASS_SESSION)) || (b->parsed_bits & queries);
}

/* COMMIT or ROLLBACK AND CHAIN: a new transaction has begun on the same replica. */
static void chain(struct client *c)
{
    struct begin *b = &c->begin;
    local_forget(c);
    if (c->session.tx == TX_FAILED) { /* the abort has forgotten the modes */
        client_begin_forget(c);
        *b = by_default(c);
        b->tied = !keep_text(c, slice_of("BEGIN"));
    } else {
        b->read = b->tied = b->told_time = b->bound = false;
    }
}

void client_begin_settle(struct client *c, uint8_t status)
{
    struct begin *b = &c->begin;
    const struct batch *batch = c->batch;
    session_end_deferral(&c->session);
    if (b->text)
        txn_learn(c, status);
    if (status == TX_IDLE) {
        if (b->text || b->tied)
            client_begin_forget(c);
        return;
    }
    if (UNLIKELY(batch->facts & BATCH_CHAINS) && status == TX_OPEN)
        table_locks_release(c);
    else if (c->on_replica)
        table_locks_take(c);
    if (!c->on_replica)
        return;
    client_route_settle(c, c->session.server, worker_now());
    if ((batch->facts & BATCH_CHAINS) && status == TX_OPEN) {
        chain(c);
        return;
    }
    local_settle(c);
    b->read |= took_snapshot(c);
    b->told_time |= (batch->facts & FACT_TELLS_TIME) != 0;
    if (batch->n_statements > 0 || batch->executes > 0)
        b->bound = batch->form == BATCH_EXTENDED && batch->executes < batch->n_statements;
    if (status == TX_OPEN ||
        c->session.tx != TX_FAILED) /* nothing stays of what is said to a failed transaction */
        b->tied |= (batch->facts & (BATCH_TIES | BATCH_PORTALS | BATCH_FETCHES));
}

void client_begin_left(struct client *c)
{
    struct begin *b = &c->begin;
    if (c->session.tx == TX_IDLE) {
        client_begin_forget(c);
        return;
    }
    if (c->session.tx == TX_FAILED) {
        client_begin_settle(c, TX_FAILED);
        return;
    }
    client_route_settle(c, c->session.server, worker_now());
    local_settle(c);
    table_locks_take(c);
    if (c->batch->facts & BATCH_CHAINS)
        local_forget(c);
    session_defer_begin(&c->session);
    b->leaves = b->read = true;
}
