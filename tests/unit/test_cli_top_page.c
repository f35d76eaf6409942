/* tanist top: rates between two looks, and who comes first. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/cli/cli_top_page.h"
#include "replication/base/attrs.h"
#include "replication/base/table.h"

enum { CELLS_MAX = 32 };

struct made {
    const char *columns[TABLE_COLS_MAX];
    const char *cells[CELLS_MAX];
};

static struct table *make(const struct made *m)
{
    int n = 0;
    while (m->columns[n])
        n++;
    struct table *t = table_new(m->columns, n);
    for (int i = 0; m->cells[i]; i++)
        table_cell(t, strcmp(m->cells[i], "-") == 0 ? NULL : m->cells[i]);
    return t;
}

static const struct made clusters = {{"cluster", "writer", "epoch", "advice"},
                                     {"prod", "pg1", "7", "-"}};
static const struct made stats[2] = {
    {{"total_query_count", "total_query_time", "total_xact_count"}, {"1000", "50000", "10"}},
    {{"total_query_count", "total_query_time", "total_xact_count"}, {"3000", "1050000", "110"}}};

static char *draw(enum top_view view, const struct made *before, const struct made *now)
{
    struct top_sample a = {.at = 5}, b = {.at = 7,
                                          .clusters = make(&clusters),
                                          .stats = make(&stats[1]),
                                          .rows = make(now)};
    if (before) {
        a.stats = make(&stats[0]);
        a.rows = make(before);
    }
    char *text = NULL;
    size_t n = 0;
    FILE *f = open_memstream(&text, &n);
    top_page(view, &a, &b, &(struct cli_style){.width = 80}, f);
    fclose(f);
    struct table *all[] = {a.stats, a.rows, b.clusters, b.stats, b.rows};
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        table_free(all[i]);
    return text;
}

#define NODE_COLUMNS                                                                            \
    {                                                                                           \
        "cluster", "node", "role", "state", "lag_ms", "reads", "writes", "in_flight", "servers" \
    }

static void rates(void **state)
{
    /* One node is new, and one was counted anew. */
    const struct made before = {NODE_COLUMNS,
                                {"prod", "pg2", "replica", "ok", "1", "500", "0", "0", "2", "prod",
                                 "pg3", "replica", "ok", "1", "500", "0", "0", "2"}},
                      now = {NODE_COLUMNS,
                             {"prod", "pg1", "primary", "ok", "0", "0",    "800", "1", "2",
                              "prod", "pg2", "replica", "ok", "3", "1500", "0",   "0", "2",
                              "prod", "pg3", "replica", "ok", "3", "20",   "0",   "0", "2"}};
    (void)state;
    char *text = draw(TOP_NODES, &before, &now);
    assert_string_equal(
        text, "prod: primary pg1, epoch 7\n"
              "1000 statements/s, 50 transactions/s, 0.50 ms a statement\n\n"
              "node  role     state  lag_ms  reads/s  writes/s  in_flight  servers  cluster\n"
              "pg1   primary  ok          0        0         0          1        2  prod\n"
              "pg2   replica  ok          3      500         0          0        2  prod\n"
              "pg3   replica  ok          3        0         0          0        2  prod\n");
    free(text);
    text = draw(TOP_NODES, NULL, &now);
    assert_non_null(strstr(text, "\n0 statements/s, 0 transactions/s, 0.00 ms a statement\n"));
    free(text);
}

static void order(void **state)
{
    const struct made clients = {{"id", "wait", "wait_us"},
                                 {"1", "0", "5", "2", "1", "0", "3", "0", "900", "4", "0", "5"}};
    (void)state;
    char *text = draw(TOP_CLIENTS, NULL, &clients);
    assert_non_null(strstr(text, "id  wait\n 2     1\n 3     0\n 1     0\n 4     0\n"));
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rates), cmocka_unit_test(order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
