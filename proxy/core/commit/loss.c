#include "loss.h"

#include "proxy/core/session/batch.h"

enum { ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK };

static bool only(const struct batch *b, unsigned bits)
{
    return (b->bits & ~bits) == 0;
}

bool loss_batch_done(const struct batch *b, uint8_t tx)
{
    if (!batch_opened(b) || b->error != BATCH_FINE || (b->facts & (BATCH_CHAINS | BATCH_PARTIAL)) ||
        b->completed == 0 || b->completed != b->asked || batch_xid_asked(b, tx) ||
        b->commit == BATCH_UNSYNCED)
        return false;
    if (b->bits == CLASS_TX_COMMIT && b->asked == 1)
        return true;
    if (tx != 'I')
        return false;
    return b->bits == CLASS_READ ||
           (b->form != BATCH_EXTENDED && only(b, CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN));
}

/* An error of the setup statements counts too: the client got it as the answer to the batch, which
 * was never sent. */
bool loss_is_reported(const struct batch *b)
{
    return b->setup == BATCH_SETUP_FAILED ||
           (b->delivered && (b->error == BATCH_FAILED || b->error == BATCH_MUTED));
}

/* Returns true if the batch only rolls back. That includes the COMMIT of a failed transaction,
 * which PostgreSQL answers with ROLLBACK. */
static bool only_rolls_back(const struct loss *l)
{
    const struct batch *b = l->batch;
    return (b->bits == CLASS_TX_ROLLBACK || (b->bits == CLASS_TX_COMMIT && l->tx == 'E')) &&
           b->n_statements == 1 && b->asked == 1 && !loss_is_reported(b) &&
           l->owes <= OWES_COMMAND && (l->tx != 'I' || b->block == BLOCK_ENDED);
}

static bool may_commit(const struct batch *b)
{
    return (b->facts & BATCH_COMMITS) ||
           (b->block == BLOCK_LEFT && (b->each & (CLASS_WRITE | CLASS_UNKNOWN | CLASS_SESSION)));
}

/* Returns true if PostgreSQL would still be in a transaction block after an error in this batch. A
 * ROLLBACK cannot fail, and a failed COMMIT ends its block. */
static bool fails_in_block(const struct loss *l)
{
    const struct batch *b = l->batch;
    if ((l->tx == 'I' || l->implicit) && !(b->bits & CLASS_TX_BEGIN))
        return false;
    if (b->block == BLOCK_UNCHANGED)
        return true;
    if (b->block == BLOCK_OPEN)
        return !(b->first & CLASS_TX_COMMIT) || b->completed > 0;
    const bool at_end = b->completed + 1 >= b->n_statements && b->error != BATCH_FINE;
    return !(b->first & ENDS) && !at_end;
}

static bool took_lock(const struct loss *l)
{
    return (l->batch->facts & FACT_LOCKS) && (l->changes & TOUCH_LOCKS);
}

/* An error withdraws only the last statement of a batch. Locks of earlier batches have pinned the session. */
static bool lock_was_reported(const struct loss *l)
{
    const struct batch *b = l->batch;
    const unsigned begins = (b->each & CLASS_TX_BEGIN) != 0;
    return took_lock(l) && b->delivered &&
           (b->n_statements > begins + 1 || (b->facts & BATCH_FLUSH));
}

/* The transaction has ended, and what it changed in the session is lost. Success would promise a
 * lock or setting that the session lacks. An error in front of ReadyForQuery withdraws the last
 * statement and what a rollback undoes, but nothing else that the client has received. */
static enum loss_verdict judge_lost_changes(const struct loss *l)
{
    const bool survives_rollback =
        took_lock(l) || l->prepared || (l->changes & LOSS_SURVIVES_ROLLBACK);
    const struct batch *b = l->batch;
    const bool failed = b->error != BATCH_FINE;
    const bool several = b->completed + failed > 1;
    if (survives_rollback && (l->tx != 'I' || several || (b->facts & BATCH_FLUSH)))
        return LOSS_SESSION;
    if (failed)
        return several && (b->facts & BATCH_COMMITS) ? LOSS_SESSION : LOSS_DONE;
    if (b->bits == CLASS_TX_ROLLBACK || (b->bits == CLASS_TX_COMMIT && l->tx == 'E'))
        return LOSS_DONE;
    const bool wrote_nothing = l->tx == 'I' && only(b, CLASS_READ | CLASS_SESSION);
    return wrote_nothing || l->on_replica ? LOSS_ABORTED : LOSS_IN_DOUBT;
}

enum loss_verdict loss_judge(const struct loss *l)
{
    const struct batch *b = l->batch;
    const bool in_tx = l->tx != 'I', commits = may_commit(b);
    const bool unseen = l->retained && !b->delivered;
    const bool may_repeat = l->runs < LOSS_RUNS_MAX && !l->crashes;

    if (batch_opened(b) && l->answered)
        return l->changes ? judge_lost_changes(l) : LOSS_DONE;
    if (batch_opened(b) && lock_was_reported(l))
        return LOSS_SESSION;
    if (b->commit == BATCH_UNSYNCED) /* the next primary may lack it */
        return LOSS_IN_DOUBT;
    /* A transaction must not be restarted on another server once its client has received an
     * error. */
    if (!batch_opened(b))
        return in_tx && (!l->deferred || loss_is_reported(b)) ? LOSS_TRANSACTION : LOSS_NOTHING;
    if (l->deferred && unseen && (!commits || l->on_replica))
        return may_repeat ? LOSS_AGAIN : LOSS_TRANSACTION;
    if (only_rolls_back(l))
        return LOSS_ROLLED_BACK;
    /* Every statement must have completed: a portal that was only bound is lost, and the rest of
     * the pipeline could not use it. */
    if (loss_batch_done(b, l->tx) && l->owes <= OWES_QUERY && b->completed >= b->n_statements)
        return l->changes ? judge_lost_changes(l) : LOSS_DONE;
    if (loss_is_reported(b) && !fails_in_block(l))
        return l->changes ? judge_lost_changes(l) : LOSS_DONE;
    if (loss_is_reported(b) && commits)
        return l->changes && b->completed > 0 ? LOSS_SESSION : LOSS_TRANSACTION;
    if ((in_tx || (b->bits & CLASS_TX_BEGIN)) && !commits)
        return fails_in_block(l) ? LOSS_TRANSACTION : LOSS_ABORTED;

    const bool reads = only(b, CLASS_READ) || batch_only_sets(b);
    const bool undone = l->aborted && !(b->facts & BATCH_PARTIAL);
    if (!in_tx && unseen && may_repeat && (reads || (undone && only(b, CLASS_READ | CLASS_WRITE))))
        return LOSS_AGAIN;
    return reads || undone || l->on_replica ? LOSS_ABORTED : LOSS_IN_DOUBT;
}
