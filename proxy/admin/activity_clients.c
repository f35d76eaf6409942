#include "activity_clients.h"

#include "replication/base/table.h"
#include "proxy/client/request/wait_reasons.h"
#include "proxy/client/state/client.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "stats.h"

static bool has_request(const struct client *c)
{
    return client_is_waiting(c) || (c->phase != PHASE_IDLE && c->phase != PHASE_LOST);
}

/* Returns the word that pg_stat_activity would have, or NULL if the client is not listed. */
static const char *activity_state(const struct client *c)
{
    if (!c->group || c->state == CLIENT_CONSOLE || c->state == CLIENT_RELAY)
        return NULL;
    if (client_is_waiting(c))
        return "waiting";
    if (has_request(c))
        return "active";
    if (c->session.tx == TX_OPEN)
        return "idle in transaction";
    if (c->session.tx == TX_FAILED)
        return "idle in transaction (aborted)";
    return c->session.server ? "idle" : NULL;
}

/* Returns when the client's request arrived, or else when its last one ended. */
static usec_t state_since(const struct client *c)
{
    const struct wait *wait = &c->session.lease.wait;
    if (!has_request(c))
        return c->activity.ready_at;
    if (c->batch->started)
        return c->batch->started - c->batch->waited;
    return wait_request_since(wait) ? wait_request_since(wait)
           : client_is_waiting(c)   ? wait->since
                                    : 0;
}

static void age_cell(struct table *t, usec_t since, usec_t now)
{
    if (since)
        table_cell_i64(t, (now - since) / USEC_PER_MS);
    else
        table_cell(t, NULL);
}

static void backend_cells(struct table *t, const struct server *s)
{
    table_cell(t, s ? s->pool->name : NULL);
    if (s)
        table_cell_u64(t, s->pid);
    else
        table_cell(t, NULL);
}

static void client_row(struct table *t, const struct client *c, const char *state, usec_t now)
{
    const struct session *ss = &c->session;
    const char *waits_for = wait_reasons_name(c);
    const struct statement *statement =
        statements_get(&c->w->costs, has_request(c) ? c->batch->cost : c->activity.statement);
    table_cell_u64(t, ss->serial);
    table_cell(t, c->w->conf->repl.clusters[c->group->cluster].name);
    table_cell(t, c->id.database);
    table_cell(t, c->id.user);
    table_cell(t, c->id.application_name);
    stats_address_cells(t, c->id.peer);
    table_cell(t, state);
    age_cell(t, state_since(c), now);
    age_cell(t, c->tx.since, now);
    table_cell(t, *waits_for ? waits_for : NULL);
    table_cell(t, statement ? statement->text : NULL);
    backend_cells(t, ss->server ? ss->server : ss->parked);
    backend_cells(t, ss->server ? ss->parked : NULL);
}

static void worker_activity(struct worker *w, struct table *t)
{
    const usec_t now = worker_now();
    LIST_FOR_EACH (at, &w->clients.all) {
        const struct client *c = LIST_ENTRY(at, struct client, links.all);
        const char *state = activity_state(c);
        if (state)
            client_row(t, c, state, now);
    }
}

void activity_clients_gather(struct proxy *p, void (*done)(void *arg, struct table *t), void *arg)
{
    static const char *const columns[] = {ACTIVITY_CLIENTS_COLUMNS};
    proxy_gather(p, columns, (int)ARRAY_LEN(columns), worker_activity, done, arg);
}
