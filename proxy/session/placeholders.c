#include "placeholders.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"

static const usec_t KNOWN_FOR = 10 * USEC_PER_SEC;

enum { KEY_ROOM = LEX_NAME_MAX + 2 };

static const char *placeholder_key(struct slice name, enum plain_set_form form, char key[KEY_ROOM])
{
    BUG_ON(name.n > LEX_NAME_MAX);
    key[0] = (char)('0' + form);
    for (size_t i = 0; i < name.n; i++)
        key[i + 1] = str_lower(name.p[i]);
    key[name.n + 1] = '\0';
    return key;
}

/* The settings of a module are placeholders too, until a backend loads it. */
static bool is_of_no_module(const struct pool_group *g, struct slice name)
{
    return g->catalog && !atomic_load_explicit(&g->catalog->outdated, memory_order_relaxed) &&
           look_name_is_custom(name) &&
           !(catalog_setting(&g->catalog->cat, name) & CATALOG_BIT_MODULE);
}

/* A restart, a failover or new defaults of the role can bring other modules. Each of them also ends
 * the use of the connections that were open before. */
static bool speaks_for_primary(const struct server *s)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    return t && t->writer == s->pool->node && server_usable(s) && !pool_close_needed(s);
}

static bool has_connection_since(const struct list *servers, usec_t since)
{
    LIST_FOR_EACH (n, servers) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        if (s->ready_at <= since && speaks_for_primary(s))
            return true;
    }
    return false;
}

static bool names_are_valid(const struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    const struct pool *p = t && t->writer >= 0 ? g->pools[t->writer] : NULL;
    const usec_t learned_at = g->placeholders_until - KNOWN_FOR;
    return p && worker_now() < g->placeholders_until &&
           (has_connection_since(&p->idle, learned_at) ||
            has_connection_since(&p->busy, learned_at));
}

bool placeholders_have(const struct pool_group *g, struct slice name, enum plain_set_form form)
{
    char key[KEY_ROOM];
    return look_names_have(&g->placeholders, placeholder_key(name, form, key)) &&
           names_are_valid(g) && is_of_no_module(g, name);
}

void placeholders_add_check(const struct server *s, const char *name, enum plain_set_form form,
                            struct strbuf *sql)
{
    const struct pool_group *g = s->pool->group;
    const bool is_full = g->placeholders.full && names_are_valid(g);
    if (!speaks_for_primary(s) || !reports_has_setting_flags(s) || is_full ||
        !is_of_no_module(g, slice_of(name)) || placeholders_have(g, slice_of(name), form))
        return;
    /* A preloaded module may hide a setting by the same flags, so its other settings count too. */
    strbuf_addf(sql,
                " UNION ALL SELECT '" PLACEHOLDER_ROW "','' WHERE CASE WHEN "
                "pg_catalog.pg_settings_get_flags('%s') OPERATOR(pg_catalog.=) "
                "'{NO_SHOW_ALL,NOT_IN_SAMPLE}' THEN NOT EXISTS(SELECT FROM "
                "pg_catalog.pg_show_all_settings() WHERE pg_catalog.starts_with(name,'%.*s.')) END",
                name, (int)strcspn(name, "."), name);
}

void placeholders_learn(const struct server *s, const char *name, enum plain_set_form form)
{
    char key[KEY_ROOM];
    struct pool_group *g = s->pool->group;
    if (!speaks_for_primary(s))
        return;
    if (!names_are_valid(g)) {
        g->placeholders = (struct look_names){0};
        g->placeholders_until = worker_now() + KNOWN_FOR;
    }
    look_name_add(&g->placeholders, slice_of(placeholder_key(slice_of(name), form, key)));
}
