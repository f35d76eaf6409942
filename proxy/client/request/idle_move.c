#include "idle_move.h"

#include "replication/base/bug.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/recovery/await_setup.h"
#include "batch_begin.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/local_statements.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/transaction/table_locks.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/route/transaction_node.h"

static void move_if_idle(struct client *c)
{
    /* On one server the error has released the locks, unless there is a savepoint. */
    if (c->session.tx == TX_FAILED && !local_any(c))
        table_locks_uncount(c);
    txn_release_replica(c);
    if (c->session.tx != TX_OPEN || !c->session.deferred || c->session.server ||
        wait_is_unlinked(&c->session.lease.wait) || c->in.n > 0 ||
        c->answers.skip != SKIP_NOTHING || txn_moves_idle(&c->txn))
        return;
    txn_begin_idle_move(c);
    client_wake(c);
}

void idle_move_tick(struct client *c)
{
    /* A move that waits for a connection must not hold up the client, whose COMMIT needs none. */
    if (UNLIKELY(txn_moves_idle(&c->txn)) && c->phase == PHASE_QUEUED &&
        (c->in.n > 0 || stream_has_unread(&c->st) || !table_locks_waited_for(c)))
        txn_stop_idle_move(c);
    else if (UNLIKELY(table_locks_waited_for(c)))
        move_if_idle(c);
}

/* A lone Sync stands in for the request, so the move is routed, queued and set up like any batch. Only the setup is sent. */
static enum step_stop send_setup(struct client *c)
{
    static const uint8_t sync[] = {MSG_F_SYNC, 0, 0, 0, 4};
    const uint8_t *const view = c->input.view;
    const size_t view_n = c->input.view_n;
    const bool linked = c->session.server != NULL;
    struct scanned scanned = {0};
    input_view(&c->input, sync, sizeof(sync));
    enum step_stop stop = linked ? client_batch_resume(c) : client_batch_scan(c, &scanned);
    if (!stop && !linked)
        stop = client_batch_link(c, scanned);
    if (!stop) {
        client_retain_end(c);
        stop = await_setup(c) == SETUP_AWAITED ? STEP_AWAITS_SERVER : STEP_CLOSED;
        if (stop == STEP_CLOSED)
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory to move the transaction", NULL);
    }
    input_view(&c->input, view, view_n);
    input_inspect_anew(&c->input);
    return stop;
}

enum step_stop idle_move_step(struct client *c)
{
    BUG_ON(!txn_moves_idle(&c->txn) || !c->session.deferred);
    if (!c->session.server || c->batch->setup == BATCH_SETUP_OPEN)
        return send_setup(c);
    txn_end_idle_move(c);
    client_batch_reset(c, false);
    return STEP_RESTART;
}
