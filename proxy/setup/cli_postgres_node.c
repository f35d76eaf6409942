#include "cli_postgres_node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/core/conninfo.h"
#include "proxy/cli/cli_conn.h"

enum { LOGIN_TIMEOUT_S = 5, SERVICE_BYTES_MAX = 4 * CONNINFO_TEXT_MAX };

EMBED_SQL(cli_sql_postgres_facts, SQL_FILE("postgres_facts"));
EMBED_SQL(cli_sql_postgres_run, SQL_FILE("postgres_run"));
EMBED_SQL(cli_postgres_node_script, ".incbin \"queries/postgres_node.sh\"\n");

int cli_postgres_node_open(struct cli_postgres_node *n, struct err *e)
{
    static const char superuser_sql[] =
        "SELECT format('the role %s of monitor is no superuser: make it one, or make the change on "
        "each node by hand', session_user) WHERE current_setting('is_superuser') = 'off'";
    BUG_ON(n->conn);
    if (cli_conn_open_node(n->repl, &n->conf, LOGIN_TIMEOUT_S, &n->conn, e) != 0 ||
        cli_postgres_node_check(n, superuser_sql, e) != 0)
        return e->code;
    return cli_postgres_node_query(n, cli_sql_postgres_facts, NULL, &n->facts, e);
}

void cli_postgres_node_close(struct cli_postgres_node *n)
{
    cli_conn_close(n->conn);
    table_free(n->facts);
    n->conn = NULL;
    n->facts = NULL;
}

const char *cli_postgres_node_fact(const struct cli_postgres_node *n, const char *column)
{
    BUG_ON(table_find(n->facts, column) < 0);
    const char *value = table_value(n->facts, 0, column);
    return value ? value : "";
}

bool cli_postgres_node_is(const struct cli_postgres_node *n, const char *column)
{
    return strcmp(cli_postgres_node_fact(n, column), "t") == 0;
}

int cli_postgres_node_query(const struct cli_postgres_node *n, const char *sql, const char *param,
                            struct table **out, struct err *e)
{
    struct table *t = NULL;
    BUG_ON(!n->conn);
    int rc = cli_conn_query_with(n->conn, sql, param, n->timeout_s, &t, e);
    if (rc == 0 && out && (!t || table_truncated(t)))
        rc = err_set(e, ERR_LIMIT, "the answer is too large");
    if (rc == 0 && out)
        *out = t;
    else
        table_free(t);
    return rc;
}

int cli_postgres_node_check(const struct cli_postgres_node *n, const char *sql, struct err *e)
{
    struct table *t = NULL;
    int rc = cli_postgres_node_query(n, sql, NULL, &t, e);
    if (rc == 0 && table_n_rows(t) > 0)
        rc = err_set(e, ERR_REFUSED, "%s", table_get(t, 0, 0));
    table_free(t);
    return rc;
}

/* ---- Programs ---- */

/* Returns owned, or NULL without memory. */
static char *script_with_call(const char *const *words)
{
    char *script = NULL;
    size_t bytes;
    FILE *f = open_memstream(&script, &bytes);
    if (!f)
        return NULL;
    fputs(cli_postgres_node_script, f);
    for (; *words; words++) {
        fputc('\'', f);
        for (const char *p = *words; *p; p++) {
            if (*p == '\'')
                fputs("'\\'", f);
            fputc(*p, f);
        }
        fputs("' ", f);
    }
    fputs("</dev/null\n", f);
    const bool complete = !ferror(f);
    if (fclose(f) == 0 && complete)
        return script;
    free(script);
    return NULL;
}

int cli_postgres_node_run(const struct cli_postgres_node *n, const char *const *words,
                          struct strbuf *out, struct err *e)
{
    struct table *t = NULL;
    BUG_ON(!words[0]);
    char *script = script_with_call(words);
    if (!script)
        return err_set(e, ERR_NOMEM, "out of memory");
    int rc = cli_postgres_node_query(n, "SELECT FROM set_config('tanist_cli.script', $1, false)",
                                     script, NULL, e);
    free(script);
    if (rc != 0 || cli_postgres_node_query(n, cli_sql_postgres_run, NULL, &t, e) != 0)
        return e->code;
    const struct slice all = slice_of(table_get(t, 0, 0));
    const struct slice text = slice_trim((struct slice){all.p, all.n ? all.n - 1 : 0});
    if (!all.n || all.p[all.n - 1] != '0')
        rc = err_set(e, ERR_REFUSED, "%.*s", (int)text.n, text.p);
    else if (out)
        strbuf_add(out, text.p, text.n);
    table_free(t);
    return rc;
}

/* ---- Reloads and logins ---- */

/* The postmaster passes the signal on, and accepts no login before it has loaded all files. */
int cli_postgres_node_reload(const struct cli_postgres_node *n, struct err *e)
{
    static const char reload_sql[] = "SELECT set_config('tanist_cli.loaded', "
                                     "pg_conf_load_time()::text, false), pg_reload_conf()";
    static const char loaded_sql[] =
        "SELECT 'the server has not loaded its configuration: see its log' FROM pg_sleep(0.01) "
        "WHERE pg_conf_load_time()::text = current_setting('tanist_cli.loaded')";
    const usec_t deadline = clock_now(clock_real()) + n->timeout_s * USEC_PER_SEC;
    int rc = cli_postgres_node_query(n, reload_sql, NULL, NULL, e);
    if (rc != 0)
        return rc;
    do
        rc = cli_postgres_node_check(n, loaded_sql, e);
    while (rc == ERR_REFUSED && clock_now(clock_real()) < deadline);
    return rc;
}

int cli_postgres_node_try_login(const struct cli_postgres_node *n, bool replication, struct err *e)
{
    struct cli_conn *conn = NULL;
    const int rc = replication
                       ? cli_conn_open_walsender(n->repl, &n->conf, LOGIN_TIMEOUT_S, &conn, e)
                       : cli_conn_open_node(n->repl, &n->conf, LOGIN_TIMEOUT_S, &conn, e);
    cli_conn_close(conn);
    return rc;
}

int cli_postgres_node_try_stream(const struct cli_postgres_node *n, const struct node_conf *source,
                                 struct err *e)
{
    char conninfo[SERVICE_BYTES_MAX], service[SERVICE_BYTES_MAX];
    const struct conninfo_place place = {.host = source->host, .port = (uint16_t)source->port};
    const char *own = cli_postgres_node_fact(n, "primary_conninfo");
    if (!*own)
        return err_set(e, ERR_NOTFOUND, "it has no primary_conninfo");
    if (conninfo_repoint(own, &place, conninfo, sizeof conninfo, e) != 0)
        return e->code;
    if (!conninfo_service_lines(conninfo, service, sizeof service))
        return err_set(e, ERR_LIMIT, "primary_conninfo is too long");
    const char *const words[] = {"try_stream", cli_postgres_node_fact(n, "bindir"), service, NULL};
    return cli_postgres_node_run(n, words, NULL, e);
}
