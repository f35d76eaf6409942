#include "write_lease.h"

#include "proxy/client/state/client.h"
#include "drain.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/context/worker.h"

static void go_on(struct client *c)
{
    stream_resume(&c->session.server->st);
    client_wake(c);
}

/* A session that asks for nothing keeps its server. */
static void give_up(struct client *c)
{
    if (client_waits_for_write_lease(c))
        server_without_write_lease(c->session.server);
}

/* By slot, not by the list: what happens to one client may close any other. */
static void each_with_server(struct worker *w, int cluster, void (*f)(struct client *c))
{
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (c && c->session.server && c->group->cluster == cluster)
            f(c);
    }
}

void write_lease_tick(struct worker *w, int cluster, usec_t now)
{
    const uint32_t bit = 1U << cluster;
    if (LIKELY(!(w->barred & bit)))
        return;
    if (worker_unbars(w, cluster, now)) {
        each_with_server(w, cluster, go_on);
        drain_look_again(w, cluster);
    } else if (now - publish_write_lease_until(w->proxy->publish, cluster) >=
               w->conf->repl.failover.client_hold) {
        each_with_server(w, cluster, give_up);
    }
}

void write_lease_on_joined(void *worker, const void *cluster)
{
    write_lease_tick(worker, *(const int *)cluster, worker_now());
}
