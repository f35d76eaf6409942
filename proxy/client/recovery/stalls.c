#include "stalls.h"

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/transaction/machine.h"
#include "retry.h"

struct poolpolicy_use stalls_use(const struct lease *l)
{
    const struct client *c = client_of(l);
    BUG_ON(!c->session.server);
    if (c->state != CLIENT_READY)
        return (struct poolpolicy_use){0};
    /* No query can confirm these pins, and a guess must not starve the other sessions. */
    if (c->session.pinned & (LOOK_SETTING | TOUCH_SEED | TOUCH_LOAD | TOUCH_FUNCTION))
        return (struct poolpolicy_use){.kind = USE_IDLE};
    if (txn_is_at(&c->txn, TXN_STARTING))
        return (struct poolpolicy_use){.kind = USE_LENDING};
    if (c->session.lease.wait.reason == WAIT_OWN_REPLICA)
        return (struct poolpolicy_use){.kind = USE_RUNNING, .since = c->session.lease.wait.since};
    if (c->batch->started)
        return (struct poolpolicy_use){.kind = USE_RUNNING, .since = c->batch->started};
    if (c->phase != PHASE_IDLE)
        return (struct poolpolicy_use){0};
    if (txn_lending(c) == LENDS_FRESH)
        return (struct poolpolicy_use){.kind = USE_LENDING};
    return (struct poolpolicy_use){.kind = c->tx.has_written ? USE_IDLE_WRITER : USE_IDLE,
                                   .since = c->activity.ready_at};
}

void stalls_on_blocked(struct lease *l)
{
    struct client *c = client_of(l);
    const struct batch *b = c->batch;
    BUG_ON(!c->session.server);
    if (c->session.lease.wait.reason == WAIT_OWN_REPLICA) {
        txn_set_request(c, REQUEST_BLOCKS_REPLAY);
        client_wake(c);
        return;
    }
    if (!c->on_replica || client_route_mode(c) == ROUTE_REPLICA || c->phase != PHASE_SENT)
        return;
    if (b->read && !b->retry && b->sent == BATCH_WHOLE && b->error == BATCH_FINE && !b->delivered &&
        !b->cancel_sent && client_request(c)->retained.n > 0)
        client_retry(c);
}
