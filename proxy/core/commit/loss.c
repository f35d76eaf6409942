#include "loss.h"

#include "proxy/core/session/batch.h"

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
        took_lock(l) || l->prepared || (l->changes & (TOUCH_LOAD | TOUCH_SEED | TOUCH_FUNCTION));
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
    const bool in_tx = l->tx != 'I', commits = b->facts & BATCH_COMMITS;
    const bool unseen = l->retained && !b->delivered;
    const bool may_repeat = l->runs < LOSS_RUNS_MAX && !l->crashes;

    if (batch_opened(b) && l->answered)
        return l->changes ? judge_lost_changes(l) : LOSS_DONE;
    if (batch_opened(b) && lock_was_reported(l))
        return LOSS_SESSION;
    if (b->commit == BATCH_UNSYNCED) /* the next primary may lack it */
        return LOSS_IN_DOUBT;
    /* A transaction whose client has got an error must not begin again. */
    if (!batch_opened(b))
        return in_tx && (!l->deferred || b->setup == BATCH_SETUP_FAILED) ? LOSS_TRANSACTION
                                                                         : LOSS_NOTHING;
    if (l->deferred && unseen && (!commits || l->on_replica))
        return may_repeat ? LOSS_AGAIN : LOSS_TRANSACTION;
    if (loss_batch_done(b, l->tx))
        return l->changes ? judge_lost_changes(l) : LOSS_DONE;
    if ((in_tx || (b->bits & CLASS_TX_BEGIN)) && !commits)
        return LOSS_TRANSACTION;

    const bool reads = only(b, CLASS_READ) || batch_only_sets(b);
    const bool undone = l->aborted && !(b->facts & BATCH_PARTIAL);
    if (!in_tx && unseen && may_repeat && (reads || (undone && only(b, CLASS_READ | CLASS_WRITE))))
        return LOSS_AGAIN;
    return reads || undone || l->on_replica ? LOSS_ABORTED : LOSS_IN_DOUBT;
}
