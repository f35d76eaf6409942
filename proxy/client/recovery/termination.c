#include "termination.h"

#include "replication/base/bug.h"
#include "replication/manager.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "server_lost.h"

/* A pooled connection that was terminated while idle can be linked before its error arrives, but not this long before. */
static const usec_t IDLE_ERROR_DELAY_MAX = 500 * USEC_PER_MS;

static const char message[] = "terminating connection due to administrator command";

static void record(struct client *c, const struct server *s, bool in_use)
{
    struct terminated *pending = &c->termination.event;
    const struct terminated event = {.at = worker_now(),
                                     .node = s->pool->node,
                                     .role_since = s->role_since,
                                     .server = s->server,
                                     .in_use = in_use};
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (c->state != CLIENT_READY || !server_has_write_lease(s) ||
        terminated_judge(&event, t, event.at) == TERMINATED_GOES_ON)
        return;
    if (pending->at == 0)
        c->termination = (struct termination){.event = event};
    else if (in_use && !pending->in_use)
        *pending = event;
}

void termination_of_server(struct client *c, bool began)
{
    BUG_ON(!c->session.server);
    if (c->doubt)
        return;
    const bool long_ago =
        c->batch->started && worker_now() - c->batch->started > IDLE_ERROR_DELAY_MAX;
    record(c, c->session.server, began || long_ago || c->activity.lost_runs > 0);
}

void termination_of_parked(struct client *c)
{
    BUG_ON(!c->session.parked);
    record(c, c->session.parked, true);
}

void termination_of_backend(struct server *s)
{
    if (!s->home_of)
        return;
    struct client *c = client_of(s->home_of);
    record(c, s, true);
    if (c->termination.event.at && !c->session.server &&
        !wait_is_unlinked(&c->session.lease.wait) && !c->doubt)
        client_wait(c, WAIT_TERMINATION, QUEUE_OTHER);
}

bool termination_awaits(struct client *c, bool aborted)
{
    BUG_ON(c->session.server != NULL);
    if (LIKELY(c->termination.event.at == 0) || c->doubt)
        return false;
    c->termination.loss = aborted ? TERMINATION_ABORTED : TERMINATION_LOST;
    client_wait(c, WAIT_TERMINATION, QUEUE_OTHER);
    return true;
}

void termination_check(struct client *c)
{
    const struct termination was = c->termination;
    const int cluster = c->group->cluster;
    BUG_ON(was.event.at == 0);
    const enum terminated_verdict verdict =
        terminated_judge(&was.event, worker_topo(c->w, cluster), worker_now());
    if (verdict == TERMINATED_WAIT) {
        manager_want_sample(c->w->proxy->manager, cluster, SAMPLE_AWAITED);
        return;
    }
    const bool waits = c->session.lease.wait.reason == WAIT_TERMINATION;
    wait_end_if(&c->session.lease.wait, WAIT_TERMINATION);
    if (verdict == TERMINATED_ENDS) {
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN, message, NULL);
        return;
    }
    c->termination = (struct termination){0};
    if (waits && was.loss != TERMINATION_UNUSED)
        client_on_server_lost(c, was.loss == TERMINATION_ABORTED, message);
    else if (waits)
        client_wake(c);
}
