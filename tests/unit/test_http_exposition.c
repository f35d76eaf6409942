#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/http/exposition.h"
#include "proxy/http/metrics_table.h"
#include "proxy/http/outbuf.h"
#include "proxy/context/counters.h"
#include "replication/base/table.h"

static void labels(void **state)
{
    (void)state;
    static const char *const columns[] = {"database", "user", "wait"};
    static const struct metric m = {.name = "x_seconds",
                                    .type = METRIC_GAUGE,
                                    .labels = "database,user",
                                    .fixed = "state=\"idle\"",
                                    .column = "wait",
                                    .scale = 1e-6,
                                    .help = "Words."};
    struct outbuf b = {0};
    struct table *t = table_new(columns, 3);
    assert_non_null(t);
    table_cell(t, "a\"b\\c\nd\xff\xc3\xbc");
    table_cell(t, NULL);
    table_cell_i64(t, 1500);
    table_cell(t, "no sample");
    table_cell(t, "u");
    table_cell(t, NULL);
    assert_int_equal(exposition_add(&b, &m, true, t), 0);
    assert_string_equal(b.p, "# HELP x_seconds Words.\n# TYPE x_seconds gauge\n"
                             "x_seconds{database=\"a\\\"b\\\\c\\nd\xEF\xBF\xBD\xc3\xbc\",user=\"\","
                             "state=\"idle\"} 0.0015\n");
    outbuf_fini(&b);
    assert_int_equal(exposition_add(&b, &m, true, NULL), 0);
    assert_string_equal(b.p, "# HELP x_seconds Words.\n# TYPE x_seconds gauge\n");
    outbuf_fini(&b);
    table_free(t);
}

static void states(void **state)
{
    (void)state;
    static const char *const columns[] = {"role", "ok"};
    static const struct metric rows[] = {
        {.name = "a", .labels = "", .column = "role", .is = "primary"},
        {.name = "b", .labels = "", .column = "role", .is = ""},
        {.name = "c", .labels = "", .column = "ok"},
    };
    struct outbuf b = {0};
    struct table *t = table_new(columns, 2);
    assert_non_null(t);
    table_cell(t, "replica");
    table_cell_bool(t, true);
    table_cell(t, NULL);
    table_cell_bool(t, false);
    for (int i = 0; i < 3; i++)
        assert_int_equal(exposition_add(&b, &rows[i], false, t), 0);
    assert_string_equal(b.p, "a 0\na 0\nb 1\nb 0\nc 1\nc 0\n");
    outbuf_fini(&b);
    table_free(t);
}

/* Whoever invents names for databases does not fill the memory of Prometheus. */
static void bounded(void **state)
{
    (void)state;
    static const char *const columns[] = {"database", "n"};
    static const struct metric m = {.name = "x", .labels = "database", .column = "n"};
    struct outbuf b = {0};
    struct table *t = table_new(columns, 2);
    assert_non_null(t);
    for (int i = 0; i < SERIES_MAX + 7; i++) {
        table_cellf(t, "db%d", i);
        table_cell_i64(t, i);
    }
    assert_int_equal(exposition_add(&b, &m, false, t), 7);
    int lines = 0;
    for (const char *p = b.p; (p = strchr(p, '\n')) != NULL; p++)
        lines++;
    assert_int_equal(lines, SERIES_MAX);
    outbuf_fini(&b);
    table_free(t);
}

static void times(void **state)
{
    (void)state;
    static const struct {
        int64_t us;
        int bucket;
    } rows[] = {{-5, 0},  {0, 0},   {128, 0},       {129, 1},       {256, 1},
                {257, 2}, {512, 2}, {67108864, 19}, {67108865, 20}, {INT64_MAX, 20}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct time_counts c = {0};
        time_count(&c, rows[i].us);
        assert_int_equal(c.n[rows[i].bucket], 1);
        assert_int_equal(c.sum, rows[i].us > 0 ? rows[i].us : 0);
    }
    assert_int_equal(time_bucket_end(TIME_BUCKETS - 1), 67108864);
}

static void histograms(void **state)
{
    (void)state;
    static const struct metric m = {
        .name = "x", .type = METRIC_HISTOGRAM, .labels = "", .column = "waits"};
    const char *columns[2 + TIME_BUCKETS + 1] = {"name", "sum"};
    for (int i = 0; i <= TIME_BUCKETS; i++)
        columns[2 + i] = "n";
    struct outbuf b = {0};
    struct table *t = table_new(columns, 2 + TIME_BUCKETS + 1);
    assert_non_null(t);
    table_cell(t, "waits");
    table_cell_i64(t, 3000000);
    for (int i = 0; i <= TIME_BUCKETS; i++)
        table_cell_i64(t, 1);
    assert_int_equal(exposition_add(&b, &m, false, t), 0);
    assert_non_null(strstr(b.p, "x_bucket{le=\"0.000128\"} 1\nx_bucket{le=\"0.000256\"} 2\n"));
    assert_non_null(strstr(
        b.p, "x_bucket{le=\"67.108864\"} 20\nx_bucket{le=\"+Inf\"} 21\nx_sum 3\nx_count 21\n"));
    outbuf_fini(&b);
    table_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(labels), cmocka_unit_test(states),     cmocka_unit_test(bounded),
        cmocka_unit_test(times),  cmocka_unit_test(histograms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
