#include "cli_pins_check.h"

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/graph/catalog_sql.h"
#include "proxy/graph/graph.h"
#include "cli_conn.h"
#include "cli_text.h"

enum { DATABASES_MAX = 100, GRAPH_TIMEOUT_S = 60 };

static const char DATABASES_SQL[] =
    "SELECT datname FROM pg_catalog.pg_database WHERE datallowconn AND NOT datistemplate "
    "AND pg_catalog.has_database_privilege(oid, 'CONNECT') ORDER BY 1";

struct listing {
    const char *dbname;
    int n_functions;
};

static void print_pin(void *arg, const char *schema, const char *name, const char *reason)
{
    struct listing *l = arg;
    l->n_functions++;
    cli_text_printf(stderr, "warning: in database %s, %s.%s() pins its callers: it %s\n", l->dbname,
                    schema, name, reason);
}

static int list_pins(const struct config *c, const struct table *rows, struct listing *l,
                     struct err *e)
{
    BUG_ON(table_n_cols(rows) != GRAPH_COLUMNS);
    struct graph *g = table_truncated(rows) ? NULL : graph_new();
    if (!g)
        return err_set(e, ERR_LIMIT, "its catalog is too large");
    config_add_stateless(c, g);
    for (int row = 0; row < table_n_rows(rows); row++) {
        const char *cells[GRAPH_COLUMNS];
        for (int column = 0; column < GRAPH_COLUMNS; column++)
            cells[column] = table_get(rows, row, column);
        graph_add_row(g, cells);
    }
    enum graph_state state = GRAPH_WORKING;
    while (state != GRAPH_DONE && state != GRAPH_NO_MEMORY)
        state = graph_step(g);
    if (state == GRAPH_DONE)
        graph_list_pins(g, print_pin, l);
    graph_free(g);
    return state == GRAPH_DONE ? 0 : err_set(e, ERR_NOMEM, "out of memory");
}

static void check_database(const struct config *c, const struct node_conf *primary, int timeout_s,
                           struct listing *l)
{
    struct cli_conn *conn = NULL;
    struct table *rows = NULL;
    struct err e = {0};
    int rc = cli_conn_open_database(&c->repl, primary, l->dbname, timeout_s, &conn, &e);
    if (rc == 0)
        rc = cli_conn_query(conn, catalog_sql_graph, GRAPH_TIMEOUT_S, &rows, &e);
    cli_conn_close(conn);
    if (rc != 0 || list_pins(c, rows, l, &e) != 0)
        cli_text_printf(stderr, "note: database %s was not searched for code that pins: %s\n",
                        l->dbname, e.text);
    table_free(rows);
}

void cli_pins_check(const struct config *c, const struct node_conf *primary, int timeout_s)
{
    struct cli_conn *conn = NULL;
    struct table *databases = NULL;
    struct err e = {0};
    struct listing l = {0};
    if (cli_conn_open_node(&c->repl, primary, timeout_s, &conn, &e) != 0 ||
        cli_conn_query(conn, DATABASES_SQL, timeout_s, &databases, &e) != 0)
        cli_text_printf(stderr, "note: node %s was not searched for code that pins: %s\n",
                        primary->name, e.text);
    cli_conn_close(conn);
    const int n = databases ? table_n_rows(databases) : 0;
    for (int i = 0; i < n && i < DATABASES_MAX; i++) {
        l.dbname = table_get(databases, i, 0);
        check_database(c, primary, timeout_s, &l);
    }
    if (n > DATABASES_MAX)
        cli_text_printf(stderr, "note: only %d of %d databases were searched for code that pins\n",
                        DATABASES_MAX, n);
    if (l.n_functions > 0)
        cli_text_printf(stderr,
                        "note: a pinned session keeps a server connection, and the call fails if "
                        "too many do. If such a function keeps nothing for its session, list it, "
                        "its language or its extension in stateless_functions of [routing]\n");
    table_free(databases);
}
