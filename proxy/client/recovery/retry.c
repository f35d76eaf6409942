#include "retry.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/gated_reads.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/transaction/session_timeouts.h"

void client_run_again(struct client *c, bool on_primary)
{
    const struct inbuf *kept = &client_request(c)->retained;
    const size_t n = c->batch->used < kept->n ? c->batch->used : kept->n;
    const bool ok = inbuf_prepend(&c->in, kept->p, n);
    session_undo_batch(&c->session);
    if (c->on_replica)
        session_timeouts_go_on(c);
    const bool refuted = c->batch->confirmation == BATCH_REFUTED;
    client_batch_reset(c, on_primary && !refuted);
    if (refuted)
        client_route_refuted(c);
    else
        c->group->stats.retries++;
    if (ok)
        client_wake(c);
    else
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory to run the statement again", NULL);
}

void client_retry(struct client *c)
{
    BUG_ON(!c->session.server);
    const bool to_replica = failed_runs_leaves_disk(c);
    if (to_replica && c->session.loan == LOAN_GATED)
        txn_set_request(c, gated_reads_change_replica(c) ? REQUEST_GATED : REQUEST_TRIED);
    else if (to_replica && c->session.loan)
        txn_set_request(c, REQUEST_NEW);
    c->batch->sent = BATCH_UNSENT; /* nothing of it is left on the server */
    txn_on_server_gone(c);
    client_release_server(c);
    log_debug("client.retried", "a statement of %s runs again", c->id.peer);
    if (c->state != CLIENT_CLOSED)
        client_run_again(c, !to_replica);
}
