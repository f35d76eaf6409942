#include "cli_address.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/table.h"
#include "proxy/net/own_address.h"
#include "cli.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_text.h"

static int judge(const struct table *clusters, const char *address)
{
    for (int row = 0; row < table_n_rows(clusters); row++) {
        const char *reason = table_text(clusters, row, "write_reason");
        const bool fits = strcmp(reason, "stopping") == 0
                              ? !own_address_is_absent(address)
                              : strcmp(table_text(clusters, row, "accepts_logins"), "t") == 0 &&
                                    strcmp(reason, "starting") != 0;
        if (!fits) {
            cli_text_printf(stdout, "%s belongs with another member: %s\n", address,
                            table_text(clusters, row, "write_because"));
            return CLI_WAITING;
        }
    }
    cli_text_printf(stdout, "this member may have %s\n", address);
    return CLI_OK;
}

int cli_address_check(const struct cli *cli)
{
    struct cli_conn *conn;
    struct table *clusters = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "SHOW CLUSTERS", CLI_SHOW_TIMEOUT_S, &clusters);
    if (rc == CLI_OK)
        rc = judge(clusters, cli->args[0]);
    table_free(clusters);
    cli_conn_close(conn);
    return rc;
}
