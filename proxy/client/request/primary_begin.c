#include "primary_begin.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/pool/holds.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/recovery/await_setup.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/transaction/table_locks.h"
#include "proxy/client/transaction/transaction.h"
#include "batch_begin.h"
#include "proxy/pool/stuck.h"
#include "proxy/client/route/choose_node.h"

/* Returns the primary's pool, or NULL if the start is to be given up. One for DDL waits in any queue,
 * but must not hold up its client, whose COMMIT needs no connection. */
static struct pool *pool_for(struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (!t || !txn_may_queue_for_primary(c) || c->batch->retry || c->group->role.leaves)
        return NULL;
    struct pool *p = pool_of(c->group, t->writer);
    if (txn_owes_answer(&c->txn))
        return p;
    const bool is_silent = c->in.n == 0 && c->input.view_n == 0 && !stream_has_unread(&c->st);
    return is_silent && table_locks_wanted(c) && p && worker_now() >= p->retry_at ? p : NULL;
}

static bool awaits_switchover(const struct client *c)
{
    return txn_owes_answer(&c->txn) && txn_in_switchover(c);
}

static bool stays_queued(struct client *c, usec_t now)
{
    struct pool *p = lease_pool(&c->session.lease);
    return pool_for(c) && !(p && stuck_queue_stalls(p, now));
}

void primary_begin_tick(struct client *c, usec_t now)
{
    BUG_ON(!txn_is_at(&c->txn, TXN_STARTING));
    if (awaits_switchover(c))
        return;
    if (c->session.server && !txn_has_primary(c))
        session_give_up(&c->session, "the primary is gone");
    else if (c->phase != PHASE_QUEUED || stays_queued(c, now))
        return;
    txn_give_up_start(c);
}

/* A lone Sync stands in for the request, and only its setup is sent. */
static enum step_stop send_setup(struct client *c)
{
    static const uint8_t sync[] = {MSG_F_SYNC, 0, 0, 0, 4};
    const uint8_t *const view = c->input.view;
    const size_t view_n = c->input.view_n;
    input_view(&c->input, sync, sizeof(sync));
    enum step_stop stop = client_batch_resume(c);
    if (!stop) {
        client_retain_end(c);
        stop = await_setup(c) == SETUP_AWAITED ? STEP_AWAITS_SERVER : STEP_CLOSED;
        if (stop == STEP_CLOSED)
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory to begin the transaction", NULL);
    }
    input_view(&c->input, view, view_n);
    input_inspect_anew(&c->input);
    return stop;
}

enum step_stop primary_begin_step(struct client *c)
{
    struct lease *l = &c->session.lease;
    BUG_ON(!txn_is_at(&c->txn, TXN_STARTING));
    if (c->session.server && c->batch->setup != BATCH_SETUP_OPEN) {
        holds_end(c->session.server);
        txn_end_start(c);
        client_batch_reset(c, false);
        return STEP_RESTART;
    }
    if (c->session.server)
        return send_setup(c);
    /* The batch may still carry setup state from a backend that was lost. */
    client_batch_reset(c, c->batch->retry);
    if (UNLIKELY(awaits_switchover(c))) {
        client_route_hold(c, RR_NO_WRITER);
        return STEP_QUEUED;
    }
    struct pool *p = pool_for(c);
    if (!p) {
        txn_give_up_start(c);
        return STEP_RESTART;
    }
    l->may_pass = false;
    if (pool_checkout(p, l))
        return send_setup(c);
    if (l->needs_no_place && lease_pool(l))
        wait_go_first(&l->wait);
    return STEP_QUEUED;
}
