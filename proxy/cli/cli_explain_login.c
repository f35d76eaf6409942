/* `tanist explain-login`: asks the daemon by EXPLAIN LOGIN, and makes the verdict the exit code. */
#include "cli.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_ask.h"
#include "cli_conn.h"

static void add_login_option(struct strbuf *b, const char *keyword, const char *value)
{
    if (!value)
        return;
    strbuf_adds(b, keyword);
    strbuf_add_sql_ident(b, value);
}

static bool is_login_refused(const struct table *t)
{
    const int row = table_find_row(t, "verdict");
    return row < 0 || strcmp(table_get(t, row, 1), "refuse") == 0;
}

int cli_explain_login(const struct cli *cli)
{
    if (!cli->user) {
        fputs("tanist: explain-login needs --user NAME\n", stderr);
        return CLI_USAGE;
    }
    char sql[CLI_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof sql);
    add_login_option(&b, "EXPLAIN LOGIN (USER ", cli->user);
    add_login_option(&b, ", DATABASE ", cli->database);
    add_login_option(&b, ", ADDRESS ", cli->address);
    add_login_option(&b, ", LISTENER ", cli->listener);
    strbuf_addf(&b, "%s%s)", cli->tls ? ", TLS" : "", cli->replication ? ", REPLICATION" : "");
    if (b.truncated) {
        fputs("tanist: a name is too long\n", stderr);
        return CLI_USAGE;
    }

    struct cli_conn *conn;
    struct table *t = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, sql, CLI_SHOW_TIMEOUT_S, &t);
    if (t && cli->format != CLI_TABLE)
        cli_print_rows(t, NULL, cli->format, stdout);
    else if (t)
        cli_print_people(t, NULL, cli->style.width ? "explanation" : NULL, &cli->style, stdout);
    if (t && is_login_refused(t))
        rc = CLI_REFUSED;
    table_free(t);
    cli_conn_close(conn);
    return rc;
}
