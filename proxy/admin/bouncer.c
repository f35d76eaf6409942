#include "bouncer.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/publish/publish.h"
#include "proxy/conf/foreign.h"
#include "proxy/context/proxy.h"
#include "averages.h"
#include "console_call.h"
#include "merge.h"

static const char tag[] = "SHOW";

/* ---- SHOW STATS_TOTALS, STATS_AVERAGES, TOTALS -------------------------------------------------------------------- */

/* One counter: its two columns in SHOW STATS, and its names where pgbouncer has others for them. */
struct counter {
    const char *total, *average;
    const char *in_totals, *in_averages;
    const char *sum; /* in SHOW TOTALS, behind total_ or avg_ */
};

#define SAME(name)                                   \
    {                                                \
        "total_" name, "avg_" name, name, name, name \
    }

static const struct counter counters[] = {
    SAME("server_assignment_count"),
    SAME("xact_count"),
    SAME("query_count"),
    {"total_received", "avg_recv", "bytes_received", "bytes_received", "client_bytes"},
    {"total_sent", "avg_sent", "bytes_sent", "bytes_sent", "server_bytes"},
    SAME("xact_time"),
    SAME("query_time"),
    SAME("wait_time"),
    {"total_client_parse_count", "avg_client_parse_count", "client_parse_count",
     "avg_client_parse_count", "ps_client_parse_count"},
    {"total_server_parse_count", "avg_server_parse_count", "server_parse_count",
     "avg_server_parse_count", "ps_server_parse_count"},
    {"total_bind_count", "avg_bind_count", "bind_count", "avg_bind_count", "ps_bind_count"},
    {"total_client_login_count", "avg_client_login_count", "client_login_count",
     "avg_client_login_count", "client_login_count"},
};

struct table *bouncer_stats_half(const struct table *stats, bool averages)
{
    const char *names[TABLE_COLS_MAX] = {"database"};
    int from[TABLE_COLS_MAX] = {0}, n = 1;
    for (size_t i = 0; i < ARRAY_LEN(counters); i++) {
        const struct counter *c = &counters[i];
        names[n] = averages ? c->in_averages : c->in_totals;
        from[n++] = table_find(stats, averages ? c->average : c->total);
    }
    /* Behind them all that SHOW STATS has, under the names that it has there. */
    const char *prefix = averages ? "avg_" : "total_";
    for (int col = 0; col < table_n_cols(stats); col++) {
        const char *name = table_column(stats, col);
        if (strncmp(name, prefix, strlen(prefix)) != 0 ||
            slice_eq_any(slice_of(name), names, (size_t)n))
            continue;
        BUG_ON(n == TABLE_COLS_MAX);
        names[n] = name;
        from[n++] = col;
    }
    struct table *out = table_new(names, n);
    for (int row = 0; out && row < table_n_rows(stats); row++)
        for (int i = 0; i < n; i++)
            table_copy(out, stats, row, from[i]);
    return out;
}

static void sum_row(struct table *out, const char *prefix, const char *name, int64_t value)
{
    table_cellf(out, "%s%s", prefix, name);
    table_cell_i64(out, value);
}

static bool is_summed(const char *column)
{
    for (size_t i = 0; i < ARRAY_LEN(counters); i++)
        if (strcmp(counters[i].total, column) == 0 &&
            strcmp(counters[i].sum, column + strlen("total_")) == 0)
            return true;
    return strncmp(column, "total_", strlen("total_")) != 0;
}

struct table *bouncer_stats_sums(const struct averages *a, const struct table *stats, usec_t now)
{
    static const char *const columns[] = {"name", "value"};
    struct table *out = table_new(columns, 2);
    if (!out)
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(counters); i++)
        sum_row(out, "total_", counters[i].sum, table_sum(stats, counters[i].total));
    for (size_t i = 0; i < ARRAY_LEN(counters); i++)
        sum_row(out, "avg_", counters[i].sum, averages_overall(a, stats, counters[i].average, now));
    for (int col = 0; col < table_n_cols(stats); col++)
        if (!is_summed(table_column(stats, col)))
            sum_row(out, "", table_column(stats, col), table_sum(stats, table_column(stats, col)));
    return out;
}

/* ---- SHOW CONFIG -------------------------------------------------------------------------------------------------- */

/* Adds a setting's value in pgbouncer's format: durations in pgbouncer's unit, booleans as 0 and
 * 1. */
static void config_cell(struct table *t, const struct foreign_name *b, const struct conf_setting *s,
                        const void *instance)
{
    const void *field = (const char *)instance + s->offset;
    char text[CONF_VALUE_MAX];
    if (s->type == CONF_BOOL) {
        table_cell_i64(t, *(const bool *)field);
    } else if (s->type == CONF_INT) {
        const int64_t v = *(const int64_t *)field;
        table_cell_i64(t, v < 0 ? 0 : v); /* auto */
    } else if (s->type == CONF_DURATION && b->unit && strcmp(b->unit, "ms") == 0) {
        table_cell_i64(t, (int64_t)(*(const usec_t *)field / USEC_PER_MS));
    } else if (s->type == CONF_DURATION) {
        table_cellf(t, "%g", (double)*(const usec_t *)field / (double)USEC_PER_SEC);
    } else {
        conf_value_text(s, instance, text, sizeof text);
        table_cell(t, b->ours && strcmp(text, b->ours) == 0 ? b->theirs : text);
    }
}

static void config_default_cell(struct table *t, const struct foreign_name *b,
                                const struct conf_setting *s)
{
    void *scratch = calloc(1, s->offset + s->size);
    struct err e = {0};
    if (scratch && (!s->def || conf_set_value(s, scratch, s->def, &e) == 0))
        config_cell(t, b, s, scratch);
    else
        table_cell(t, NULL);
    free(scratch);
}

/* The struct that speaks for all of its kind: [pool *], the first listener, or the only one. */
static const void *instance_of(const struct conf_section *s, const struct config *conf)
{
    const char *name = "";
    const void *first = conf_instance(s, conf, 0, &name), *at = first;
    for (int i = 1; at && strcmp(s->kind, "pool") == 0 && strcmp(name, "*") != 0; i++)
        at = conf_instance(s, conf, i, &name);
    return at ? at : first;
}

void bouncer_config_rows(struct table *t, const struct config *conf)
{
    for (int i = 0; i < foreign_n_bouncer; i++) {
        const struct foreign_name *b = &foreign_bouncer[i];
        const struct conf_section *section = NULL;
        const struct conf_setting *s =
            b->setting ? config_setting(slice_of(b->section), b->setting, &section) : NULL;
        table_cell(t, b->name);
        if (s) {
            config_cell(t, b, s, instance_of(section, conf));
            config_default_cell(t, b, s);
        } else {
            table_cell(t, b->fixed);
            table_cell(t, b->fixed);
        }
        table_cell(t, s && (s->flags & CONF_RELOAD) ? "yes" : "no");
    }
}

/* ---- SHOW USERS --------------------------------------------------------------------------------------------------- */

static int64_t user_sum(const struct table *pools, const char *user, const char *prefix)
{
    int64_t sum = 0, v = 0;
    for (int col = 2; col < table_n_cols(pools); col++)
        for (int row = 0;
             strncmp(table_column(pools, col), prefix, 3) == 0 && row < table_n_rows(pools); row++)
            if (strcmp(table_get(pools, row, 1), user) == 0 &&
                str_to_i64(table_get(pools, row, col), &v))
                sum += v;
    return sum;
}

/* Settings of [pool *.USER]; a pool section of a database does not speak for the user. */
static void user_row(struct table *out, const struct config *conf, const struct table *pools,
                     const char *user)
{
    static const char *const modes[] = {NULL, "session", "transaction", "statement"};
    char rule[2 * CONF_NAME_MAX];
    const struct pool_conf *own = NULL;
    snprintf(rule, sizeof rule, "*.%s", user);
    for (int i = 0; i < conf->n_pools && !own; i++)
        if (strcmp(conf->pools[i].name, rule) == 0)
            own = &conf->pools[i];
    table_cell(out, user);
    if (own) {
        table_cell_i64(out, own->pool_size);
        table_cell_i64(out, own->reserve_pool_size < 0 ? 0 : own->reserve_pool_size);
    } else {
        table_cell(out, NULL);
        table_cell(out, NULL);
    }
    table_cell(out, own ? modes[own->pool_mode] : NULL);
    table_cell_i64(out, config_max_user_connections(conf, user));
    table_cell_i64(out, user_sum(pools, user, "sv_"));
    table_cell_i64(out, config_max_user_clients(conf, user));
    table_cell_i64(out, user_sum(pools, user, "cl_"));
}

struct table *bouncer_users(const struct console_call *call, struct table *t)
{
    static const char *const columns[] = {"name",
                                          "pool_size",
                                          "reserve_pool_size",
                                          "pool_mode",
                                          "max_user_connections",
                                          "current_connections",
                                          "max_user_client_connections",
                                          "current_client_connections"};
    const struct config *conf = call->proxy->conf;
    struct table *out = table_new(columns, (int)ARRAY_LEN(columns));
    for (int row = 0; out && row < table_n_rows(t); row++)
        if (table_find_row(out, table_get(t, row, 1)) < 0)
            user_row(out, conf, t, table_get(t, row, 1));
    for (int i = 0; out && i < conf->n_users; i++)
        if (table_find_row(out, conf->users[i].name) < 0)
            user_row(out, conf, t, conf->users[i].name);
    for (int i = 0; out && i < conf->n_pools; i++) {
        const char *name = conf->pools[i].name;
        if (strncmp(name, "*.", 2) == 0 && strcmp(name, "*.*") != 0 &&
            table_find_row(out, name + 2) < 0)
            user_row(out, conf, t, name + 2);
    }
    return out;
}

/* ---- SHOW ACTIVE_SOCKETS ------------------------------------------------------------------------------------------ */

struct table *bouncer_active_sockets(const struct console_call *call, struct table *t)
{
    const int state = table_find(t, "state");
    struct table *out = merge_like(t);
    (void)call;
    for (int row = 0; out && row < table_n_rows(t); row++)
        for (int col = 0; strcmp(table_get(t, row, state), "idle") != 0 && col < table_n_cols(t);
             col++)
            table_copy(out, t, row, col);
    return out;
}

/* ---- Names of hosts ----------------------------------------------------------------------------------------------- */

static bool is_name(const char *host)
{
    struct in6_addr any;
    return *host && *host != '/' && inet_pton(AF_INET, host, &any) != 1 &&
           inet_pton(AF_INET6, host, &any) != 1;
}

struct table *bouncer_dns_table(const struct proxy *p)
{
    static const char *const columns[] = {"hostname", "ttl", "addrs"};
    struct table *out = table_new(columns, (int)ARRAY_LEN(columns));
    for (int c = 0; out && c < p->conf->repl.n_clusters; c++) {
        const struct topology *t = publish_current(p->publish, c);
        for (int i = 0; t && i < t->n_nodes; i++) {
            const struct topo_node *n = &t->nodes[i];
            if (!is_name(n->host) || table_find_row(out, n->host) >= 0)
                continue;
            table_cell(out, n->host);
            table_cell_i64(out, 0); /* looked up again whenever a node is connected to */
            table_cell(out, n->addr);
        }
    }
    return out;
}

void bouncer_dns_hosts(struct console_call *call)
{
    console_answer_rows(call, bouncer_dns_table(call->proxy), tag);
}

/* ---- What tanist has none of -------------------------------------------------------------------------------------- */

void bouncer_nothing(struct console_call *call)
{
    static const char *const fds[] = {
        "fd",        "task",     "user",     "database",         "addr",
        "port",      "cancel",   "link",     "client_encoding",  "std_strings",
        "datestyle", "timezone", "password", "scram_client_key", "scram_server_key"};
    static const char *const peers[] = {"peer_id", "host", "port", "pool_size"};
    static const char *const peer_pools[] = {
        "peer_id", "cl_active_cancel_req", "cl_waiting_cancel_req", "sv_active_cancel", "sv_login"};
    static const char *const zones[] = {"zonename", "serial", "count"};
    static const struct {
        enum console_id id;
        const char *const *columns;
        int n;
    } tables[] = {
        {CONSOLE_SHOW_FDS, fds, (int)ARRAY_LEN(fds)},
        {CONSOLE_SHOW_PEERS, peers, (int)ARRAY_LEN(peers)},
        {CONSOLE_SHOW_PEER_POOLS, peer_pools, (int)ARRAY_LEN(peer_pools)},
        {CONSOLE_SHOW_DNS_ZONES, zones, (int)ARRAY_LEN(zones)},
    };
    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        if (tables[i].id == call->parsed.id) {
            console_answer_rows(call, table_new(tables[i].columns, tables[i].n), tag);
            return;
        }
    BUG("a command without a table");
}
