#include "server_defaults.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/wire/decode.h"
#include "pool.h"
#include "position_query.h"
#include "server.h"
#include "unlinked_query.h"

EMBED_SQL(server_defaults_sql, SQL_FILE("defaults"));
EMBED_SQL(server_custom_defaults_sql, SQL_FILE("custom_defaults"));

/* A read that asks for any other custom setting runs on the primary (graph/queries/settings.sql). */
static void add_custom_names(const struct pool_group *g, struct strbuf *list)
{
    const struct catalog *cat = g->catalog ? &g->catalog->cat : NULL;
    const char *separator = "";
    for (size_t at = 0; cat && at < cat->settings_n; at += strlen(cat->settings + at) + 1) {
        const char *name = cat->settings + at;
        if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_.$")] != '\0' ||
            !(catalog_setting(cat, slice_of(name)) & CATALOG_BIT_PORTABLE))
            continue;
        strbuf_addf(list, "%s%s", separator, name);
        separator = ",";
    }
}

static const char *module_settings(const struct pool_group *g)
{
    return g->catalog ? g->catalog->modules.names : "";
}

void server_defaults_update_key(struct pool_group *g, const struct config *c)
{
    char text[SERVER_DEFAULTS_SQL_MAX];
    struct strbuf list;
    strbuf_init(&list, text, sizeof(text));
    add_custom_names(g, &list);
    strbuf_addf(&list, " %s %s", module_settings(g), c->routing.settings_may_differ);
    BUG_ON(list.truncated);
    g->custom_key = slice_hash(slice_of(text));
}

void server_defaults_begin(struct server *s, uint64_t version, struct strbuf *sql)
{
    struct server_defaults *d = &s->own_defaults;
    if (!d->incoming)
        d->incoming = malloc(sizeof(*d->incoming));
    if (d->incoming)
        params_init(d->incoming);
    d->asked_at = worker_now();
    d->asked_version = version;
    d->asked_link = s->links;
    const struct topo_node *n = worker_node(s->w, s->pool->group->cluster, s->pool->node);
    d->node_hash = n ? n->defaults_hash : 0;
    /* With a small work_mem the list of settings would need a temporary file, and the disk may be full. */
    strbuf_adds(sql,
                "SELECT ''," SERVER_LOAD_TIME_SQL ",0,0;SET LOCAL search_path=pg_catalog,pg_temp;"
                "SET LOCAL work_mem='4MB';"
                "WITH asked(custom, modules) AS (SELECT '{");
    add_custom_names(s->pool->group, sql);
    strbuf_addf(sql, "}'::text[], '{%s}'::text[])\n%s;", module_settings(s->pool->group),
                server_custom_defaults_sql);
}

void server_defaults_row(struct server *s, struct reader values)
{
    struct server_defaults *d = &s->own_defaults;
    struct slice name, value;
    struct err e;
    char name_text[128], value_text[24];
    if (!d->incoming || !decode_value_next(&values, &name) || !decode_value_next(&values, &value))
        return;
    if (name.n == 0) {
        d->load_time = slice_hash(value);
        d->load_time_at = worker_now();
        return;
    }
    if (!answer_settings_include(name, s->w->conf->routing.settings_may_differ))
        return;
    /* The first row of a setting counts, because defaults.sql knows its spellings. */
    if (!slice_copy(name_text, sizeof(name_text), name) ||
        !slice_copy(value_text, sizeof(value_text), value) ||
        (!params_get(d->incoming, name_text) &&
         params_set(d->incoming, name_text, value_text, &e) < 0)) {
        free(d->incoming);
        d->incoming = NULL;
    }
}

static void free_answer(struct server_defaults *d)
{
    params_become(&d->values, NULL);
    free(d->incoming);
    d->incoming = NULL;
}

/* Without memory the values stay NULL, and equal no others. */
void server_defaults_end(struct server *s)
{
    struct server_defaults *d = &s->own_defaults;
    struct params_ref *values = d->incoming ? pool_params(s->pool->group, d->incoming) : NULL;
    free_answer(d);
    d->values = values;
    d->version = d->asked_version;
}

static void on_defaults_row(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_row row;
    if (decode_data_row(body, n, &row) == 0)
        server_defaults_row(s, row.values);
}

/* Every node denies the same statements, so the rows before them can still be compared. */
static void on_defaults_ended(struct server *s, const struct pl_entry *e)
{
    if (strcmp(s->refused.sqlstate, "42501") == 0 && s->own_defaults.incoming &&
        s->own_defaults.incoming->n > 0)
        err_clear(&s->refused);
    if (e->fate != PL_SKIPPED && s->refused.code == 0)
        server_defaults_end(s);
    position_query_wake(s->w, s->pool->group->cluster);
}

/* The rollback gives the connection its session's settings back. */
void server_defaults_ask(struct server *s, uint64_t version)
{
    static const struct internal query = {
        .at_once = true, .answer = {.row = on_defaults_row, .ended = on_defaults_ended}};
    char text[SERVER_DEFAULTS_SQL_MAX];
    struct strbuf sql;
    strbuf_init(&sql, text, sizeof(text));
    strbuf_addf(&sql,
                "BEGIN ISOLATION LEVEL READ COMMITTED;RESET ALL;RESET session_authorization;"
                "RESET role;%s;",
                server_defaults_sql);
    server_defaults_begin(s, version, &sql);
    strbuf_adds(&sql, "ROLLBACK");
    BUG_ON(sql.truncated);
    unlinked_query_send(s, &query, text);
}

uint64_t server_defaults_next_lsn(struct server *s, struct reader *row)
{
    const lsn_t lsn = position_query_next_lsn(row);
    struct slice load_time;
    if (!decode_value_next(row, &load_time))
        return 0;
    if (slice_hash(load_time) == s->own_defaults.load_time)
        return lsn;
    s->own_defaults.version = 0;
    return 0;
}

void server_defaults_free(struct server *s)
{
    free_answer(&s->own_defaults);
    login_record_free(s);
}
