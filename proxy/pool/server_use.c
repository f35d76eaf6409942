/* May a server connection be used? Nothing here changes its state or its pool. */
#include <string.h>

#include "replication/base/bug.h"
#include "pool.h"
#include "group_role.h"
#include "server.h"
#include "proxy/context/worker.h"

bool server_current(const struct server *s)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (!t || s->pool->node >= t->n_nodes)
        return false;
    const struct topo_node *n = &t->nodes[s->pool->node];
    return n->role_since == s->role_since && n->server == s->server &&
           strcmp(n->name, s->pool->name) == 0 && n->unreadable != READ_DOWN &&
           n->unreadable != READ_FENCED && n->unreadable != READ_PROMOTED &&
           n->unreadable != READ_FOREIGN;
}

bool server_has_write_lease(const struct server *s)
{
    const int cluster = s->pool->group->cluster, node = s->pool->node;
    /* Most have no end: then nobody needs to know the time. */
    if (LIKELY(publish_write_lease_until(s->w->proxy->publish, cluster) == USEC_NEVER) ||
        !worker_bars(s->w, cluster, worker_now()))
        return true;
    const struct topology *t = worker_topo(s->w, cluster);
    return server_current(s) && node != t->writer && t->nodes[node].role == ROLE_REPLICA;
}

/* A login to a replica gets the defaults that were replayed by then. It is repeated when that would give newer ones.
 * No answer depends on this (equal_defaults.h), but settings for speed and sessions with route = replica do. */
static bool has_old_defaults(const struct server *s)
{
    const struct pool_group *g = s->pool->group;
    if (LIKELY(s->fresh_at >= g->role.altered_at))
        return false;
    const struct topology *t = worker_topo(s->w, g->cluster);
    BUG_ON(!t);
    return t->nodes[s->pool->node].fresh_at >= g->role.altered_at;
}

bool server_usable(const struct server *s)
{
    const struct pool_group *g = s->pool->group;
    return server_current(s) && s->role == g->role.now.role && s->connected_at >= g->role.since &&
           !has_old_defaults(s) &&
           (LIKELY(s->defaults ==
                   atomic_load_explicit(&s->w->proxy->defaults, memory_order_relaxed)) ||
            roles_settled(g));
}
