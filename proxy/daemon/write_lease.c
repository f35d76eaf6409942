#include "write_lease.h"

#include <sys/param.h>

#include "replication/core/decide/readiness.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/client.h"
#include "drain.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"

static void go_on(struct client *c)
{
    if (!c->session.server)
        return;
    stream_resume(&c->session.server->st);
    client_wake(c);
}

/* A session that asks for nothing keeps its server. */
static void give_up(struct client *c)
{
    if (client_waits_for_write_lease(c))
        server_without_write_lease(c->session.server);
}

/* A commit that has reached the primary survives if the cut ends without a failover. */
static void send_away(struct client *c)
{
    const bool may_commit = c->doubt || (c->session.server && !c->on_replica &&
                                         batch_opened(c->batch) && !c->batch->read);
    const int code = c->state < CLIENT_READY ? ERRRESP_CANNOT_CONNECT_NOW
                     : may_commit            ? ERRRESP_RESOLUTION_UNKNOWN
                                             : ERRRESP_ADMIN_SHUTDOWN;
    const char *reason = publish_refusal(c->w->proxy->publish, c->group->cluster, worker_now());
    client_fatal(c, code, reason ? reason : write_reason_text(WRITE_CUT_OFF),
                 code == ERRRESP_RESOLUTION_UNKNOWN
                     ? "Connect to another tanist, and check whether the change was applied."
                     : "Connect to another tanist.");
}

/* By slot, not by the list: what happens to one client may close any other. */
static void each_client(struct worker *w, int cluster, void (*f)(struct client *c))
{
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (c && c->group && c->state != CLIENT_CLOSED && c->group->cluster == cluster)
            f(c);
    }
}

/* Returns the time from which a wait for the write lease counts: the end of the lease, or the
 * moment at which a client first needed it if that is later. The lease may have ended long before,
 * for example while this process was frozen. */
static usec_t waits_since(const struct worker *w, int cluster)
{
    const usec_t ended = publish_write_lease_until(w->proxy->publish, cluster);
    return MAX(ended, w->barred_at[cluster]);
}

void write_lease_tick(struct worker *w, int cluster, usec_t now)
{
    const uint32_t bit = 1U << cluster;
    if (UNLIKELY(publish_is_cut_off(w->proxy->publish, cluster)))
        each_client(w, cluster, send_away);
    if (LIKELY(!(w->barred & bit)))
        return;
    if (worker_unbars(w, cluster, now)) {
        each_client(w, cluster, go_on);
        drain_look_again(w, cluster);
    } else if (now - waits_since(w, cluster) >= w->conf->repl.failover.client_hold) {
        each_client(w, cluster, give_up);
    }
}
