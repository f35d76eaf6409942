#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/cli/cli_kinds.h"
#include "proxy/cli/cli_print.h"
#include "replication/base/attrs.h"
#include "replication/base/table.h"

/* Adds the cell with this index, as from a daemon that has announced that kind for its column. */
static void add_cell(struct table *t, size_t index, const char *text, int announced)
{
    const char *column = table_column(t, (int)index % table_n_cols(t));
    table_cell_as(t, text, cli_kinds_cell(cli_kinds_column(column, announced), text));
}

static struct table *nodes(void)
{
    static const char *const columns[] = {"node", "lag_ms", "zone", "port"};
    struct table *t = table_new(columns, 4);
    static const char *const cells[] = {"pg1", "12", "é\"x", "5432", "a\tb\\", NULL, "", "x"};
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, i, cells[i], i % 2 ? TABLE_NUMBER : TABLE_TEXT);
    return t;
}

static void assert_prints(const struct table *t, const char *const *columns, enum cli_format format,
                          const char *expected)
{
    char *text = NULL;
    size_t n = 0;
    FILE *f = open_memstream(&text, &n);
    cli_print_rows(t, columns, format, f);
    fclose(f);
    assert_string_equal(text, expected);
    free(text);
}

static void test_formats(void **state)
{
    (void)state;
    struct table *t = nodes();
    /* Numbers to the right, widths in characters. */
    assert_prints(t, NULL, CLI_TABLE,
                  "node   lag_ms  zone  port\n"
                  "pg1        12  é\"x   5432\n"
                  "a\\tb\\                x\n");
    assert_prints(
        t, NULL, CLI_JSON,
        "[{\"node\": \"pg1\", \"lag_ms\": 12, \"zone\": \"é\\\"x\", \"port\": 5432},\n"
        " {\"node\": \"a\\tb\\\\\", \"lag_ms\": null, \"zone\": \"\", \"port\": \"x\"}]\n");
    assert_prints(t, NULL, CLI_TSV,
                  "node\tlag_ms\tzone\tport\npg1\t12\té\"x\t5432\na\\tb\\\\\t\t\tx\n");
    table_free(t);
}

/* C0, DEL, C1 in UTF-8, and C1 as a byte of its own. Other characters stay, also those whose UTF-8
 * has a byte of the C1 range. */
static void test_controls(void **state)
{
    static const char *const columns[] = {"name", "n"};
    (void)state;
    struct table *t = table_new(columns, 2);
    table_cell(t, "\033\r\n\177\302\233\233Û");
    table_cell(t, "1");
    assert_prints(t, NULL, CLI_TABLE,
                  "name                       n\n"
                  "\\x1b\\r\\n\\x7f\\xc2\\x9b\\x9bÛ  1\n");
    assert_prints(t, NULL, CLI_TSV, "name\tn\n\\x1b\\r\\n\\x7f\\xc2\\x9b\\x9bÛ\t1\n");
    assert_prints(t, NULL, CLI_JSON,
                  "[{\"name\": \"\\u001B\\r\\n\\u007f\\u009b\uFFFDÛ\", \"n\": \"1\"}]\n");
    table_free(t);
}

/* On a terminal: what is too wide is left out from the right, and named; a note stands below its row. */
static void test_people(void **state)
{
    static const char *const columns[] = {"node", "port", "lag_ms", "zone", NULL};
    static const struct {
        struct cli_style style;
        const char *note, *expected;
    } rows[] = {
        {{0},
         NULL,
         "node   port  lag_ms  zone\npg1    5432      12  é\"x\na\\tb\\  x             \n"},
        {{.width = 19},
         NULL,
         "node   port  lag_ms\npg1    5432      12\na\\tb\\  x           \nwith --wide: zone\n"},
        {{.width = 9}, "zone", "node\npg1\n  é\"x\na\\tb\\\nwith --wide: port lag_ms\n"},
        {{.width = 1}, NULL, "node\npg1\na\\tb\\\nwith --wide: port lag_ms zone\n"},
    };
    (void)state;
    struct table *t = nodes();
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *text = NULL;
        size_t n = 0;
        FILE *f = open_memstream(&text, &n);
        cli_print_people(t, columns, rows[i].note, &rows[i].style, f);
        fclose(f);
        assert_string_equal(text, rows[i].expected);
        free(text);
    }
    table_free(t);
}

static void test_columns(void **state)
{
    static const char *const columns[] = {"port", "nothing", "node", NULL};
    (void)state;
    struct table *t = nodes();
    assert_prints(t, columns, CLI_TSV, "port\tnode\n5432\tpg1\nx\ta\\tb\\\\\n");
    table_free(t);
}

static void test_announced_kinds(void **state)
{
    static const char *const columns[] = {"max_in_flight", "version", "paused"};
    static const char *const cells[] = {"2", "17", "t", "off", "0.7", "f", "0.100", NULL, NULL};
    static const int kinds[] = {TABLE_NUMBER, TABLE_TEXT, TABLE_BOOL};
    (void)state;
    struct table *t = table_new(columns, 3);
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, i, cells[i], kinds[i % 3]);
    assert_prints(t, NULL, CLI_JSON,
                  "[{\"max_in_flight\": 2, \"version\": \"17\", \"paused\": true},\n"
                  " {\"max_in_flight\": \"off\", \"version\": \"0.7\", \"paused\": false},\n"
                  " {\"max_in_flight\": 0.1, \"version\": null, \"paused\": null}]\n");
    table_free(t);
}

/* A daemon of 0.6.0 announces no kinds, so the column's name decides. */
static void test_numbers(void **state)
{
    static const char *const columns[] = {"node", "total_x", "epoch"};
    static const char *const cells[] = {"15", "1.5", "007", "-1", "-0", "1e3", "x", "", "."};
    (void)state;
    struct table *t = table_new(columns, 3);
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, i, cells[i], 0);
    assert_prints(t, NULL, CLI_JSON,
                  "[{\"node\": \"15\", \"total_x\": 1.5, \"epoch\": \"007\"},\n"
                  " {\"node\": \"-1\", \"total_x\": 0, \"epoch\": \"1e3\"},\n"
                  " {\"node\": \"x\", \"total_x\": \"\", \"epoch\": \".\"}]\n");
    table_free(t);
}

static void test_booleans(void **state)
{
    static const char *const columns[] = {"readable", "zone"};
    static const char *const cells[] = {"t", "t", "f", "f", NULL, "x"};
    (void)state;
    struct table *t = table_new(columns, 2);
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, i, cells[i], 0);
    assert_prints(t, NULL, CLI_TABLE, "readable  zone\nyes       t\nno        f\n          x\n");
    assert_prints(
        t, NULL, CLI_JSON,
        "[{\"readable\": true, \"zone\": \"t\"},\n {\"readable\": false, \"zone\": \"f\"},\n"
        " {\"readable\": null, \"zone\": \"x\"}]\n");
    assert_prints(t, NULL, CLI_TSV, "readable\tzone\nt\tt\nf\tf\n\tx\n");
    table_free(t);
}

static void test_parts(void **state)
{
    static const char *const columns[] = {"a"};
    (void)state;
    struct table *t = table_new(columns, 1);
    table_cell(t, "1");
    const struct cli_print_part parts[] = {{"one", t, NULL}, {"two", t, NULL}};
    static const char *const expected[] = {
        "a\n1\n\na\n1\n", "{\"one\": [{\"a\": \"1\"}],\n\"two\": [{\"a\": \"1\"}]}\n"};
    for (int i = 0; i < 2; i++) {
        char *text = NULL;
        size_t n = 0;
        FILE *f = open_memstream(&text, &n);
        cli_print_parts(parts, 2, i ? CLI_JSON : CLI_TABLE, f);
        fclose(f);
        assert_string_equal(text, expected[i]);
        free(text);
    }
    table_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_formats),  cmocka_unit_test(test_columns),
        cmocka_unit_test(test_people),   cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_booleans), cmocka_unit_test(test_parts),
        cmocka_unit_test(test_controls), cmocka_unit_test(test_announced_kinds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
