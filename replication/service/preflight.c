#include "preflight.h"

#include <stdarg.h>
#include <stdlib.h>

#include "manager_private.h"
#include "query.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"

static const usec_t QUERY_TIMEOUT = 10 * USEC_PER_SEC;
/* No further database is searched after so long. */
static const usec_t SEARCH_MAX = 20 * USEC_PER_SEC;
/* So many databases get lines in the report, and a line has so many examples. */
enum { DATABASE_LINES_MAX = 10, EXAMPLES_MAX = 5 };

EMBED_SQL(preflight_sql_rights, SQL_FILE("preflight_rights"));
EMBED_SQL(preflight_sql_databases, SQL_FILE("preflight_databases"));
EMBED_SQL(preflight_sql_tables, SQL_FILE("preflight_tables"));
/* Before PostgreSQL 15, only a superuser may run ALTER SYSTEM. */
static const char SUPERUSER_SQL[] =
    "SELECT CASE WHEN NOT pg_catalog.current_setting('is_superuser')::bool THEN 'SUPERUSER' END";

enum { COL_SESSIONS = 0, COL_SCHEMA, COL_TABLE, COL_QUOTED, COL_FILLED };

struct preflight {
    struct manager *m;
    struct preflight_request request;
    char (*databases)[TOPO_NAME_MAX];
    int n_databases, searched, database_lines;
    usec_t search_until;
    struct strbuf report;
    struct preflight_result found;
};

static void search_next(struct preflight *p);

static void finish_preflight(struct preflight *p)
{
    p->request.done(&p->request, &p->found);
    free(p->databases);
    free(p);
}

/* A query that cannot start fails from within this call. */
static void ask_node(struct preflight *p, struct query_spec spec, query_cb cb)
{
    struct err e = {0};
    spec.cluster = p->request.c->index;
    spec.node = p->request.node;
    spec.dbname = spec.dbname ? spec.dbname : "";
    spec.tests_login = spec.any_text = true;
    spec.timeout = QUERY_TIMEOUT;
    if (manager_query(p->m, &spec, cb, p, &e) == 0)
        return;
    p->search_until = 0;
    cb(p, NULL, &e);
}

static void add_line(struct preflight *p, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void add_line(struct preflight *p, const char *fmt, ...)
{
    va_list ap;
    if (p->database_lines >= DATABASE_LINES_MAX)
        return;
    va_start(ap, fmt);
    strbuf_vadd_line(&p->report, fmt, ap);
    va_end(ap);
}

/* ---- one database ---- */

static bool is_disposable(const struct preflight *p, const char *database, const char *schema,
                          const char *table)
{
    return unreplicated_is_disposable(p->request.c->failover_conf.disposable_tables, database,
                                      schema, table);
}

static void watch_database(struct preflight_watched *w, const char *database)
{
    if (w->n < PREFLIGHT_WATCHED_MAX)
        (void)str_copy(w->databases[w->n], TOPO_NAME_MAX, database);
    w->n++;
}

static void take_tables(struct preflight *p, const char *database, const struct query_result *r)
{
    char examples[ERR_TEXT_MAX], name[3 * TOPO_NAME_MAX];
    struct strbuf b, full_name;
    int n = 0;
    bool has_empty = false;
    strbuf_init(&b, examples, sizeof(examples));
    for (int row = 0; row < query_n_rows(r); row++) {
        const char *schema = query_text(r, row, COL_SCHEMA), *table = query_text(r, row, COL_TABLE);
        if (!table || is_disposable(p, database, schema, table))
            continue;
        if (n++ < EXAMPLES_MAX)
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", query_text(r, row, COL_QUOTED));
        strbuf_init(&full_name, name, sizeof(name));
        strbuf_addf(&full_name, "%s.%s.%s", database, schema, table);
        if (slice_eq(slice_of(query_text(r, row, COL_FILLED)), "t"))
            unreplicated_add_name(&p->found.tables.filled, name);
        else
            has_empty = true;
    }
    if (has_empty)
        watch_database(&p->found.watched, database);
    if (n)
        add_line(p,
                 "warning: unlogged tables and sequences of database %s that would be emptied: %d, "
                 "such as %s",
                 database, n, examples);
    const char *sessions = query_text(r, 0, COL_SESSIONS);
    if (p->request.switchover && strcmp(sessions, "0") != 0)
        add_line(p, "warning: sessions of database %s that would lose their temporary tables: %s",
                 database, sessions);
}

static void on_tables(void *arg, const struct query_result *r, const struct err *e)
{
    struct preflight *p = arg;
    const char *database = p->databases[p->searched++];
    const size_t before = p->report.n;
    const bool was_dropped = !r && strcmp(e->sqlstate, "3D000") == 0;
    if (r) {
        take_tables(p, database, r);
    } else if (!was_dropped) {
        unreplicated_add_name(&p->found.tables.unsearched, database);
        add_line(p, "database %s was not searched for unlogged tables: %s", database, e->text);
    }
    p->database_lines += p->report.n > before;
    search_next(p);
}

/* ---- all databases ---- */

/* One database at a time, so that the search takes no connections from clients. */
static void search_next(struct preflight *p)
{
    const int left = p->n_databases - p->searched;
    const bool enough = p->database_lines >= DATABASE_LINES_MAX && p->found.tables.filled.n > 0;
    if (left > 0 && !enough && clock_now(p->m->clock) < p->search_until) {
        ask_node(
            p,
            (struct query_spec){.dbname = p->databases[p->searched], .sql = preflight_sql_tables},
            on_tables);
        return;
    }
    for (int i = p->searched; i < p->n_databases; i++)
        unreplicated_add_name(&p->found.tables.unsearched, p->databases[i]);
    if (left > 0)
        strbuf_addf(&p->report,
                    "warning: further databases that were not searched for unlogged tables: %d\n",
                    left);
    finish_preflight(p);
}

static bool is_wanted(const struct preflight *p, const char *database)
{
    const struct preflight_watched *only = &p->request.only;
    if (is_disposable(p, database, NULL, NULL))
        return false;
    if (only->n == 0 || only->n > PREFLIGHT_WATCHED_MAX)
        return true;
    for (int i = 0; i < only->n; i++)
        if (strcmp(only->databases[i], database) == 0)
            return true;
    return false;
}

static void on_databases(void *arg, const struct query_result *r, const struct err *e)
{
    struct preflight *p = arg;
    const int n = r ? query_n_rows(r) : 0;
    if (!r) {
        unreplicated_add_name(&p->found.tables.unsearched, "all");
        add_line(p, "warning: no database was searched for unlogged tables: %s", e->text);
    }
    p->databases = calloc((size_t)n + 1, sizeof(*p->databases));
    BUG_ON(!p->databases);
    for (int i = 0; i < n; i++)
        if (is_wanted(p, query_text(r, i, 0)))
            (void)str_copy(p->databases[p->n_databases++], TOPO_NAME_MAX, query_text(r, i, 0));
    p->search_until = clock_now(p->m->clock) + SEARCH_MAX;
    search_next(p);
}

static void list_databases(struct preflight *p)
{
    if (p->request.skips_tables)
        finish_preflight(p);
    else
        ask_node(p, (struct query_spec){.sql = preflight_sql_databases}, on_databases);
}

/* ---- rights ---- */

/* The fence logs in as this query does. */
static void on_rights(void *arg, const struct query_result *r, const struct err *e)
{
    struct preflight *p = arg;
    if (!r) {
        err_set(&p->found.unfenceable, ERR_REFUSED, "tanist cannot log in to %s anew: %s",
                p->request.node, e->text);
        finish_preflight(p);
        return;
    }
    const char *missing = query_text(r, 0, 0);
    if (missing && *missing)
        err_set(&p->found.unfenceable, ERR_REFUSED,
                "tanist may not fence %s: grant the monitoring role %s", p->request.node, missing);
    list_databases(p);
}

static void ask_rights(struct preflight *p)
{
    const struct cluster *c = p->request.c;
    const int node = view_find(&c->view, p->request.node);
    BUG_ON(node < 0);
    const struct query_spec spec = {
        .sql = preflight_sql_rights,
        .params = {c->policy.failover.step_down == STEP_DOWN_OFF ? "true" : "false"},
        .n_params = 1};
    const bool has_grants = c->view.nodes[node].obs.server_version_num >= 150000;
    ask_node(p, has_grants ? spec : (struct query_spec){.sql = SUPERUSER_SQL}, on_rights);
}

static void start_preflight(void *arg, const struct preflight_request *r)
{
    struct preflight *p = calloc(1, sizeof(*p));
    BUG_ON(!p);
    p->m = arg;
    p->request = *r;
    strbuf_init(&p->report, p->found.report, sizeof(p->found.report));
    if (r->switchover)
        ask_rights(p);
    else
        list_databases(p);
}

void preflight_attach(struct manager *m, struct cluster *c)
{
    c->checks.preflight = (struct cluster_preflight_service){.start = start_preflight, .arg = m};
}
