#include "pool_rest.h"

#include <string.h>

#include "group_catalog.h"
#include "pool.h"
#include "proxy/context/worker.h"

static const usec_t RESTS = 30 * USEC_PER_SEC, FORGOTTEN = 600 * USEC_PER_SEC;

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
    GROUPS_FOR_EACH (heir, g->w)
        if (heir != g && strcmp(heir->database, g->database) == 0) {
            if (pool_group_forget(g))
                counters_inherit(&heir->stats, &s);
            return;
        }
    if (!has_servers(g))
        catalogs_unused(g->w, g->cluster, g->dbname);
}

void pool_groups_rest(struct worker *w, usec_t now)
{
    GROUPS_FOR_EACH (g, w) {
        role_key_rest(g);
        if (g->n_clients > 0 || g->stats.logins != g->logins_seen) {
            note_use(g, now);
        } else if (now - g->used_at > FORGOTTEN) {
            forget_user(g);
        } else if (g->catalog && now - g->used_at > RESTS) {
            /* Who comes back asks whether it is still right. */
            catalog_unref(g->catalog);
            g->catalog = NULL;
        }
    }
}
