/* Groups: made, configured, moved when nodes change their places, and ended with their pools. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/metadata/catalogs.h"
#include "last_writes.h"
#include "lease.h"
#include "proxy/metadata/password.h"
#include "pool_private.h"
#include "server.h"
#include "stuck.h"
#include "proxy/context/worker.h"
#include "spread.h"

enum { GROUPS_MAX = 10000 };

static const char *name_on_nodes(const struct database_conf *db, const char *database)
{
    return db->dbname[0] ? db->dbname : database;
}

/* Do the settings make something else of the group's database than what its servers are connected to? */
static bool has_moved(const struct pool_group *g, const struct config *c,
                      const struct database_conf *db)
{
    return !db || config_database_cluster(c, db) != g->cluster ||
           strcmp(name_on_nodes(db, g->database), g->dbname) != 0 ||
           (g->forced ? strcmp(db->user, g->user) != 0 : db->user[0] != '\0');
}

void pool_group_configure(struct pool_group *g, const struct config *c)
{
    const struct database_conf *db = config_database(c, g->database);
    g->moved = !g->replication && has_moved(g, c, db);
    role_key_configure(g, c);
    server_defaults_update_key(g, c);
    g->conf = *config_pool(c, g->database, g->user);
    g->rules = config_read_rules(c, g->database, g->user);
    g->lag.own = g->rules.own_lag;
    g->lag.max_lag = g->rules.max_lag;
    g->lag.max_lag_bytes = g->rules.max_lag_bytes;
    g->lag.resume_percent = g->rules.lag_resume;
    spread_group(g);
    for (int i = 0; i < POOL_SLOTS; i++)
        if (g->pools[i])
            pool_set_limits(g->pools[i], c);
}

static void close_all(struct list *l, const char *why)
{
    while (!list_empty(l)) {
        struct server *s = LIST_ENTRY(list_first(l), struct server, node);
        if (s->lease)
            s->lease->ops->ended(s->lease, s, why);
        if (s->state != SERVER_CLOSED)
            server_close(s, why);
    }
}

static void on_pool_closed(uv_handle_t *h)
{
    struct pool *p = h->data;
    limit_unref(p->limit);
    free(p);
}

static void pool_discard(struct pool *p, const char *why)
{
    close_all(&p->login, why);
    close_all(&p->busy, why);
    close_all(&p->idle, why);
    limit_unclaim(&p->claim);
    pool_set_demand(p, 0);
    stuck_forget(p);
    params_become(&p->other_defaults.values, NULL);
    if (p->group->welcome_at == p)
        p->group->welcome_at = NULL;
    list_remove(&p->group->w->pools.all, &p->all);
    uv_close((uv_handle_t *)&p->recheck, on_pool_closed);
}

static bool pool_empty(const struct pool *p)
{
    return list_empty(&p->idle) && list_empty(&p->busy) && list_empty(&p->login) &&
           list_empty(&p->waiters) && p->asked == 0 && !p->evicting;
}

static void group_free(struct pool_group *g, const char *why)
{
    HASH_DEL(g->w->pools.groups, g);
    for (int i = 0; i < POOL_SLOTS; i++)
        if (g->pools[i])
            pool_discard(g->pools[i], why);
    for (struct list_node *n; (n = list_pop_front(&g->params)) != NULL;) {
        struct params_ref *r = LIST_ENTRY(n, struct params_ref, node);
        /* A node may report exactly the start-up parameters, and then the set refers to itself. */
        params_become(&r->told, NULL);
        params_unref(r);
    }
    params_unref(g->welcome);
    equal_defaults_forget(&g->on_primary);
    role_defaults_forget(&g->defaults);
    catalog_unref(g->catalog);
    last_writes_put(g->last_writes);
    creds_clear(&g->creds);
    free(g);
}

static bool group_unused(const struct pool_group *g)
{
    bool unused = g->n_clients == 0 && list_empty(&g->welcome_waiters);
    for (int i = 0; i < POOL_SLOTS && unused; i++)
        unused = !g->pools[i] || pool_empty(g->pools[i]);
    return unused;
}

bool pool_group_forget(struct pool_group *g)
{
    const bool unused = group_unused(g);
    if (unused)
        group_free(g, "its pool is unused");
    return unused;
}

/* Of the databases and users that came and went the oldest makes room. */
static bool forget_one(struct worker *w)
{
    GROUPS_FOR_EACH (g, w)
        if (pool_group_forget(g))
            return true;
    return false;
}

struct pool_group *pool_group_get(struct worker *w, const struct database_conf *db,
                                  const char *database, const char *user,
                                  enum relay_kind replication)
{
    char key[POOL_KEY_MAX];
    const int cluster = config_database_cluster(w->conf, db);
    const char *dbname = name_on_nodes(db, database);
    const bool forced = db->user[0];
    user = forced ? db->user : user;
    /* The separator cannot occur in a name that came as a C string. */
    snprintf(key, sizeof(key), "%s\x1f%s\x1f%s\x1f%d%s%s%s", database, user, dbname, cluster,
             forced ? "\x1f" : "", replication ? "\x1f" : "",
             replication ? relay_kind_name(replication) : "");
    struct pool_group *g = NULL;
    HASH_FIND_STR(w->pools.groups, key, g);
    if (g || (HASH_COUNT(w->pools.groups) >= GROUPS_MAX && !forget_one(w)))
        return g;
    g = calloc(1, sizeof(*g));
    if (g)
        g->last_writes = last_writes_get(w->proxy->last_writes, cluster, dbname);
    if (!g || !g->last_writes) {
        free(g);
        return NULL;
    }
    str_copy(g->key, sizeof(g->key), key);
    g->id = slice_hash(slice_of(key));
    str_copy(g->database, sizeof(g->database), database);
    str_copy(g->dbname, sizeof(g->dbname), dbname);
    str_copy(g->user, sizeof(g->user), user);
    g->w = w;
    g->cluster = cluster;
    g->forced = forced;
    g->replication = replication;
    g->made_at = worker_now();
    list_init(&g->welcome_waiters);
    list_init(&g->params);
    pool_group_configure(g, w->conf);
    w->watch->made(g);
    HASH_ADD_STR(w->pools.groups, key, g);
    if (!replication) /* nothing of it is looked at */
        catalogs_want(w, cluster, g->dbname);
    return g;
}

void pool_groups_fini(struct worker *w)
{
    GROUPS_FOR_EACH (g, w)
        group_free(g, "shutting down");
}

/* Pools of nodes that are gone stay behind the last node until they are empty: they have no current server. */
static void group_move(struct pool_group *g, const struct topology *t)
{
    struct pool *all[POOL_SLOTS];
    int parked = TOPO_NODES_MAX, n_left = 0;
    memcpy(all, g->pools, sizeof(all));
    memset(g->pools, 0, sizeof(g->pools));
    g->avoid = 0; /* by index: it is learned again */
    for (int i = 0; i < POOL_SLOTS; i++) {
        struct pool *p = all[i];
        if (!p)
            continue;
        const int at = topology_find(t, p->name);
        if (at < 0 && (pool_empty(p) || parked == POOL_SLOTS)) {
            all[n_left++] = p; /* n_left <= i */
            continue;
        }
        p->node = at >= 0 ? at : parked++;
        BUG_ON(g->pools[p->node]);
        g->pools[p->node] = p;
    }
    for (int i = 0; i < n_left; i++)
        pool_discard(all[i], "its node is gone");
}

void pool_groups_move(struct worker *w, int cluster, const struct topology *t)
{
    memset(w->pools.in_flight[cluster], 0, sizeof(w->pools.in_flight[cluster]));
    GROUPS_FOR_EACH (g, w) {
        if (g->cluster != cluster)
            continue;
        group_move(g, t);
        for (int i = 0; i < POOL_SLOTS; i++) {
            if (!g->pools[i])
                continue;
            LIST_FOR_EACH (n, &g->pools[i]->busy) {
                const struct server *s = LIST_ENTRY(n, struct server, node);
                w->pools.in_flight[cluster][i] += s->state == SERVER_LINKED && !s->parked;
            }
        }
    }
}
