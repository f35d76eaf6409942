/* Questions about a pool's demand, size and connections. No function here changes anything. */
#include "proxy/context/worker.h"
#include "lease.h"
#include "pool_private.h"
#include "server.h"

bool pool_needs_welcome(const struct pool *p)
{
    const struct pool_group *g = p->group;
    return g->welcome_at == p && !g->welcome && (!list_empty(&g->welcome_waiters) || g->role.due);
}

enum topo_shutdown pool_node_shutdown(const struct pool *p)
{
    const struct topo_node *n = worker_node(p->group->w, p->group->cluster, p->node);
    return n ? n->shutdown : SHUTDOWN_NONE;
}

bool pool_shutdown_waits(const struct pool *p)
{
    return pool_node_shutdown(p) == SHUTDOWN_WAITING;
}

size_t pool_demand(const struct pool *p)
{
    return p->waiters.count + (pool_needs_welcome(p) ? 1 : 0);
}

static usec_t first_since(const struct list *l, usec_t now)
{
    struct list_node *n = list_first(l);
    return n ? lease_at(n)->wait.queued_at : now;
}

usec_t pool_demand_since(const struct pool *p, usec_t now)
{
    const usec_t w = first_since(&p->waiters, now);
    /* A login that no client waits for keeps its place at a shared limit. Two such pools would
     * otherwise let each other go first without end. */
    const usec_t claimed = p->claim.at ? p->claim.since : now;
    const usec_t l = pool_needs_welcome(p) ? first_since(&p->group->welcome_waiters, claimed) : now;
    return w < l ? w : l;
}

struct poolpolicy_size pool_sizes(const struct pool *p)
{
    const struct pool_conf *c = &p->group->conf;
    const struct limit *node = p->limit->shared[LIMIT_NODE];
    struct poolpolicy_size size = {.size = (int)c->pool_size,
                                   .min = (int)c->min_pool_size,
                                   .reserve = (int)c->reserve_pool_size,
                                   .reserve_timeout = c->reserve_pool_timeout,
                                   .node_servers = limit_servers(node),
                                   .node_max =
                                       atomic_load_explicit(&node->max, memory_order_relaxed)};
    for (int kind = 0; kind < STUCK_NR; kind++)
        size.stuck[kind] = atomic_load_explicit(&p->limit->stuck[kind], memory_order_relaxed);
    if (size.stuck[STUCK_EXCUSED_SLEEPER] > 0)
        size.ceiling = limit_ceiling(p->limit, size.size, poolpolicy_read_room(size.size));
    else if (size.stuck[STUCK_IDLE] > 0)
        size.ceiling = limit_ceiling(p->limit, size.size, 0);
    return size;
}

const char *pool_waits_for(const struct pool *p)
{
    if (p->group->paused)
        return "paused";
    if (p->full == p->limit)
        return "pool_size";
    if (p->full && atomic_load_explicit(&p->full->refused_above, memory_order_relaxed) > 0)
        return "server_login_retry";
    if (p->full && p->full == p->limit->shared[LIMIT_USER])
        return "max_user_connections";
    if (p->full && p->full == p->limit->shared[LIMIT_DB])
        return "max_db_connections";
    if (p->full)
        return "node_headroom";
    if (p->withheld != WITHHELD_NOTHING && list_empty(&p->login))
        return "busy_node";
    return worker_now() < p->retry_at ? "server_login_retry" : "login";
}

/* More than the settings allow now: they were lowered. */
bool pool_too_many(const struct pool *p)
{
    const int servers = limit_servers(p->limit);
    bool many = false;
    if (UNLIKELY(servers > p->group->conf.pool_size)) {
        const struct poolpolicy_size size = pool_sizes(p);
        many = servers > poolpolicy_most(&size);
    }
    for (int i = 0; i < LIMIT_SHARED_NR; i++) {
        const struct limit *l = p->limit->shared[i];
        const int max = limit_max_kept(l);
        many |= max > 0 && limit_servers(l) > max;
    }
    return many;
}

bool pool_close_needed(const struct server *s)
{
    return s->close_after || s->connected_at < s->pool->group->reconnect_at;
}
