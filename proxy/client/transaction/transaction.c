#include "transaction.h"

#include "replication/base/bug.h"
#include "proxy/core/commit/loss.h"
#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/track_writes.h"
#include "transaction_replay.h"
#include "machine.h"

void txn_set_status(struct client *c, enum tx_status status, usec_t began)
{
    session_set_status(&c->session, status);
    if (status == TX_IDLE) {
        c->tx.since = 0;
        c->tx.has_lasting_changes = c->tx.is_nested = false;
        c->tx.isolation = c->tx.access = 0;
    } else if (c->tx.since == 0) {
        c->tx.since = began;
    }
}

void txn_note_modes(struct client *c, const struct classify_tx *modes)
{
    if (modes->isolation != ISOLATION_UNSPECIFIED)
        c->tx.isolation = (uint8_t)modes->isolation;
    if (modes->access != ACCESS_UNSPECIFIED)
        c->tx.access = (uint8_t)modes->access;
}

/* Records the modes, savepoints and chains of a batch that leaves a transaction block open. */
static void note_control(struct client *c)
{
    const struct batch *b = c->batch;
    if (b->bits & CLASS_TX_BEGIN) {
        if (b->bits & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK)) {
            c->tx.is_nested = false;
            c->tx.isolation = c->tx.access = 0;
        }
        txn_note_modes(c, &b->tx);
    }
    c->tx.is_nested |= (b->bits & CLASS_TX_SAVEPOINT) || (b->facts & BATCH_CHAINED);
}

static bool makes_lasting_changes(const struct client *c)
{
    const struct batch *b = c->batch;
    const bool commits = (b->bits & CLASS_TX_COMMIT) && c->session.tx != TX_FAILED;
    const bool prepares =
        c->session.ran_prepare && (b->changes & TOUCH_PREPARED) && !(b->facts & FACT_DEALLOCATES);
    /* Only the query at the transaction's end would find such a lock. */
    const bool may_lock = b->may_lock_unseen && !(b->facts & FACT_LOCKS) && !c->on_replica;
    return b->completed > 0 && (prepares || may_lock || (b->changes & LOSS_SURVIVES_ROLLBACK) ||
                                (commits && (session_unread_changes(&c->session) & TOUCH_ANY)));
}

/* Session changes that survive a rollback tie the session to its server connection, unless the
 * transaction can be replayed on another one, which makes the changes again. */
bool txn_binds_session(const struct client *c)
{
    return session_is_bound(&c->session) || (c->tx.has_lasting_changes && !c->tx.replay);
}

bool txn_is_undone(const struct client *c, enum tx_status status)
{
    if (status == TX_FAILED)
        return c->tx.end != TX_KEPT || !c->tx.is_nested;
    return status == TX_IDLE;
}

void txn_note_batch(struct client *c, uint8_t status)
{
    if (status != TX_IDLE && ((c->batch->bits & CLASS_TX) || c->batch->changes)) {
        note_control(c);
        c->tx.has_lasting_changes |= makes_lasting_changes(c);
    }
    txn_trust_status(c);
    c->tx.xid_valid_at = c->batch->started;
    if (status == TX_IDLE)
        c->tx.xid = 0;
    c->tx.changed_settings =
        status != TX_IDLE && (c->tx.changed_settings || (c->batch->bits & CLASS_SESSION));
    /* set_config() is a volatile function too. */
    c->tx.has_written = status != TX_IDLE &&
                        (c->tx.has_written || (c->batch->each & CLASS_WRITE) ||
                         ((c->batch->each & CLASS_UNKNOWN) && !(c->batch->facts & FACT_BY_VALUE)));
    c->tx.implicit =
        status == TX_OPEN && !(c->batch->each & CLASS_TX_BEGIN) &&
        (c->session.tx == TX_IDLE ? !(c->batch->facts & BATCH_PARTIAL) : c->tx.implicit);
}

void txn_count(struct client *c, usec_t took)
{
    c->group->stats.xacts++;
    c->group->stats.xact_time += (uint64_t)took;
    time_count(&c->w->stats.transactions, took);
}

void txn_undo_session(struct client *c)
{
    BUG_ON(c->session.server != NULL);
    session_forget(&c->session);
    c->tx.implicit = false;
}

void client_lose_transaction(struct client *c, enum client_tx_end end)
{
    if (batch_opened(c->batch))
        note_control(c);
    track_writes_finish(c, TX_IDLE);
    txn_forget(c);
    client_replay_free(c);
    failed_runs_forget(c);
    c->tx.end = (uint8_t)end;
    c->tx.has_written = c->tx.changed_settings = c->tx.has_lasting_changes = false;
    txn_set_status(c, TX_FAILED, 0);
    phase_rewind(c);
}

bool txn_disconnects(const struct client *c)
{
    const int own = c->group->conf.lost_transaction - 1;
    return (own > 0 ? own : c->w->conf->repl.failover.lost_transaction) ==
           LOST_TRANSACTION_DISCONNECT;
}

bool txn_loss_disconnects(const struct client *c)
{
    const struct batch *b = c->batch;
    if (!txn_disconnects(c) || client_route_mode(c) == ROUTE_REPLICA)
        return false;
    /* A program that drops a failed transaction also drops the writes that were still to come. */
    if (c->session.tx != TX_IDLE || (b->each & CLASS_TX_BEGIN))
        return !txn_read_only(&c->txn);
    return !b->read && (b->bits & (CLASS_WRITE | CLASS_UNKNOWN));
}

bool txn_report_loss(struct client *c)
{
    const bool first = c->tx.end == TX_LOST;
    if (first)
        c->tx.end = TX_LOST_REPORTED;
    return first;
}

void txn_end_lost(struct client *c)
{
    c->tx.end = TX_KEPT;
    txn_set_status(c, TX_IDLE, 0);
    phase_rewind(c);
}

void txn_chain_lost(struct client *c)
{
    BUG_ON(!c->session.deferred);
    c->tx.since = 0;
    c->tx.is_nested = true;
    txn_set_status(c, TX_OPEN, worker_now());
}

void txn_give_up_start(struct client *c)
{
    BUG_ON(c->session.server != NULL);
    wait_end(&c->session.lease.wait);
    wait_reset(&c->session.lease.wait);
    txn_end_start(c);
    client_batch_reset(c, false);
    client_wake(c);
}

/* The kind of a transaction from which nothing is to be learned. */
static const uint32_t NO_KIND = UINT32_MAX;

bool txn_will_write(const struct client *c)
{
    const struct txn *t = &c->txn;
    if (t->read_only || t->kind == NO_KIND || (!t->kind && !batch_has_statement(c->batch)))
        return false;
    return txkinds_writes(&c->w->transactions.kinds,
                          t->kind ? t->kind : txkinds_of(c->batch->cost));
}

void txn_learn(struct client *c, uint8_t status)
{
    struct txn *b = &c->txn;
    const struct batch *batch = c->batch;
    if (!b->kind) {
        const bool reads = !(batch->others & ~(unsigned)(CLASS_READ | CLASS_TX_BEGIN));
        if (batch_has_statement(batch))
            b->kind = reads && !b->read_only && !txn_lasts(b) && txn_lending(c) != LENDS_NOTHING
                          ? txkinds_of(batch->cost)
                          : NO_KIND;
        return;
    }
    if (b->kind == NO_KIND)
        return;
    /* set_config() is a volatile function too. */
    const bool wrote = (batch->each & CLASS_WRITE) ||
                       ((batch->others & CLASS_UNKNOWN) && !(batch->facts & FACT_BY_VALUE) &&
                        !batch_only_shows(batch));
    if (!wrote && status != TX_IDLE && !(batch->facts & BATCH_CHAINS))
        return;
    /* A transaction that has failed did not get as far as its writes. */
    if (wrote || c->session.tx != TX_FAILED)
        txkinds_learn(&c->w->transactions.kinds, b->kind, wrote);
    b->kind = NO_KIND;
}
