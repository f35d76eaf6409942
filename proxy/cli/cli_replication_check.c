#include "cli_replication_check.h"

#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "replication/core/wal/wal_reader.h"
#include "proxy/admin/promise.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/metadata/wal_senders.h"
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

struct stream_check {
    const struct config *conf;
    int timeout_s;
    char replicas[12];
};

/* A running stream may be that of this configuration, so its place counts as free. */
static enum wal_stream_state try_stream(const struct stream_check *k, const struct node_conf *n,
                                        const struct table *senders, struct err *e)
{
    struct cli_conn *conn = NULL;
    if (!wal_reader_supports(table_number(senders, 0, WAL_SENDERS_VERSION)))
        return WAL_STREAM_UNSUPPORTED;
    if (!slice_eq(slice_of(table_get(senders, 0, WAL_SENDERS_MAY_REPLICATE)), "t"))
        return WAL_STREAM_NO_PRIVILEGE;
    if (table_number(senders, 0, WAL_SENDERS_SPARE) +
            table_number(senders, 0, WAL_SENDERS_STREAMS) <
        1)
        return WAL_STREAM_NO_PLACE;
    const int rc = cli_conn_open_walsender(&k->conf->repl, n, k->timeout_s, &conn, e);
    cli_conn_close(conn);
    if (rc == 0)
        return WAL_STREAM_STREAMING;
    return rc == ERR_AUTH ? WAL_STREAM_REFUSED : WAL_STREAM_FAILED;
}

static bool node_offers_stream(const struct stream_check *k, const struct node_conf *n)
{
    struct cli_conn *conn = NULL;
    struct table *senders = NULL;
    struct err e = {0};
    enum wal_stream_state state = WAL_STREAM_FAILED;
    char advice[WAL_ADVICE_MAX] = "";
    if (cli_conn_open_node(&k->conf->repl, n, k->timeout_s, &conn, &e) == 0 &&
        cli_conn_query_with(conn, wal_senders_sql, k->replicas, k->timeout_s, &senders, &e) == 0 &&
        senders && table_n_rows(senders) == 1 && table_n_cols(senders) == WAL_SENDERS_COLUMNS) {
        const char *row[WAL_SENDERS_COLUMNS];
        for (int i = 0; i < WAL_SENDERS_COLUMNS; i++)
            row[i] = table_get(senders, 0, i);
        state = try_stream(k, n, senders, &e);
        wal_senders_advice(state, row, advice);
    }
    if (state != WAL_STREAM_STREAMING)
        cli_text_printf(
            stderr,
            "note: node %s offers no WAL stream, so as the primary it gets more reads: %s%s%s\n",
            n->name, e.code ? e.text : wal_stream_state_text(state), *advice ? "; " : "", advice);
    table_free(senders);
    cli_conn_close(conn);
    return state == WAL_STREAM_STREAMING;
}

/* Returns NULL if the node has not answered. */
static const char *role_of_node(const struct table *nodes, const char *name)
{
    for (int row = 0; row < table_n_rows(nodes); row++)
        if (strcmp(table_value(nodes, row, "node"), name) == 0)
            return table_value(nodes, row, "role");
    return NULL;
}

static void check_cluster_stream(struct stream_check *k, const struct table *nodes,
                                 const char *cluster)
{
    const struct config *c = k->conf;
    int n_replicas = -1;
    bool has_stream = false;
    for (int row = 0; row < table_n_rows(nodes); row++)
        n_replicas += strcmp(table_value(nodes, row, "cluster"), cluster) == 0;
    if (n_replicas < 1 || !c->routing.read_write_split)
        return;
    snprintf(k->replicas, sizeof(k->replicas), "%d", n_replicas);
    for (int i = 0; c->routing.wal_stream && i < c->repl.n_nodes; i++) {
        const struct node_conf *n = &c->repl.nodes[i];
        const char *role = role_of_node(nodes, n->name);
        if (role && strcmp(n->cluster, cluster) == 0 && node_offers_stream(k, n))
            has_stream |= strcmp(role, "primary") == 0;
    }
    fprintf(stderr, "cluster %s: %s\n", cluster, promise_of(&c->routing, has_stream).text);
}

void cli_stream_check(const struct config *c, const struct table *nodes, int timeout_s)
{
    struct stream_check k = {.conf = c, .timeout_s = timeout_s};
    for (int i = 0; i < c->repl.n_clusters; i++)
        check_cluster_stream(&k, nodes, c->repl.clusters[i].name);
}
