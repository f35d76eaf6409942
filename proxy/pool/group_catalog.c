#include "group_catalog.h"

#include <string.h>

#include "pool.h"
#include "position_query.h"
#include "server.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/last_commits.h"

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
    /* No reset undoes what such code may have left. */
    if (g->reconnect_at < g->catalog->pins_gained_at)
        g->reconnect_at = g->catalog->pins_gained_at;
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

bool group_catalog_is_vouched(const struct pool_group *g)
{
    return last_commits_seen(g->w->proxy, g->cluster) != 0 && last_commits_vouch(g->catalog) &&
           !group_catalog_lacks_code(g);
}

bool group_catalog_lacks_code(const struct pool_group *g)
{
    return g->catalog && atomic_load_explicit(&g->catalog->outdated, memory_order_relaxed);
}

enum code_verdict group_catalog_judge(const struct pool *p, usec_t moment, uint32_t xid)
{
    const struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (!t || t->writer == TOPO_NO_WRITER)
        return CODE_UNWATCHED;
    struct code_facts f = {.wal = {.primary = &position_query_known(g->w, g->cluster)[t->writer],
                                   .commits.seen = position_query_streamed(g->w, g->cluster),
                                   .now = worker_now()},
                           .has_commit = xid && last_commits_have(g->w->proxy, g->cluster, xid),
                           .on_replica = p->node != t->writer};
    /* This comes last, so that it covers all commits that the other facts count on. */
    if (!group_catalog_is_vouched(g))
        f.wal.commits.seen = 0;
    return code_proof_judge(&f, moment);
}

void group_catalog_differs(struct pool_group *g, unsigned defines)
{
    const usec_t now = worker_now();
    if (group_catalog_lacks_code(g) ||
        (!(defines & DEFINES_CODE) && now - g->missed_at < OUTDATED_PAUSE))
        return;
    g->missed_at = now;
    group_catalog_changed(g, defines);
}

void group_catalog_miss(struct pool_group *g)
{
    const usec_t now = worker_now();
    if (now - g->missed_at < (group_catalog_lacks_code(g) ? OUTDATED_PAUSE : MISS_PAUSE))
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
