#include "group_catalog.h"

#include <string.h>

#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

/* Reads are on the primary while the catalog is outdated, so they do not wait for the next tick. */
static const usec_t MISS_PAUSE = USEC_PER_SEC, OUTDATED_PAUSE = 50 * USEC_PER_MS;

/* Code that the last catalog did not describe may have set anything on them. */
static void doubt(struct list *l)
{
    LIST_FOR_EACH (n, l) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        s->unsure |= s->used_by != 0;
    }
}

static void doubt_servers(struct pool_group *g)
{
    for (int i = 0; i < POOL_SLOTS; i++) {
        if (!g->pools[i])
            continue;
        doubt(&g->pools[i]->idle);
        doubt(&g->pools[i]->busy);
    }
}

static void learn_settings(struct pool_group *g)
{
    const struct catalog *cat = &g->catalog->cat;
    for (const char *p = cat->settings; p < cat->settings + cat->settings_n; p += strlen(p) + 1)
        look_name_add(&g->custom, slice_of(p));
    doubt_servers(g);
}

void group_catalog_adopt(struct worker *w, int cluster, const char *dbname, struct catalog_ref *ref)
{
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == cluster && strcmp(g->dbname, dbname) == 0) {
            const bool is_new = g->catalog != ref;
            catalog_unref(g->catalog);
            g->catalog = catalog_take(ref);
            server_defaults_update_key(g, w->conf);
            if (g->catalog && is_new)
                learn_settings(g);
            if (g->catalog)
                pool_want_welcome(g);
            else
                (void)pool_group_forget(g);
        }
}

bool group_catalog_verified(struct pool_group *g, usec_t since)
{
    const usec_t now = worker_now();
    if (g->catalog)
        catalogs_want_checks(g->w, g->cluster, g->dbname, g->catalog, now);
    return catalog_is_verified(g->catalog, since, now);
}

void group_catalog_miss(struct pool_group *g)
{
    const usec_t now = worker_now();
    const bool outdated =
        g->catalog && atomic_load_explicit(&g->catalog->outdated, memory_order_relaxed);
    if (now - g->missed_at < (outdated ? OUTDATED_PAUSE : MISS_PAUSE))
        return;
    g->missed_at = now;
    if (g->catalog)
        catalogs_miss(g->w, g->cluster, g->dbname);
    else
        catalogs_want(g->w, g->cluster, g->dbname);
}

void group_catalog_changed(struct pool_group *g, unsigned defines)
{
    /* All workers see the mark at once. */
    if (g->catalog && (defines & DEFINES_CODE))
        atomic_store_explicit(&g->catalog->outdated, true, memory_order_relaxed);
    catalogs_changed(g->w, g->cluster, g->dbname, defines);
}
