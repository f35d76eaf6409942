#include "traffic.h"

#include <string.h>

#include "replication/base/allocator.h"
#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/table.h"
#include "replication/base/table_sort.h"
#include "replication/conf/repl_conf_discover.h"
#include "replication/service/status.h"
#include "control.h"
#include "proxy/context/proxy.h"
#include "proxy/pool/shares.h"
#include "averages.h"
#include "bouncer.h"
#include "console_call.h"
#include "merge.h"

static void traffic_add(struct table *out, const char *name, long long n)
{
    table_cell(out, name);
    table_cell_i64(out, n);
}

/* ---- SHOW STATS and its parts ------------------------------------------------------------------------------------- */

struct table *traffic_stats(const struct console_call *call, struct table *t)
{
    struct averages *averages = &call->console->averages;
    const usec_t now = clock_now(clock_real());
    struct table *stats = averages_add(averages, t, now);
    if (stats && call->parsed.id != CONSOLE_SHOW_STATS) {
        struct table *part =
            call->parsed.id == CONSOLE_SHOW_TOTALS
                ? bouncer_stats_sums(averages, stats, now)
                : bouncer_stats_half(stats, call->parsed.id == CONSOLE_SHOW_STATS_AVERAGES);
        table_free(stats);
        stats = part;
    }
    return stats;
}

/* Texts that differ in the length of a list are counted apart by a worker, and look the same. */
struct table *traffic_statements(const struct console_call *call, struct table *t)
{
    struct table *shown = merge_without(t, "key");
    struct table *out = shown ? table_sorted(shown, "time_us", "calls") : NULL;
    (void)call;
    table_free(shown);
    return out;
}

/* ---- Pools, connections ------------------------------------------------------------------------------------------- */

/* Workers count by node too, but exporters expect one row for each database and user; SHOW SERVERS has the nodes. */
struct table *traffic_pools(const struct console_call *call, struct table *t)
{
    (void)call;
    return merge_without(t, "node");
}

/* Clients whose column "pin" says something. */
struct table *traffic_pins(const struct console_call *call, struct table *t)
{
    static const char *const columns[] = {"id",   "user", "database",         "addr",        "port",
                                          "node", "pin",  "application_name", "pin_function"};
    struct table *out = table_new(columns, (int)ARRAY_LEN(columns));
    int pin = table_find(t, "pin");
    (void)call;
    for (int row = 0; out && pin >= 0 && row < table_n_rows(t); row++) {
        const char *reason = table_get(t, row, pin);
        if (!reason || !*reason)
            continue;
        for (size_t i = 0; i < ARRAY_LEN(columns); i++) {
            int col = table_find(t, columns[i]);
            if (col >= 0)
                table_copy(out, t, row, col);
            else
                table_cell(out, NULL);
        }
    }
    return out;
}

/* ---- SHOW NODES --------------------------------------------------------------------------------------------------- */

static int traffic_find_node(const struct table *t, const char *cluster, const char *node)
{
    for (int row = 0; row < table_n_rows(t); row++)
        if (strcmp(table_get(t, row, 0), cluster) == 0 && strcmp(table_get(t, row, 1), node) == 0)
            return row;
    return -1;
}

/* The rows of `left`, and behind each the cells of the row in `right` with the same first two columns. */
static struct table *traffic_join(const struct table *left, const struct table *right)
{
    const char *names[TABLE_COLS_MAX];
    int n = 0;
    BUG_ON(table_n_cols(left) + table_n_cols(right) > TABLE_COLS_MAX);
    for (int col = 0; col < table_n_cols(left); col++)
        names[n++] = table_column(left, col);
    for (int col = 2; col < table_n_cols(right); col++)
        names[n++] = table_column(right, col);
    struct table *out = table_new(names, n);
    for (int row = 0; out && row < table_n_rows(left); row++) {
        for (int col = 0; col < table_n_cols(left); col++)
            table_copy(out, left, row, col);
        int match = traffic_find_node(right, table_get(left, row, 0), table_get(left, row, 1));
        for (int col = 2; col < table_n_cols(right); col++)
            if (match >= 0)
                table_copy(out, right, match, col);
            else
                table_cell_i64(out, 0);
    }
    return out;
}

struct table *traffic_nodes(const struct console_call *call, struct table *t)
{
    struct table *const parts[] = {
        status_spread(call->proxy->manager), shares_table(call->proxy->shares),
        status_repairs(call->proxy->manager), status_differences(call->proxy->manager)};
    struct table *nodes = status_nodes(call->proxy->manager);
    struct table *out = nodes ? traffic_join(nodes, t) : NULL;
    table_free(nodes);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        struct table *joined = out && parts[i] ? traffic_join(out, parts[i]) : NULL;
        table_free(out);
        table_free(parts[i]);
        out = joined;
    }
    return out;
}

/* ---- SHOW DATABASES ----------------------------------------------------------------------------------------------- */

static const struct node_conf *traffic_writer(const struct console_call *call, const char *cluster)
{
    const struct repl_conf *r = &call->proxy->conf->repl;
    const struct node_conf *found = NULL;
    struct table *clusters = status_clusters(call->proxy->manager, false);
    int name = clusters ? table_find(clusters, "cluster") : -1;
    int writer = clusters ? table_find(clusters, "writer") : -1;
    for (int row = 0; name >= 0 && writer >= 0 && row < table_n_rows(clusters); row++) {
        const char *node = table_get(clusters, row, writer);
        if (strcmp(table_get(clusters, row, name), cluster) != 0 || !node)
            continue;
        const int section = repl_conf_section_of(r, node);
        found = section >= 0 ? &r->nodes[section] : NULL;
    }
    table_free(clusters);
    return found;
}

static const char *traffic_pool_mode(int mode)
{
    return mode == POOL_SESSION ? "session" : mode == POOL_STATEMENT ? "statement" : "transaction";
}

/* In the order of pgbouncer's columns. pools may have no row for the database (row -1). */
static void traffic_database_row(const struct console_call *call, struct table *out,
                                 const char *name, const struct table *pools, int row)
{
    const struct config *conf = call->proxy->conf;
    const struct control_gates *gates = control_gates(call->proxy->control);
    const struct database_conf *d = config_database(conf, name);
    const struct node_conf *writer = d ? traffic_writer(call, d->cluster) : NULL;
    const struct pool_conf *pool = config_pool(conf, name, "*");
    static const char *const servers[] = {"sv_active",        "sv_idle",  "sv_used",
                                          "sv_tested",        "sv_login", "sv_active_cancel",
                                          "sv_being_canceled"};
    static const char *const clients[] = {"cl_active", "cl_waiting"};
    int64_t n_servers = 0, n_clients = 0;
    for (size_t i = 0; row >= 0 && i < ARRAY_LEN(servers); i++)
        n_servers += table_number(pools, row, table_find(pools, servers[i]));
    for (size_t i = 0; row >= 0 && i < ARRAY_LEN(clients); i++)
        n_clients += table_number(pools, row, table_find(pools, clients[i]));
    table_cell(out, name);
    table_cell(out, writer ? writer->host : NULL);
    table_cell_i64(out, writer ? writer->port : 0);
    table_cell(out, d && *d->dbname ? d->dbname : name);
    table_cell(out, d && *d->user ? d->user : NULL);
    table_cell_i64(out, pool->pool_size);
    table_cell_i64(out, pool->min_pool_size);
    table_cell_i64(out, pool->reserve_pool_size < 0 ? 0 : pool->reserve_pool_size);
    table_cell_i64(out, pool->server_lifetime / USEC_PER_SEC);
    table_cell(out, traffic_pool_mode(pool->pool_mode));
    table_cell(out, NULL);
    table_cell_i64(out, config_max_db_connections(conf, name));
    table_cell_i64(out, n_servers);
    table_cell_i64(out, config_max_db_clients(conf, name));
    table_cell_i64(out, n_clients);
    table_cell_i64(out, control_paused(gates, name));
    table_cell_i64(out, control_disabled(gates, name));
    table_cell(out, d ? d->cluster : NULL);
}

/* Databases in use, then configured ones that nobody uses now. */
struct table *traffic_databases(const struct console_call *call, struct table *pools)
{
    static const char *const columns[] = {"name",
                                          "host",
                                          "port",
                                          "database",
                                          "force_user",
                                          "pool_size",
                                          "min_pool_size",
                                          "reserve_pool_size",
                                          "server_lifetime",
                                          "pool_mode",
                                          "load_balance_hosts",
                                          "max_connections",
                                          "current_connections",
                                          "max_client_connections",
                                          "current_client_connections",
                                          "paused",
                                          "disabled",
                                          "cluster"};
    const struct config *conf = call->proxy->conf;
    struct table *out = table_new(columns, (int)ARRAY_LEN(columns));
    for (int row = 0; out && row < table_n_rows(pools); row++)
        traffic_database_row(call, out, table_get(pools, row, 0), pools, row);
    for (int i = 0; out && i < conf->n_databases; i++)
        if (table_find_row(pools, conf->databases[i].name) < 0)
            traffic_database_row(call, out, conf->databases[i].name, pools, -1);
    return out;
}

/* ---- SHOW LISTS --------------------------------------------------------------------------------------------------- */

static int traffic_distinct(const struct table *pools, int col)
{
    int n = 0;
    for (int row = 0; row < table_n_rows(pools); row++) {
        bool seen = false;
        for (int i = 0; i < row && !seen; i++)
            seen = strcmp(table_get(pools, i, col), table_get(pools, row, col)) == 0;
        n += !seen;
    }
    return n;
}

/* pgbouncer's list, in its order; what tanist does not have is 0. */
struct table *traffic_lists(const struct console_call *call, struct table *pools)
{
    static const char *const columns[] = {"list", "items"};
    static const char *const absent[] = {"dns_zones", "dns_queries", "dns_pending"};
    struct table *names = bouncer_dns_table(call->proxy);
    struct table *out = table_new(columns, 2);
    if (out) {
        traffic_add(out, "databases", traffic_distinct(pools, 0));
        traffic_add(out, "users", traffic_distinct(pools, 1));
        traffic_add(out, "peers", 0);
        traffic_add(out, "pools", table_n_rows(pools));
        traffic_add(out, "peer_pools", 0);
        traffic_add(out, "free_clients", 0);
        traffic_add(out, "used_clients",
                    table_sum(pools, "cl_active") + table_sum(pools, "cl_waiting"));
        traffic_add(out, "login_clients", 0);
        traffic_add(out, "free_servers", table_sum(pools, "sv_idle"));
        traffic_add(out, "used_servers",
                    table_sum(pools, "sv_active") + table_sum(pools, "sv_login"));
        traffic_add(out, "dns_names", names ? table_n_rows(names) : 0);
        for (size_t i = 0; i < ARRAY_LEN(absent); i++)
            traffic_add(out, absent[i], 0);
    }
    table_free(names);
    return out;
}

/* ---- SHOW MEM ----------------------------------------------------------------------------------------------------- */

/* What the workers have of each kind, and what the allocator has of the system: that is all of it, and more. */
struct table *traffic_memory(const struct console_call *call, struct table *t)
{
    const struct allocator_usage heap = allocator_usage();
    const size_t cells[] = {1, heap.used_bytes, heap.freed_bytes, heap.system_bytes};
    (void)call;
    if (!heap.known)
        return t;
    table_cell(t, "heap");
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        table_cell_u64(t, cells[i]);
    return t;
}
