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

bool placeholders_have(const struct pool_group *g, struct slice name, enum plain_set_form form)
{
    char key[KEY_ROOM];
    return look_names_have(&g->placeholders, placeholder_key(name, form, key)) &&
           worker_now() < g->placeholders_until && is_of_no_module(g, name);
}

void placeholders_add_check(const struct server *s, const char *name, enum plain_set_form form,
                            struct strbuf *sql)
{
    const struct pool_group *g = s->pool->group;
    const struct topology *t = worker_topo(s->w, g->cluster);
    const bool is_full = g->placeholders.full && worker_now() < g->placeholders_until;
    if (!t || t->writer != s->pool->node || !reports_has_setting_flags(s) || is_full ||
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

void placeholders_learn(struct pool_group *g, const char *name, enum plain_set_form form)
{
    char key[KEY_ROOM];
    const usec_t now = worker_now();
    if (now >= g->placeholders_until) {
        g->placeholders = (struct look_names){0};
        g->placeholders_until = now + KNOWN_FOR;
    }
    look_name_add(&g->placeholders, slice_of(placeholder_key(slice_of(name), form, key)));
}
