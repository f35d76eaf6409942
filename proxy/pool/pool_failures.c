/* What a failed login means for the pool, and for the clients that wait. */
#include <string.h>

#include "lease.h"
#include "pool_private.h"
#include "server.h"
#include "proxy/context/worker.h"

static void refuse(struct wait *w, const void *error)
{
    struct lease *l = lease_at(&w->node);
    l->ops->refused(l, error);
}

void pool_refuse_all(struct list *queue, const struct err *e)
{
    wait_end_all(queue, refuse, e);
}

uint64_t pool_avoid_now(struct pool_group *g)
{
    const usec_t now = worker_now();
    for (int i = 0; i < TOPO_NODES_MAX; i++) {
        const struct pool *p = g->avoid >> i & 1 ? g->pools[i] : NULL;
        if (!p || now >= p->retry_at || !list_empty(&p->idle) || !list_empty(&p->busy))
            g->avoid &= ~(UINT64_C(1) << i);
    }
    return g->avoid;
}

void pool_back_off(struct pool *p)
{
    p->retry_at = worker_now() + p->group->conf.server_login_retry;
    if (p->node < TOPO_NODES_MAX)
        p->group->avoid |= UINT64_C(1) << p->node;
}

/* The node is full, although we thought otherwise: so many as there are now must do until it has told its limit. */
static void learn_budget(const struct pool *p)
{
    struct limit *node = p->limit->shared[LIMIT_NODE];
    const int n = limit_servers(node);
    if (limit_max(node) == 0)
        limit_set_max(node, n > 1 ? n : 1);
}

/* There is no place for the user or the database, and no server to share. Once every node has said so, who logs in hears it. */
static void welcome_crowded(struct pool_group *g, const struct err *e)
{
    const struct pool *next = pool_of_any(g);
    if (next && !(pool_avoid(g) >> next->node & 1))
        pool_want_welcome(g);
    else
        pool_refuse_all(&g->welcome_waiters, e);
}

void pool_login_failed(struct pool *p, const struct err *e)
{
    const bool full = strcmp(e->sqlstate, "53300") == 0, final = pool_error_is_final(e);
    const struct identity *who = &p->group->role.now;
    const bool none = p->group->role.known && (who->role_limit == 0 || who->database_limit == 0);
    /* Once may mean that a server we closed has not ended yet. */
    const bool still_full = full && strcmp(p->last_error.sqlstate, "53300") == 0;
    p->last_error = *e;
    pool_back_off(p);
    p->full = NULL;
    limit_unclaim(&p->claim);
    if (full)
        learn_budget(p);
    const struct topology *t = worker_topo(p->group->w, p->group->cluster);
    const bool writer = t && t->writer == p->node;
    const bool told = !p->group->welcome && (writer || p->group->welcome_at == p);
    if (told && (final || (full && none)))
        pool_refuse_all(&p->group->welcome_waiters, e);
    else if (told && still_full && limit_servers(p->limit) == 0)
        welcome_crowded(p->group, e);
    /* A full node, or a key that is outdated: those that wait get one of the servers that there are. */
    const bool serves =
        (full && (!list_empty(&p->busy) || !list_empty(&p->idle))) || pool_must_share(p);
    if ((final && !serves) || !(writer || serves))
        pool_refuse_all(&p->waiters, e);
    else if ((full || serves) && pool_demand(p) > 0)
        pool_ask_others(p);
}

void pool_reroute(struct pool *p)
{
    pool_refuse_all(&p->waiters, NULL);
}
