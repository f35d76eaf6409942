#include "cli_top_page.h"

#include <stdint.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/table.h"
#include "replication/base/table_sort.h"
#include "cli_text.h"

static const struct top_view_row rows[TOP_VIEW_NR] = {
#define X(id, key, command, title) {key, command, title},
    TOP_VIEWS(X)
#undef X
};

const struct top_view_row *top_view_row(enum top_view view)
{
    return &rows[view];
}

static double seconds(const struct top_sample *before, const struct top_sample *now)
{
    return before->stats && now->at > before->at ? now->at - before->at : 0;
}

/* Of a counter that began anew with the daemon: nothing rather than a negative number. */
static double rate(int64_t before, int64_t now, double seconds)
{
    return seconds > 0 && now > before ? (double)(now - before) / seconds : 0;
}

/* ---- The head ----------------------------------------------------------------------------------------------------- */

static void print_head(const struct top_sample *before, const struct top_sample *now, FILE *out)
{
    const struct table *c = now->clusters;
    for (int row = 0; row < table_n_rows(c); row++) {
        const char *primary = table_value(c, row, "writer"),
                   *advice = table_value(c, row, "advice");
        cli_text_printf(out, "%s: primary %s, epoch %s%s%s\n", table_value(c, row, "cluster"),
                        primary ? primary : "none", table_value(c, row, "epoch"),
                        advice ? ". " : "", advice ? advice : "");
    }
    const double s = seconds(before, now);
    const int64_t queries =
        table_sum(now->stats, "total_query_count") - table_sum(before->stats, "total_query_count");
    const int64_t time =
        table_sum(now->stats, "total_query_time") - table_sum(before->stats, "total_query_time");
    fprintf(out, "%.0f statements/s, %.0f transactions/s, %.2f ms a statement\n\n",
            rate(0, queries, s),
            rate(table_sum(before->stats, "total_xact_count"),
                 table_sum(now->stats, "total_xact_count"), s),
            s > 0 && queries > 0 && time > 0 ? (double)time / (double)queries / 1000 : 0);
}

/* ---- Rows --------------------------------------------------------------------------------------------------------- */

/* The row of the node a moment ago; -1: there was none. */
static int node_before(const struct table *before, const struct table *now, int row)
{
    for (int i = 0; before && i < table_n_rows(before); i++)
        if (strcmp(table_value(before, i, "cluster"), table_value(now, row, "cluster")) == 0 &&
            strcmp(table_value(before, i, "node"), table_value(now, row, "node")) == 0)
            return i;
    return -1;
}

static struct table *node_rows(const struct top_sample *before, const struct top_sample *now)
{
    static const char *const columns[] = {"node",     "role",      "state",   "lag_ms", "reads/s",
                                          "writes/s", "in_flight", "servers", "cluster"};
    static const char *const as_is[] = {"node", "role", "state", "lag_ms"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    const struct table *n = now->rows;
    for (int row = 0; t && row < table_n_rows(n); row++) {
        const int old = node_before(before->rows, n, row);
        const double s = old < 0 ? 0 : seconds(before, now);
        for (size_t i = 0; i < ARRAY_LEN(as_is); i++)
            table_copy_value(t, n, row, as_is[i]);
        for (int i = 0; i < 2; i++) {
            const char *column = i ? "writes" : "reads";
            const int64_t was =
                old < 0 ? 0 : table_number(before->rows, old, table_find(before->rows, column));
            table_cellf(t, "%.0f", rate(was, table_number(n, row, table_find(n, column)), s));
        }
        table_copy_value(t, n, row, "in_flight");
        table_copy_value(t, n, row, "servers");
        table_copy_value(t, n, row, "cluster");
    }
    return t;
}

void top_page(enum top_view view, const struct top_sample *before, const struct top_sample *now,
              const struct cli_style *style, FILE *out)
{
    static const char *const pools[] = {"database",   "user",      "cl_active",
                                        "cl_waiting", "maxwait",   "sv_active",
                                        "sv_idle",    "pool_mode", NULL};
    static const char *const clients[] = {
        "id",   "user", "database",         "state", "wait", "waits_for", "node", "pin",
        "addr", "port", "application_name", NULL};
    static const char *const events[] = {"time", "event", "node", "message", "cluster", NULL};
    static const char *const statements[] = {"calls",    "time_us",   "wait_us", "rows",
                                             "database", "user",      "errors",  "longest_us",
                                             "primary",  "statement", NULL};
    static const struct {
        const char *const *columns;
        const char *note, *by[2];
    } layouts[TOP_VIEW_NR] = {[TOP_POOLS] = {pools, NULL, {"cl_waiting", "cl_active"}},
                              [TOP_CLIENTS] = {clients, NULL, {"wait", "wait_us"}},
                              [TOP_STATEMENTS] = {statements, "statement", {"time_us", "calls"}},
                              [TOP_EVENTS] = {events, "message", {"id", "id"}}};
    struct table *t = view == TOP_NODES
                          ? node_rows(before, now)
                          : table_sorted(now->rows, layouts[view].by[0], layouts[view].by[1]);
    print_head(before, now, out);
    if (t)
        cli_print_people(t, layouts[view].columns, layouts[view].note, style, out);
    table_free(t);
}
