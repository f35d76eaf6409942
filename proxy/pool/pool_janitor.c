/* Time, for pools: servers past their age, logins and cleanings that take too long, pools that are kept warm, and a second
 * look at everybody who waits. From the worker's janitor, every tick; the work is bounded by the number of pools and of
 * servers that are closed. */
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/recall.h"
#include "replication/service/outage_check.h"
#include "cancel.h"
#include "group_catalog.h"
#include "lease.h"
#include "pool_private.h"
#include "pool_shutdown.h"
#include "pooled_sample.h"
#include "replica_faults.h"
#include "role_servers.h"
#include "server.h"
#include "stuck.h"
#include "proxy/context/worker.h"
#include "spread.h"

enum { ROOMS_MAX = 16 /* searches for room in a tick */ };

/* If a login takes longer than this, the manager tests the node with a login of its own. */
static const usec_t LOGIN_SLOW = 2 * USEC_PER_SEC;

struct server *pool_find(const struct list *l, server_test test, usec_t now)
{
    for (struct list_node *n = list_first(l); n; n = list_next(l, n)) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (!test || test(s, now))
            return s;
    }
    return NULL;
}

void pool_close_idle(struct pool *p, server_test test, usec_t now, const char *why)
{
    for (struct server *s; (s = pool_find(&p->idle, test, now)) != NULL;)
        server_close(s, why);
}

static bool idle_is_over(const struct server *s, usec_t now)
{
    const struct pool *p = s->pool;
    const struct pool_conf *c = &p->group->conf;
    const struct poolpolicy_size size = pool_sizes(p);
    const struct poolpolicy_server v = {.now = now,
                                        .connected_at = s->connected_at,
                                        .last_used = s->last_used,
                                        .lifetime =
                                            poolpolicy_lifetime(c->server_lifetime, s->jitter),
                                        .idle_timeout = c->server_idle_timeout,
                                        .servers = limit_servers(p->limit),
                                        .warm = poolpolicy_warm(&size)};
    if (s->home_of) /* as long as the session, like a backend without tanist */
        return !pool_keeps(s, now);
    const bool is_over = poolpolicy_idle_over(&v) || server_keepalive_outdated(s);
    return !pool_keeps(s, now) ||
           (((is_over && !role_servers_are_reserve(p)) || pool_too_many(p)) && !role_spares(s) &&
            !pool_shutdown_waits(p));
}

/* Dedicated backends are closed last, but another member's clients may wait for their place. */
static bool exceeds_node_limit(const struct server *s, usec_t now)
{
    const struct limit *node = s->limit->shared[LIMIT_NODE];
    const int max = limit_max_kept(node);
    (void)now;
    return max > 0 && limit_servers(node) > max && !role_spares(s);
}

static bool login_is_over(const struct server *s, usec_t now)
{
    return s->deadline && now > s->deadline;
}

static bool login_is_slow(const struct server *s, usec_t now)
{
    return now - s->connected_at > LOGIN_SLOW;
}

static bool cleaning_is_over(const struct server *s, usec_t now)
{
    return s->state == SERVER_CLEANING && s->deadline && now > s->deadline &&
           now > s->commit_seen_at + SERVER_CLEAN_TIMEOUT;
}

static bool cancel_is_due(const struct server *s, usec_t now)
{
    return s->state == SERVER_CLEANING && s->cancel_at && now > s->cancel_at;
}

/* Each close may change the lists in any way (waiters are served, others are closed), so the search begins anew. */
static void expire_servers(struct pool *p, usec_t now)
{
    struct server *s;
    pool_close_idle(p, idle_is_over, now, "idle or old");
    pool_close_idle(p, exceeds_node_limit, now, "the node's limit was lowered");
    while ((s = pool_find(&p->login, login_is_over, now)) != NULL) {
        struct err e;
        err_set(&e, ERR_TIMEOUT, "login to node %s took longer than server_connect_timeout",
                p->name);
        server_login_fail(s, &e);
    }
    while ((s = pool_find(&p->busy, cancel_is_due, now)) != NULL) {
        s->cancel_at = now + SERVER_CANCEL_AGAIN;
        if (s->cancels == 0)
            cancel_server(s, s->left_running);
    }
    while ((s = pool_find(&p->busy, cleaning_is_over, now)) != NULL)
        server_close(s, "could not be cleaned in time");
}

/* Closes one busy connection whose server has vanished. That may change the list in any way, so any
 * further one waits for the next tick. */
static void break_vanished(struct pool *p, usec_t now)
{
    LIST_FOR_EACH (n, &p->busy) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        struct err e;
        if (LIKELY(!server_keepalive_vanished(s, now)))
            continue;
        /* The unsent request is discarded, so that it cannot reach the server after the client has
         * received the error. */
        (void)recall_unconfirmed(s->st.fd);
        err_set(&e, ERR_IO, "server has not acknowledged the request");
        server_broken(s, &e, false);
        return;
    }
}

/* Opens one more if the pool has fewer than `size`. Pools that wait for a shared limit come first.
 * Returns false if no login was tried. */
static bool open_up_to(struct pool *p, int size, usec_t now)
{
    struct err e;
    if (limit_servers(p->limit) >= size || !list_empty(&p->login) || now < p->retry_at ||
        p->group->paused || limits_claimed(p->limit) || limit_take(p->limit, size, now) != NULL)
        return false;
    if (!server_open(p, &e)) {
        limit_give(p->limit);
        pool_login_failed(p, &e);
    }
    return true;
}

static void keep_warm(struct pool *p, usec_t now)
{
    const struct poolpolicy_size size = pool_sizes(p);
    (void)open_up_to(p, poolpolicy_warm(&size), now);
}

static void tend_key(struct pool *p, usec_t now)
{
    const int size = role_servers_wanted(p, now);
    if (size > 0 && !open_up_to(p, size, now) && p->key_test.due)
        role_servers_tested(p, now);
    role_servers_tick(p, now);
}

/* Routes reads away from a replica that accepts no logins. A pool that still has connections to it
 * keeps using them. */
static void avoid_replica(struct pool *p)
{
    const uint64_t node = BIT(p->node), before = p->group->avoid;
    replica_faults_logins(p);
    p->group->avoid |= node;
    if (pool_avoid(p->group) & node & ~before)
        pool_reroute(p);
}

/* After a TLS failure the pool retries a login by itself. Only that shows that TLS works again, and a load balancer may
 * send no client until then. */
static void watch_logins(struct pool *p, usec_t now)
{
    const struct worker *w = p->group->w;
    const struct topo_node *n = worker_node(w, p->group->cluster, p->node);
    if (!n)
        return;
    if (n->no_logins)
        avoid_replica(p);
    if (!list_empty(&p->idle) || now - p->linked_at < LOGIN_SLOW)
        outage_check_hint(w->proxy->manager, p->group->cluster, p->node, OUTAGE_HINT_POOLED);
    if (pool_find(&p->login, login_is_slow, now))
        outage_check_hint(w->proxy->manager, p->group->cluster, p->node, OUTAGE_HINT_TROUBLE);
    if (p->tls_failed && now >= p->retry_at + LOGIN_SLOW) {
        const struct poolpolicy_size size = pool_sizes(p);
        (void)open_up_to(p, poolpolicy_capacity(&size, 0) + 1, now);
    }
}

/* All connections to the primary may be in long transactions, where they cannot be asked. */
static void log_in_to_ask(struct pool_group *g, usec_t now)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    struct pool *p = g->on_primary.wanted && t && t->writer >= 0 ? g->pools[t->writer] : NULL;
    g->on_primary.wanted = false;
    if (!p || !list_empty(&p->idle))
        return;
    const struct poolpolicy_size size = pool_sizes(p);
    (void)open_up_to(p, poolpolicy_capacity(&size, 0) + 1, now);
}

/* Nodes that clients of the group may use: the writer; replicas too if reads go there. */
static void keep_group_warm(struct pool_group *g, usec_t now)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    const struct routing_conf *r = &g->w->conf->routing;
    const bool reads = r->read_write_split && g->rules.level != CONSISTENCY_PRIMARY &&
                       g->conf.pool_mode != POOL_SESSION;
    if (!t || g->n_clients == 0 || g->replication || g->conf.min_pool_size == 0 || !g->welcome)
        return;
    const uint64_t reserved = spread_reserved(&g->w->spread[g->cluster]);
    for (int i = 0; i < t->n_nodes; i++) {
        if ((g->forbidden >> i & 1) || (i != t->writer && !(reads && !(reserved >> i & 1) &&
                                                            t->nodes[i].unreadable == READ_OK)))
            continue;
        struct pool *p = pool_of(g, i);
        if (p)
            keep_warm(p, now);
    }
}

void pool_group_gate(struct pool_group *g)
{
    for (int i = 0; i < POOL_SLOTS; i++) {
        struct pool *p = g->pools[i];
        if (p && g->paused)
            pool_close_idle(p, NULL, 0, "its database is paused");
        if (p && !g->paused)
            pool_kick(p);
    }
    if (!g->paused)
        pool_want_welcome(g);
}

static bool is_older(const struct server *s, usec_t now)
{
    (void)now;
    return pool_close_needed(s) && !role_spares(s);
}

void pool_group_reconnect(struct pool_group *g, usec_t before)
{
    g->reconnect_at = before;
    for (int i = 0; i < POOL_SLOTS; i++) {
        struct pool *p = g->pools[i];
        if (p)
            pool_close_idle(p, is_older, 0, "RECONNECT");
    }
}

static bool keeps_too_long(const struct server *s, usec_t now)
{
    return s->state == SERVER_LINKED && !s->parked && pool_recalls(s) &&
           s->lease->ops->spares(s->lease, now) >= 0;
}

/* From sessions that keep one for their currval() only. A client that a running login will serve costs no session its number. */
static void take_back(struct pool *p, usec_t now)
{
    struct server *s;
    while ((s = pool_find(&p->busy, keeps_too_long, now)) != NULL)
        s->lease->ops->give_back(s->lease);
    for (size_t left = pool_wanted(p); left > p->login.count; left--)
        if (!pool_take_back(p))
            break;
}

static bool waits_at_ceiling(const struct pool *p)
{
    if (p->full != p->limit || pool_demand(p) == 0)
        return false;
    const int ceiling = pool_sizes(p).ceiling;
    return ceiling > 0 && limit_servers(p->limit) >= ceiling;
}

/* A connection that was used a moment ago is in use: a tick sees few short statements. */
static int count_demand(const struct pool *p, usec_t now)
{
    const size_t size = (size_t)p->group->conf.pool_size;
    size_t n = p->busy.count + p->login.count;
    LIST_FOR_EACH (at, &p->idle) {
        if (now - LIST_ENTRY(at, struct server, node)->last_used > POOLPOLICY_LINGER * USEC_PER_MS)
            break;
        n++;
    }
    /* The ceiling rises only if this member's share of the node also covers what the pool leaves free. */
    const bool at_ceiling = waits_at_ceiling(p);
    if (at_ceiling)
        n += (size_t)limit_left_to_others(p->limit, (int)size, LIMIT_NODE);
    if (at_ceiling || p->full == p->limit->shared[LIMIT_NODE])
        n += pool_demand(p) < size ? pool_demand(p) : size;
    return (int)n;
}

void pool_groups_tick(struct worker *w, usec_t now)
{
    int rooms = 0;
    cancel_tick(w, now);
    pooled_sample_tick(w);
    GROUPS_FOR_EACH (g, w) {
        pool_want_welcome(g);
        keep_group_warm(g, now);
        log_in_to_ask(g, now);
        equal_defaults_tick(g);
    }
    LIST_FOR_EACH (n, &w->pools.all) {
        struct pool *p = LIST_ENTRY(n, struct pool, all);
        for (int i = 0; i < LIMIT_SHARED_NR; i++)
            limit_expire_refusal(p->limit->shared[i], now);
        expire_servers(p, now);
        break_vanished(p, now);
        if (pool_shutdown_tick(p, now))
            pool_close_idle(p, NULL, 0, "its node is shutting down");
        watch_logins(p, now);
        if (p->full && equal_defaults_extend(p, now - pool_demand_since(p, now)))
            pool_reroute(p);
        tend_key(p, now);
        stuck_tick(p, now);
        pool_kick(p);
        pool_set_demand(p, count_demand(p, now));
        p->group->uses_sequences |=
            atomic_load_explicit(&p->limit->sequences, memory_order_relaxed);
        if (p->group->uses_sequences)
            take_back(p, now);
        if (p->claim.at && rooms++ < ROOMS_MAX)
            pool_make_room(p);
    }
}

static const usec_t CATALOG_KEPT = 30 * USEC_PER_SEC, GROUP_KEPT = 600 * USEC_PER_SEC;

static void note_use(struct pool_group *g, usec_t now)
{
    g->used_at = now;
    g->logins_seen = g->stats.logins;
    if (g->catalog)
        atomic_store_explicit(&g->catalog->used_at, now, memory_order_relaxed);
    else if (!g->replication)
        group_catalog_miss(g);
}

static bool has_servers(const struct pool_group *g)
{
    size_t n = 0;
    for (int i = 0; i < POOL_SLOTS; i++) {
        const struct pool *p = g->pools[i];
        n += p ? p->idle.count + p->busy.count + p->login.count : 0;
    }
    return n > 0;
}

/* Counts of a database never fall while it is there: another user of it gets them. The last one stays until the manager lets
 * all workers forget the database at once. */
static void forget_user(struct pool_group *g)
{
    const struct group_stats s = g->stats;
    GROUPS_FOR_EACH (other, g->w)
        if (other != g && strcmp(other->database, g->database) == 0) {
            if (pool_group_forget(g))
                counters_inherit(&other->stats, &s);
            return;
        }
    if (!has_servers(g))
        catalogs_unused(g->w, g->cluster, g->dbname);
}

void pool_groups_expire(struct worker *w, usec_t now)
{
    GROUPS_FOR_EACH (g, w) {
        role_key_rest(g);
        if (g->n_clients > 0 || g->stats.logins != g->logins_seen) {
            note_use(g, now);
        } else if (now - g->used_at > GROUP_KEPT) {
            forget_user(g);
        } else if (g->catalog && now - g->used_at > CATALOG_KEPT) {
            /* The next client asks whether the catalog is still current. */
            catalog_unref(g->catalog);
            g->catalog = NULL;
            server_defaults_update_key(g, w->conf);
        }
    }
}
