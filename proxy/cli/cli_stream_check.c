#include "cli_stream_check.h"

#include <string.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/core/wal/wal_reader.h"
#include "proxy/admin/promise.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/metadata/wal_senders.h"
#include "cli_conn.h"
#include "cli_text.h"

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
    fprintf(stderr, "cluster %s: %s\n", cluster, promise_of(&c->routing, false, has_stream).text);
}

void cli_stream_check(const struct config *c, const struct table *nodes, int timeout_s)
{
    struct stream_check k = {.conf = c, .timeout_s = timeout_s};
    for (int i = 0; i < c->repl.n_clusters; i++)
        check_cluster_stream(&k, nodes, c->repl.clusters[i].name);
}
