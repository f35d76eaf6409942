/* What the transaction machine (machine.h) learns from an answered batch. */
#include "machine.h"

#include <string.h>

#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/client/state/client.h"
#include "loan_choice.h"
#include "lent_portals.h"
#include "lent_reads.h"
#include "local_statements.h"
#include "machine_private.h"
#include "read_history.h"
#include "table_locks.h"
#include "transaction.h"

enum {
    QUERIES = CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN,
    ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK
};

/* Returns what the answered batch has done. Analysing a query takes a snapshot too. */
static enum txn_progress progress_of(const struct client *c)
{
    const struct batch *b = c->batch;
    if (c->session.tx == TX_FAILED && b->completed == 0)
        return TXN_UNREAD;
    if (b->n_statements == 0 && (!b->parsed || b->parsed->cls.empty))
        return TXN_UNREAD;
    if (b->others & QUERIES)
        return TXN_QUERIED;
    return (b->each & (QUERIES | CLASS_SESSION)) || (b->parsed_bits & QUERIES) ? TXN_SNAPSHOT
                                                                               : TXN_UNREAD;
}

/* Returns true for a query or cursor command that needs the primary, but means nothing to later
 * reads. A lock does: they must see all that its last holder has committed. */
static bool leaves_reads_alone(const struct client *c)
{
    const struct batch *b = c->batch;
    const bool is_query =
        b->reason == REASON_PRIMARY_RELATION || b->reason == REASON_CURSOR ||
        (b->reason == REASON_VOLATILE_FUNCTION && !*c->w->conf->routing.write_functions);
    return c->txn.read_only && !c->on_replica && is_query && b->n_statements == 1 &&
           !(b->facts & (FACT_BY_VALUE | FACT_LOCKS | FACT_NODAL)) &&
           !(b->footprint.facts & FOOTPRINT_OPAQUE_CODE);
}

/* Returns the facts of the transaction after a batch on its backend. */
static unsigned facts_after(const struct client *c, uint8_t status)
{
    const struct batch *b = c->batch;
    const unsigned plain = CLASS_READ | (c->txn.place == TXN_OPENING ? CLASS_TX_BEGIN : 0U) |
                           (c->on_replica ? ENDS : 0U);
    unsigned facts = (c->txn.facts | TXN_USED) & ~(unsigned)TXN_TIMER_STOPPED;
    /* Nothing stays of what is said to a failed transaction. */
    if (status != TX_OPEN && c->session.tx == TX_FAILED)
        return facts;
    if ((b->others & ~plain) && !batch_only_shows(b))
        facts |= leaves_reads_alone(c) ? TXN_HOLDS : TXN_UNREPEATABLE;
    /* On a replica, a guess about new code must not get later statements refused. Dynamic SQL
     * that read_functions lists is more than that guess: it may have run a SET LOCAL. */
    const bool changes = c->on_replica ? (b->changes & TOUCH_ANY) == TOUCH_ANY : b->changes != 0;
    if (changes || (b->facts & BATCH_TIES) || ((b->facts & FACT_BY_PATH) && local_any(c)))
        facts |= TXN_UNREPEATABLE;
    if (b->others & QUERIES)
        facts &= ~(unsigned)TXN_LENT_LAST;
    if (b->facts & BATCH_PORTALS)
        return facts | TXN_HOLDS;
    if (b->form == BATCH_EXTENDED && b->completed < b->n_statements && status == TX_OPEN)
        return facts | TXN_OPEN_PORTAL;
    return b->n_statements > 0 ? facts & ~(unsigned)TXN_OPEN_PORTAL : facts;
}

/* Takes in that a chain has begun a new transaction on the replica. An abort resets the modes that
 * a BEGIN has set, but not those that a chain has passed on. So the chain is kept too. */
static void chain(struct client *c)
{
    static const char sql[] = "COMMIT AND CHAIN";
    const size_t n = sizeof(sql) - 1;
    struct txn *t = &c->txn;
    local_forget(c);
    t->progress = TXN_UNREAD;
    /* A committed SET is known only to this server until no transaction is open. */
    if (c->session.touches && (txn_has(t, TXN_UNREPEATABLE) || (c->batch->facts & BATCH_TIES)))
        t->len = 0;
    t->facts = TXN_USED;
    if (txn_is_kept(t) && (t->len < n || strcmp(t->kept->sql + t->len - n, sql) != 0) &&
        !txn_keep_text(c, slice_of(sql)))
        t->len = 0;
}

static void settle_loan(struct client *c, uint8_t status)
{
    struct txn *t = &c->txn;
    t->facts |= (c->batch->others & QUERIES ? TXN_LENT_LAST : 0U) |
                (local_settle(c) ? 0U : TXN_UNREPEATABLE);
    txn_advance(t, progress_of(c));
    if (t->read_only && t->progress >= TXN_QUERIED && !c->session.parked)
        txn_advance(t, TXN_TIME_LOST);
    lent_reads_settle(c, status);
    table_locks_mature(c, c->activity.ready_at);
}

/* A program whose snapshots go on needing the primary is refused only once. */
static void prolong_primary(struct client *c)
{
    const usec_t now = worker_now();
    if (now < c->group->snapshots_leave_until)
        c->group->snapshots_leave_until = now + WORKER_LEARNED_FOR;
}

void txn_settle(struct client *c, uint8_t status)
{
    struct txn *t = &c->txn;
    const struct batch *b = c->batch;
    if (t->kept) {
        txn_learn(c, status);
        loan_choice_learn(c);
        table_locks_settle(c);
        read_history_settle(c);
    }
    if (status == TX_IDLE) {
        if (t->place != TXN_NONE)
            txn_forget(c);
        return;
    }
    t->request = REQUEST_NEW;
    if (c->session.loan) {
        settle_loan(c, status);
        return;
    }
    if (t->kept)
        t->kept->backend_used_at = c->activity.ready_at;
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    const bool renewed =
        (b->each & ENDS) && (status == TX_OPEN || ((b->first & ENDS) && b->completed > 0));
    /* A local statement may have rolled back to a savepoint. */
    if (UNLIKELY(renewed || status == TX_FAILED || b->n_local > 0))
        table_locks_release(c);
    if (UNLIKELY(renewed)) {
        lent_portals_forget(c);
        read_history_forget(c);
        t->progress = TXN_UNREAD;
        c->tx.since = worker_now();
    }
    const bool chained = renewed && c->on_replica && (b->facts & BATCH_CHAINS);
    if (UNLIKELY(chained))
        chain(c);
    if (UNLIKELY(b->facts & FACT_NODAL) && t->read_only && txn_lasts(t) && !c->on_replica)
        prolong_primary(c);
    /* The other statements may have come before the chain or behind it. */
    if (!chained || (b->first & ENDS)) {
        if (UNLIKELY(b->facts & FACT_SET_TRANSACTION) && status == TX_OPEN)
            txn_adopt_modes(c, b->stmt ? &b->stmt->cls.tx : &b->tx);
        t->facts |= local_settle(c) ? 0U : TXN_UNREPEATABLE;
        t->facts = (uint8_t)facts_after(c, status);
        txn_advance(t, progress_of(c));
    }
    txn_move_to(c, c->on_replica ? TXN_REPLICA : TXN_PRIMARY);
}

void txn_settle_part(struct client *c)
{
    struct txn *t = &c->txn;
    const struct batch *b = c->batch;
    if (c->session.tx == TX_IDLE) {
        txn_forget(c);
        return;
    }
    if (c->session.tx == TX_FAILED) {
        txn_settle(c, TX_FAILED);
        return;
    }
    t->facts |= local_settle(c) ? 0U : TXN_UNREPEATABLE;
    if (b->facts & BATCH_CHAINS)
        chain(c);
    /* The batch's account includes the statement that was not sent. */
    const uint32_t others =
        b->n_local + (t->place == TXN_OPENING ? 1U : 0U) + (b->facts & BATCH_CHAINS ? 1U : 0U);
    txn_advance(t, b->completed > others ? TXN_QUERIED : TXN_SNAPSHOT);
    txn_begin_again(c);
    t->request = REQUEST_TRIED;
}
