#include "modules.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/session/look.h"
#include "proxy/core/session/settings.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/context/worker.h"
#include "session_private.h"

EMBED_SQL(modules_sql_load, SQL_FILE("load_modules"));

static bool has_value(const struct session *ss, struct slice name)
{
    char text[LEX_NAME_MAX + 1];
    memcpy(text, name.p, name.n);
    text[name.n] = '\0';
    const char *value = params_get(&ss->params->p, text);
    return value && *value;
}

/* Loading takes a snapshot, which SHOW does not. So a transaction that is under way gets it only for a known module. */
static bool may_load(const struct session *ss, struct slice name)
{
    const struct catalog_ref *ref = ss->group->catalog;
    return ss->tx == TX_IDLE || !ss->server ||
           (ref && (catalog_setting(&ref->cat, name) & CATALOG_BIT_MODULE));
}

static void note_name(struct session *ss, struct slice name)
{
    if (name.n > LEX_NAME_MAX || !look_name_is_custom(name) || has_value(ss, name) ||
        !may_load(ss, name))
        return;
    if (!ss->modules)
        ss->modules = calloc(1, sizeof(*ss->modules));
    if (!ss->modules)
        return;
    if (!(ss->asks & TOUCH_MODULE))
        ss->modules->len = 0;
    ss->asks |= TOUCH_MODULE;
    const char *dot = memchr(name.p, '.', name.n);
    look_name_add(ss->modules, (struct slice){name.p, (size_t)(dot - name.p)});
}

/* Any word with a dot counts. One that is no setting matches no library. */
void modules_note(struct session *ss, struct slice text)
{
    size_t from = 0;
    for (size_t i = 0; i <= text.n; i++) {
        if (i < text.n && (text.p[i] == '.' || (lex_classes[(uint8_t)text.p[i]] & LEX_CLASS_IDENT)))
            continue;
        if (i > from)
            note_name(ss, (struct slice){text.p + from, i - from});
        from = i + 1;
    }
}

/* LOAD is for superusers. The validator of a C function loads its library as well, for any role that may call the function.
 * A prefix is the name of the library or its beginning (postgis_raster), or of an index method that the library has (hnsw). */
void modules_add_load(struct session *ss, struct strbuf *sql)
{
    BUG_ON(!(ss->asks & TOUCH_MODULE) || !ss->modules);
    ss->asks &= ~(unsigned)TOUCH_MODULE;
    uint16_t at = 0;
    const char *prefix;
    const char *variable = strstr(modules_sql_load, ":prefixes]");
    BUG_ON(!variable);
    strbuf_addf(sql, ";%.*s", (int)(variable - modules_sql_load), modules_sql_load);
    for (bool first = true; look_name_next(ss->modules, &at, &prefix); first = false) {
        strbuf_adds(sql, first ? "" : ",");
        strbuf_add_sql_literal(sql, prefix);
    }
    strbuf_adds(sql, variable + strlen(":prefixes"));
}

void modules_add_unset(const struct session *ss, const struct look_names *names, struct strbuf *sql)
{
    BUG_ON(!ss->server);
    uint16_t at = 0;
    bool first = true;
    for (const char *name; look_name_next(names, &at, &name);) {
        if (!strchr(name, '.') || settings_has_prefix(slice_of(name)) ||
            params_get(&ss->params->p, name))
            continue;
        strbuf_adds(sql, first ? " UNION ALL SELECT n,NULL FROM pg_catalog.unnest(ARRAY[" : ",");
        strbuf_add_sql_literal(sql, name);
        first = false;
    }
    if (first)
        return;
    /* The flags spare a placeholder the search. */
    strbuf_addf(
        sql,
        "]) n WHERE CASE WHEN %s THEN n OPERATOR(pg_catalog.=) ANY(ARRAY(SELECT name FROM "
        "pg_catalog.pg_show_all_settings() WHERE source OPERATOR(pg_catalog.<>) 'session' "
        "AND context OPERATOR(pg_catalog.<>) 'user')) END",
        reports_has_setting_flags(ss->server)
            ? "'NO_SHOW_ALL' OPERATOR(pg_catalog.<>) ALL(pg_catalog.pg_settings_get_flags(n))"
            : "pg_catalog.current_setting(n,true) IS NOT NULL");
}

bool modules_load(struct session *ss)
{
    char sql[GATHER_SCRATCH / 4];
    struct strbuf b;
    if (session_failed(ss))
        return true;
    strbuf_init(&b, sql, sizeof(sql));
    modules_add_load(ss, &b);
    return !b.truncated && internal_send(ss->server, &internal_setup, sql);
}

bool modules_may_define(const struct catalog_ref *ref, const char *name)
{
    if (!ref || (catalog_setting(&ref->cat, slice_of(name)) & CATALOG_BIT_MODULE))
        return true;
    const struct slice prefix = {name, strcspn(name, ".") + 1};
    for (const char *list = ref->modules.names; *list;) {
        const struct slice known = str_list_next(&list);
        if (known.n >= prefix.n && memcmp(known.p, prefix.p, prefix.n) == 0)
            return true;
    }
    return false;
}
