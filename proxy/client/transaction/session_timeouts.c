#include "session_timeouts.h"

#include <sys/param.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/pool/pool.h"
#include "proxy/client/state/client.h"
#include "local_statements.h"

struct txlimits session_timeouts_of(const struct client *c)
{
    BUG_ON(!c->group || !c->session.params);
    struct txlimits limits = c->group->defaults.limits;
    const char *name, *value;
    for (uint32_t at = 0; params_next(&c->session.params->p, &at, &name, &value);)
        txlimits_take(&limits, slice_of(name), slice_of(value));
    return limits;
}

usec_t session_timeouts_statement(const struct client *c)
{
    const struct batch *b = c->batch;
    if (c->tx.changed_settings && !txn_is_repeatable(&c->txn))
        return 0;
    /* No timeout applies if the server has answered completely, or if its answer is being
     * discarded. */
    if (b->confirmation == BATCH_REFUTED || (b->held_whole && b->answer != ANSWER_INCOMPLETE))
        return 0;
    return local_timeout(c, session_timeouts_of(c).statement);
}

void session_timeouts_go_on(struct client *c)
{
    const usec_t since = c->activity.waits_since, started = c->batch->started;
    if (c->on_replica && since && started)
        client_waits_since(c, since + (worker_now() - MAX(since, started)));
    else if (!c->on_replica && !since && c->batch->n_statements == 1 &&
             session_timeouts_statement(c))
        client_waits_since(c, started);
    else
        return;
    wait_check_soon(&c->session.lease.wait);
}

/* A statement that may change a limit is no local statement (core/sql/txlocal.h), so it ends the
 * lending. The transaction's backend alone applies the limits then. */
static bool limits_are_known(const struct client *c)
{
    const struct session *ss = &c->session;
    if (!ss->server || ss->loan)
        return true;
    if (!txn_is_kept(&c->txn) || ss->pin != PIN_NONE ||
        c->group->conf.pool_mode != POOL_TRANSACTION || (c->batch->each & ~(unsigned)CLASS_READ))
        return false;
    return txn_is_repeatable(&c->txn) || !(c->tx.changed_settings || ss->tx_wrote || ss->touches);
}

enum poolpolicy_over session_timeouts_judge(const struct client *c, usec_t now)
{
    if (c->state != CLIENT_READY || c->session.tx == TX_IDLE || !limits_are_known(c))
        return POOLPOLICY_OVER_NONE;
    const struct txlimits limits = session_timeouts_of(c);
    const bool idle = (c->phase == PHASE_IDLE || c->phase == PHASE_LOST) && c->in.n == 0;
    if (limits.total && c->session.tx == TX_OPEN && c->tx.since &&
        now - c->tx.since >= limits.total)
        return POOLPOLICY_OVER_TRANSACTION;
    if (limits.idle && idle && now - c->activity.ready_at >= limits.idle &&
        !stream_has_unread(&c->st))
        return POOLPOLICY_OVER_IDLE_TRANSACTION;
    return POOLPOLICY_OVER_NONE;
}
