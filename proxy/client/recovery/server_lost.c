#include "server_lost.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/log.h"
#include "proxy/core/commit/loss.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/listen/listen.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "commit_in_doubt.h"
#include "crashed_read.h"
#include "proxy/client/own/definitions.h"
#include "proxy/client/own/failed_transaction.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/route/inspect.h"
#include "owed_answers.h"
#include "retry.h"
#include "termination.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/machine.h"

/* Returns true for the end of a transaction that has run only reads and local statements. */
static bool ends_without_effect(const struct client *c)
{
    const struct batch *b = c->batch;
    return txn_is_repeatable(&c->txn) && b->n_statements == 1 && b->bits == CLASS_TX_COMMIT &&
           !c->on_replica;
}

/* Local settings leave only their names behind. */
static unsigned lost_changes(const struct client *c)
{
    return ends_without_effect(c) ? 0 : session_unread_changes(&c->session);
}

/* Statements that follow the COMMIT or ROLLBACK of a READ ONLY transaction in the same batch can
 * write. */
static bool cannot_write(const struct client *c)
{
    const struct batch *b = c->batch;
    const bool goes_on = (b->each & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK)) &&
                         (b->others & (CLASS_WRITE | CLASS_UNKNOWN));
    return c->on_replica || (c->session.deferred && txn_read_only(&c->txn) && !goes_on);
}

static enum loss_verdict judge(const struct client *c, bool aborted)
{
    return loss_judge(&(struct loss){.batch = c->batch,
                                     .owes = owed_answers_of(&client_request(c)->owed),
                                     .tx = c->session.tx,
                                     .implicit = c->tx.implicit,
                                     .runs = c->activity.lost_runs,
                                     .crashes = crashes_stop_read(&c->failed.crashes) ||
                                                crashes_are_unproven(&c->failed.crashes),
                                     .deferred = c->session.deferred,
                                     .retained = client_request(c)->retained.n > 0,
                                     .on_replica = cannot_write(c),
                                     .answered = c->session.reads_state || c->session.sync_in,
                                     .changes = lost_changes(c),
                                     .prepared = c->session.ran_prepare,
                                     .aborted = aborted});
}

static void lose_session(struct client *c, enum loss_verdict a, const char *why)
{
    char text[200];
    const bool doubt = a == LOSS_IN_DOUBT;
    snprintf(text, sizeof(text), "the server of this session is gone: %s", why);
    c->group->stats.in_doubt += doubt;
    client_fatal(c, doubt ? ERRRESP_RESOLUTION_UNKNOWN : ERRRESP_CONNECTION_FAILURE, text,
                 "The session was bound to one server (SHOW CLIENTS shows why), so it cannot move: "
                 "connect again.");
}

static void disconnect_writer(struct client *c)
{
    c->group->stats.lost++;
    client_disconnect_lost(c);
}

/* Fails the transaction. As with PostgreSQL, the client gets only one error for a request. */
static void lose_transaction(struct client *c)
{
    const bool opened = batch_opened(c->batch), reported = loss_is_reported(c->batch);
    c->group->stats.lost++;
    client_lose_transaction(c, opened || reported ? TX_LOST_REPORTED : TX_LOST);
    if (opened) {
        if (!reported)
            client_say(c, &client_lost_transaction);
        client_answered(c, true);
        return;
    }
    if (reported) {
        client_batch_reset(c, false);
        client_skip_request(c);
    }
    client_wake(c);
}

/* May close the client. */
static void answer_rollback(struct client *c)
{
    owed_answers_send(c, &client_request(c)->owed, c->batch->completed ? NULL : "ROLLBACK");
    client_lose_transaction(c, TX_LOST_REPORTED);
    if (client_end_lost(c, c->batch->block == BLOCK_OPEN))
        client_answered(c, false);
}

/* plain: it did nothing else to the session. wrote: in the transaction before. */
static void go_on(struct client *c, enum loss_verdict a, bool plain, bool wrote)
{
    switch (a) {
    case LOSS_NOTHING:
        client_wake(c);
        return;
    case LOSS_AGAIN:
        client_run_again(c, false);
        if (c->state != CLIENT_CLOSED && failed_runs_must_wait(c))
            client_wait(c, WAIT_SECOND_RUN, QUEUE_OTHER);
        return;
    case LOSS_DONE:
        if (c->own.undo)
            setting_undo_settle(c, TX_IDLE);
        txn_set_status(c, TX_IDLE, 0);
        client_answered(c, c->batch->error != BATCH_FINE);
        return;
    case LOSS_ROLLED_BACK:
        answer_rollback(c);
        return;
    case LOSS_TRANSACTION:
        lose_transaction(c);
        return;
    case LOSS_ABORTED:
        c->group->stats.lost++;
        client_say_error(c, ERRRESP_SERIALIZATION_FAILURE,
                         "the statement was lost with its server and certainly not committed",
                         "Run it again.");
        txn_set_status(c, TX_IDLE, 0);
        break;
    case LOSS_IN_DOUBT:
        if (plain && client_doubt_begin(c, wrote))
            return;
        if (txn_disconnects(c)) {
            client_disconnect_in_doubt(c);
            return;
        }
        txn_set_status(c, TX_IDLE, 0);
        client_say_in_doubt(c);
        break;
    case LOSS_SESSION:
        BUG("a lost session cannot continue");
    }
    client_answered(c, true);
}

/* Fails a read that crashes its servers. lost_transaction = disconnect does not apply, because
 * applications that rely on it would repeat the read. */
static void stop_crashing_read(struct client *c, enum loss_verdict a)
{
    c->group->stats.lost++;
    txn_forget(c);
    if (a == LOSS_TRANSACTION)
        client_lose_transaction(c, TX_LOST_REPORTED);
    else
        txn_set_status(c, TX_IDLE, 0);
    crashed_read_say(c);
    client_answered(c, true);
}

/* Returns true for a single read that has succeeded, unless it has changed a setting or run new code. */
static bool is_answered_read(const struct client *c)
{
    const struct batch *b = c->batch;
    const bool is_guess =
        c->session.code.reach != CODE_REACH_NONE && !(b->changes & ~(unsigned)TOUCH_SETTINGS);
    return b->bits == CLASS_READ && b->n_statements == 1 && b->sent == BATCH_WHOLE &&
           loss_batch_done(b, c->session.tx) && client_request(c)->retained.n > 0 &&
           (is_guess || session_unread_changes(&c->session) == TOUCH_SETTINGS);
}

static bool catalog_describes_read(const struct client *c)
{
    const struct catalog_ref *ref = c->group->catalog;
    BUG_ON(c->session.lease.wait.reason != WAIT_CATALOG);
    return ref && (ref->as_of > c->session.lease.wait.since ||
                   !atomic_load_explicit(&ref->outdated, memory_order_relaxed));
}

bool server_lost_awaits_catalog(struct client *c, usec_t now)
{
    (void)now;
    if (catalog_describes_read(c))
        return false;
    catalogs_want(c->w, c->group->cluster, c->group->dbname);
    return true;
}

void server_lost_end_read(struct client *c)
{
    enum loss_verdict verdict = c->on_replica ? LOSS_ABORTED : LOSS_IN_DOUBT;
    if (catalog_describes_read(c)) {
        const struct classification k = client_reclassify(c);
        if (k.bits == CLASS_READ)
            verdict = k.touches & ~(unsigned)TOUCH_CUSTOM ? LOSS_ABORTED : LOSS_DONE;
    }
    wait_end(&c->session.lease.wait);
    wait_reset(&c->session.lease.wait);
    go_on(c, verdict, false, false);
}

void client_on_parked_lost(struct client *c, const struct err *e)
{
    char why[ERR_TEXT_MAX];
    const bool timed_out = strcmp(e->sqlstate, "25P03") == 0 || strcmp(e->sqlstate, "25P04") == 0;
    const int code = (int)errresp_code_of(e->sqlstate, ERRRESP_TRANSACTION_TIMEOUT);
    const bool disconnects = txn_loss_disconnects(c);
    BUG_ON(!c->session.parked);
    str_copy(why, sizeof(why), e->text);
    if (strcmp(e->sqlstate, "57P01") == 0)
        termination_of_parked(c);
    txn_on_parked_lost(c, why);
    if (timed_out)
        client_fatal(c, code, why, NULL);
    else if (disconnects && txn_has(&c->txn, TXN_BACKEND_LOST))
        disconnect_writer(c);
}

static bool may_replay(const struct client *c, enum loss_verdict a)
{
    return !loss_is_reported(c->batch) &&
           (a == LOSS_TRANSACTION || (a == LOSS_AGAIN && c->session.deferred));
}

void client_on_server_lost(struct client *c, bool aborted, const char *why)
{
    txn_on_server_gone(c); /* what has only read so far */
    const enum loss_verdict a = judge(c, aborted);
    /* A channel that the shared connection lacks was only on the server. */
    const bool pinned = a == LOSS_SESSION || txn_binds_session(c) || !listen_ready(&c->session) ||
                        c->group->conf.pool_mode == POOL_SESSION;
    const bool wrote = c->session.tx_wrote && !ends_without_effect(c);
    const bool plain = lost_changes(c) == 0;
    const bool answered_read = a == LOSS_ABORTED && is_answered_read(c);
    const bool disconnects =
        (a == LOSS_TRANSACTION || a == LOSS_ABORTED) && txn_loss_disconnects(c);
    const bool crashes = crashes_stop_read(&c->failed.crashes) && batch_opened(c->batch) &&
                         (a == LOSS_TRANSACTION || a == LOSS_ABORTED) && !answered_read &&
                         !loss_is_reported(c->batch) && !client_replay_runs(c);
    BUG_ON(c->session.server != NULL);
    if (crashes)
        crashed_read_log(c);
    if (a == LOSS_AGAIN)
        client_count_run(c, true);
    if (UNLIKELY(c->session.defines) && c->session.reads_state)
        client_publish_ddl(c);
    if (c->session.loan && a != LOSS_NOTHING && a != LOSS_AGAIN)
        txn_forget(c);
    txn_undo_session(c);
    if (UNLIKELY(c->doubt != NULL) && !pinned) {
        client_doubt_retry(c);
        return;
    }
    if (c->state == CLIENT_VERIFYING) {
        client_move(c, CLIENT_WELCOME);
        wait_begin(&c->session.lease.wait, WAIT_STARTUP, &c->group->welcome_waiters);
        pool_want_welcome(c->group);
        return;
    }
    if (pinned) {
        lose_session(c, a, why);
        return;
    }
    listen_live(&c->session);
    LOG_AT(LOG_DEBUG, "client.server.lost", LOG_KV({"peer", c->id.peer}), "%s", why);
    /* Later reads must not be older than what the batch may have done. What a READ ONLY transaction
     * has seen is recorded already. */
    if (!c->session.deferred || !txn_read_only(&c->txn) || (a != LOSS_NOTHING && a != LOSS_AGAIN))
        freshness_primary(&c->session.floor, false, worker_now());
    if (crashes) {
        stop_crashing_read(c, a);
        return;
    }
    if (UNLIKELY(c->tx.replay != NULL) && client_replay_lost(c, may_replay(c, a)))
        return;
    if (a != LOSS_NOTHING && a != LOSS_AGAIN)
        txn_forget(c);
    if (txn_binds_session(c)) /* No replay can restore the session now. */
        lose_session(c, a, why);
    else if (answered_read)
        client_wait(c, WAIT_CATALOG, QUEUE_OTHER);
    else if (disconnects)
        disconnect_writer(c);
    else
        go_on(c, a, plain, wrote);
}
