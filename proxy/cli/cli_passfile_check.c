#include "cli_passfile_check.h"

#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "proxy/conf/proxy_conf.h"
#include "cli_conn.h"
#include "cli_text.h"

EMBED_SQL(cli_sql_passfile, SQL_FILE("passfile"));

/* Returns the number of errors, or -1 if the file cannot be read; e then says why. */
static int check_source(struct cli_conn *conn, const char *replica, const struct node_conf *source,
                        int timeout_s, struct err *e)
{
    char place[TOPO_HOST_MAX + 24];
    struct table *t = NULL;
    snprintf(place, sizeof(place), "%s:%lld", source->host, (long long)source->port);
    if (cli_conn_query_with(conn, cli_sql_passfile, place, timeout_s, &t, e) != 0)
        return -1;
    const bool lacks = t && table_n_rows(t) == 1 && !slice_eq(slice_of(table_get(t, 0, 1)), "t");
    if (lacks)
        cli_text_printf(stderr,
                        "error: node %s could not stream from %s after a switchover: its password "
                        "file %s has no line for %s. Add one, or write * for host and port\n",
                        replica, source->name, table_get(t, 0, 0), place);
    table_free(t);
    return lacks;
}

static int check_replica(const struct config *c, const struct node_conf *n, int timeout_s)
{
    struct cli_conn *conn = NULL;
    struct err e = {0};
    int bad = 0, rc = cli_conn_open_node(&c->repl, n, timeout_s, &conn, &e);
    for (int i = 0; i < c->repl.n_nodes && rc >= 0; i++) {
        if (!repl_conf_may_follow(n, &c->repl.nodes[i]))
            continue;
        rc = check_source(conn, n->name, &c->repl.nodes[i], timeout_s, &e);
        bad += rc > 0;
    }
    /* node_command tries the logins themselves. */
    if (rc < 0 && !c->repl.failover.node_command[0])
        cli_text_printf(stderr,
                        "note: if node %s streams with a password file, make sure that it fits "
                        "every node. tanist cannot look: %s\n",
                        n->name, e.text);
    cli_conn_close(conn);
    return bad;
}

int cli_passfile_check(const struct config *c, const struct table *nodes, int timeout_s)
{
    int bad = 0;
    if (c->repl.failover.mode == FAILOVER_FOLLOW)
        return 0;
    for (int row = 0; row < table_n_rows(nodes); row++)
        for (int i = 0; i < c->repl.n_nodes; i++)
            if (slice_eq(slice_of(table_value(nodes, row, "role")), "replica") &&
                strcmp(table_value(nodes, row, "node"), c->repl.nodes[i].name) == 0)
                bad += check_replica(c, &c->repl.nodes[i], timeout_s);
    return bad;
}
