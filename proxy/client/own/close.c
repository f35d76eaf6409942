/* The end of a client: all that others may wait for is given back at once. Its memory lasts until the loop next waits. */
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/net/tls.h"
#include "proxy/pool/home.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/context/console_ops.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/client/state/track_writes.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/machine.h"
#include "setting_undo.h"

static void leave_backend(struct client *c)
{
    home_leave(&c->session.lease);
    if (c->id.dedicated_limit)
        atomic_fetch_sub_explicit(&c->id.dedicated_limit->homes, 1, memory_order_relaxed);
    limit_unref(c->id.dedicated_limit);
    c->id.dedicated_limit = NULL;
}

static void close_relay(struct client *c)
{
    struct server *s = c->relay;
    if (!s)
        return;
    c->relay = NULL;
    s->lease = NULL;
    server_close(s, "its client left");
}

void client_close(struct client *c, const char *why)
{
    if (c->state == CLIENT_CLOSED)
        return;
    struct worker *w = c->w;
    if (w->conf->tanist.log_connections)
        LOG_AT(LOG_INFO, "client.closed",
               LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database}),
               "%s", why);
    wait_fini(&c->session.lease.wait);
    spread_give(c->w, &c->session.lease);
    if (gather_to(&w->gather, &c->st))
        gather_drop(&w->gather);
    track_writes_finish(c, TX_IDLE);
    leave_backend(c);
    if (c->state == CLIENT_CONSOLE)
        w->proxy->console_ops->close(c);
    if (c->session.server)
        client_release_server(c);
    if (c->shared)
        shared_abandon(c);
    BUG_ON(c->session.server != NULL);
    txn_forget(c);
    close_relay(c);
    if (c->session.lease.reservation.held)
        reservation_end(&c->session.lease, c->group);
    lease_forget_last(&c->session.lease);
    client_move(c, CLIENT_CLOSED);
    loop_unschedule(&w->loop, &c->links.task);
    stream_close(&c->st);
    tls_ctx_unref(c->entry.tls);
    setting_undo_free(c);
    client_request_end(c);
    inbuf_free(&c->answers.notes);
    session_free(&c->session);
    /* The input of a login may hold a password. */
    if (c->login && c->in.n > 0)
        crypto_wipe(c->in.p, c->in.n);
    inbuf_free(&c->in);
    free(c->doubt);
    c->doubt = NULL;
    client_replay_free(c);
    if (c->rules)
        client_rules_free(c);
    if (c->tx.lock_request)
        replica_locks_settle(c, true);
    client_async_end(c);
    failed_runs_forget(c);
    if (c->group) {
        c->group->n_clients--;
        limits_client_goes(w->proxy->limits, c->id.database, c->id.user);
    }
    list_remove(&w->clients.all, &c->links.all);
    w->clients.slots[c->links.slot] = NULL;
    atomic_fetch_sub_explicit(&w->n_clients, 1, memory_order_relaxed);
    if (list_linked(&c->admission.in_logins))
        list_remove(&w->logins.all, &c->admission.in_logins);
    else
        atomic_fetch_sub_explicit(&w->proxy->n_sessions, 1, memory_order_relaxed);
    proxy_count_client(w->proxy, -1);
    loop_defer_free(&w->loop, &c->links.deferred_free);
}
