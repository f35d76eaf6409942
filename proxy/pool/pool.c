/* The pools of a group, their shared limits, and the login that tells the group's welcome. */
#include "pool.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "lease.h"
#include "pool_private.h"
#include "server.h"
#include "proxy/context/worker.h"

/* CONNECTION LIMIT of a role or a database, where it is less than the setting. 0: no limit. */
static int stricter(int max, int32_t limit)
{
    return limit > 0 && (max == 0 || limit < max) ? limit : max;
}

void pool_set_limits(struct pool *p, const struct config *c)
{
    const struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    const struct identity *who = &g->role.now;
    limit_set_max(p->limit->shared[LIMIT_USER],
                  stricter(config_max_user_connections(c, g->user), who->role_limit));
    limit_set_max(p->limit->shared[LIMIT_DB],
                  stricter(config_max_db_connections(c, g->database), who->database_limit));
    if (t && p->node < t->n_nodes && t->nodes[p->node].connections_max > 0)
        limit_set_max(p->limit->shared[LIMIT_NODE],
                      poolpolicy_node_budget(t->nodes[p->node].connections_max,
                                             (int)c->tanist.node_headroom));
}

void pool_set_demand(struct pool *p, int demand)
{
    if (demand != p->demand)
        atomic_fetch_add_explicit(&p->limit->shared[LIMIT_NODE]->demand, demand - p->demand,
                                  memory_order_relaxed);
    p->demand = demand;
}

void pool_set_budgets(struct worker *w)
{
    LIST_FOR_EACH (n, &w->pools.all)
        pool_set_limits(LIST_ENTRY(n, struct pool, all), w->conf);
}

static COLD struct pool *pool_make(struct pool_group *g, const struct topology *t, int node)
{
    struct pool *p = calloc(1, sizeof(*p));
    struct limit *l =
        p ? limits_get(g->w->proxy->limits, &(struct limit_key){.node = t->nodes[node].name,
                                                                .database = g->database,
                                                                .user = g->user,
                                                                .group = g->key})
          : NULL;
    if (!l) {
        free(p);
        return NULL;
    }
    p->group = g;
    p->node = node;
    p->limit = l;
    p->claim = (struct limit_claim){.pool = l, .owner = p};
    str_copy(p->name, sizeof(p->name), t->nodes[node].name);
    list_init(&p->idle);
    list_init(&p->busy);
    list_init(&p->login);
    list_init(&p->waiters);
    for (int kind = 0; kind < HOLD_KINDS; kind++)
        list_init(&p->recent[kind]);
    uv_timer_init(&g->w->loop.uv, &p->recheck);
    p->recheck.data = p;
    list_push_back(&g->w->pools.all, &p->all);
    g->pools[node] = p;
    pool_set_limits(p, g->w->conf);
    return p;
}

struct pool *pool_of(struct pool_group *g, int node)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    BUG_ON(!t || node < 0 || node >= t->n_nodes);
    return g->pools[node] ? g->pools[node] : pool_make(g, t, node);
}

/* -- welcome ------------------------------------------------------------------------------------------------------- */

struct pool *pool_of_any(struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    /* What a login must prove, only the primary knows. */
    const uint64_t avoid = g->role.key != ROLE_KEY_GOOD ? 0 : pool_avoid(g);
    const bool barred = worker_bars(g->w, g->cluster, worker_now());
    int node = t ? t->writer : TOPO_NO_WRITER;
    if (node >= 0 && (barred || (g->forbidden >> node & 1)))
        node = TOPO_NO_WRITER;
    for (int pass = 0; t && pass < 2; pass++) /* then those that take no logins now */
        for (int i = 0; i < t->n_nodes && (node < 0 || (pass == 0 && (avoid >> node & 1))); i++)
            if (t->nodes[i].unreadable == READ_OK && !(g->forbidden >> i & 1) &&
                !(barred && i == t->writer) && (pass == 1 || !(avoid >> i & 1)))
                node = i;
    return node >= 0 ? pool_of(g, node) : NULL;
}

/* The next login is to be proven, and the pool is full: an idle server makes room for it. */
static void make_room_for_proof(struct pool *p)
{
    const struct pool_group *g = p->group;
    if (g->role.prove_after && !g->welcome && p->full && list_empty(&p->login) &&
        !list_empty(&p->idle))
        server_close(LIST_ENTRY(list_last(&p->idle), struct server, node),
                     "the pool is full, and a login must be proven");
}

void pool_want_welcome(struct pool_group *g)
{
    if (!worker_topo(g->w, g->cluster) || (list_empty(&g->welcome_waiters) && !g->role.due) ||
        !roles_known(g))
        return;
    if (g->welcome) { /* they wait for a node to try their parameters on */
        pool_refuse_all(&g->welcome_waiters, NULL);
        return;
    }
    struct pool *p = pool_of_any(g);
    if (!p)
        return;
    g->welcome_at =
        p; /* its demand counts the welcome now; the janitor takes back what another one has claimed */
    pool_grow(p);
    make_room_for_proof(p);
    if (g->paused) /* nobody logs in, but another worker may know it */
        pool_ask_others(p);
}

void pool_welcome_offered(struct pool_group *g, struct params_ref *welcome, usec_t connected_at)
{
    if (g->welcome || connected_at < g->role.prove_after)
        return;
    params_become(&g->welcome, welcome);
    g->role.proven = connected_at;
    g->role.proven_since = g->role.since;
    g->role.proven_altered_at = g->role.altered_at;
    g->role.key = ROLE_KEY_GOOD;
    g->role.due = false;
    pool_refuse_all(&g->welcome_waiters, NULL);
}
