/* Where a Query takes its checks, and the arguments of those. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/sql/check_points.h"
#include "proxy/core/sql/seen_tables.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"

/* Each point is written as <the number of statements before it>. */
static void checks_precede_the_release_of_locks(void **state)
{
    static const char *const cases[][2] = {
        {"TABLE a", "TABLE a<1>"},
        {"TABLE a -- x", "TABLE a<1> -- x"},
        {";; TABLE a /* ; */ ;;", ";; TABLE a /* ; */ <1>;;"},
        {"SELECT ';'; (TABLE b); SHOW x", "SELECT ';'; (TABLE b)<2>; SHOW x"},
        {"TABLE a; COMMIT; TABLE b", "TABLE a<1>; COMMIT; TABLE b"},
        {"TABLE a; end and chain; TABLE b", "TABLE a<1>; end and chain; TABLE b"},
        {"TABLE a; PREPARE TRANSACTION 'x'", "TABLE a<1>; PREPARE TRANSACTION 'x'"},
        {"PREPARE p AS TABLE a", "PREPARE p AS TABLE a<1>"},
        {"TABLE a; ROLLBACK WORK TO s; TABLE b", "TABLE a<1>; ROLLBACK WORK TO s; TABLE b<3>"},
        {"TABLE a; RELEASE s; TABLE b", "TABLE a; RELEASE s; TABLE b<3>"},
        {"ROLLBACK; TABLE a", "ROLLBACK; TABLE a"},
        {"BEGIN; SET a = 1; LOCK t; SHOW a", "BEGIN; SET a = 1; LOCK t; SHOW a"},
        {"TABLE a; SELECT 'open", "TABLE a; SELECT 'open"},
        {"a;rollback to s;b;rollback to s;c;rollback to s;d;rollback to s;e",
         "a<1>;rollback to s;b<3>;rollback to s;c<5>;rollback to s;d;rollback to s;e<9>"},
        {"", ""},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *sql = cases[i][0];
        const struct check_points points = check_points_of(slice_of(sql), false, false);
        char buf[200];
        struct strbuf out;
        size_t from = 0;
        strbuf_init(&out, buf, sizeof(buf));
        for (unsigned k = 0; k < points.n; from = points.at[k++].offset) {
            strbuf_add(&out, sql + from, points.at[k].offset - from);
            strbuf_addf(&out, "<%u>", points.at[k].statements);
        }
        strbuf_adds(&out, sql + from);
        assert_string_equal(buf, cases[i][1]);
    }
}

static void points_tell_what_follows_them(void **state)
{
    static const struct {
        const char *sql;
        bool beyond_end;
        unsigned n;
        bool keeps_locks, overflowed;
    } cases[] = {
        {"TABLE a; RELEASE s; SHOW x", false, 1, true, false},
        {"TABLE a; ROLLBACK TO s", false, 1, false, false},
        {"TABLE a; ROLLBACK TO s; TABLE b", false, 2, true, false},
        {"TABLE a; COMMIT; TABLE b", false, 1, false, false},
        {"TABLE a; COMMIT AND CHAIN; TABLE b", true, 2, true, false},
        {"a;rollback to s;b;rollback to s;c;rollback to s;d;e", false, 4, true, false},
        {"a;rollback to s;b;rollback to s;c;rollback to s;d;rollback to s;e", false, 4, true, true},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct check_points points =
            check_points_of(slice_of(cases[i].sql), false, cases[i].beyond_end);
        assert_int_equal(points.n, cases[i].n);
        assert_int_equal(points.keeps_locks, cases[i].keeps_locks);
        assert_int_equal(points.overflowed, cases[i].overflowed);
    }
}

/* The first two checks follow the 7th and the 31st character. */
static void positions_leave_out_the_checks(void **state)
{
    static const uint64_t cases[][2] = {{1, 1},   {8, 8},   {28, 8},  {29, 9},
                                        {52, 32}, {82, 32}, {83, 33}, {104, 54}};
    const char *sql = "TABLE \xc3\xb6; ROLLBACK TO s; TABLE b; ROLLBACK TO s; TABLE c -- \xc3\xb6";
    struct check_points points = check_points_of(slice_of(sql), false, false);
    (void)state;
    assert_int_equal(points.n, 3);
    for (unsigned i = 0; i < points.n; i++)
        points.at[i].inserted = 20 + 10 * i;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct check_position own = check_points_position(&points, cases[i][0]);
        assert_int_equal(own.position, cases[i][1]);
        assert_false(own.is_end);
    }
    /* The last check follows the 55th character, and the text has 60. */
    const struct check_position end = check_points_position(&points, 106);
    assert_true(end.is_end);
    assert_int_equal(end.position, 61);
}

static void statements_have_roles(void **state)
{
    static const struct {
        const char *sql;
        enum check_role role;
    } cases[] = {{"/* c */ select 1", CHECK_READS},
                 {"FETCH 1 FROM c", CHECK_READS},
                 {"", CHECK_BLIND},
                 {"SAVEPOINT a", CHECK_BLIND},
                 {"ROLLBACK TO a", CHECK_RELEASES},
                 {"ROLLBACK; to", CHECK_ENDS},
                 {"Abort", CHECK_ENDS}};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(check_points_role(slice_of(cases[i].sql), false), cases[i].role);
}

static void only_plain_names_are_looked_up(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT FROM a, s . \"B\", _1", "a s.\"B\" _1"},
        {"SELECT 1", ""},
        {"SELECT FROM a, d.s.t", NULL},
        {"TABLE \"a b\"", NULL},
        {"TABLE \"a.b\"", NULL},
        {"TABLE \"a'\"", NULL},
        {"TABLE \"a\"\"b\"", NULL},
        {"TABLE \xc3\xb6", NULL},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct table_names names = {0};
        char buf[100];
        struct strbuf out;
        strbuf_init(&out, buf, sizeof(buf));
        table_names_add(&names, slice_of(cases[i][0]), false);
        assert_int_equal(seen_tables_write_names(&names, &out), cases[i][1] != NULL);
        if (cases[i][1])
            assert_string_equal(buf, cases[i][1]);
    }
}

static bool read_row(const char *const values[SEEN_TABLE_COLUMNS], size_t cut,
                     struct seen_table *out)
{
    uint8_t buf[200];
    struct slice row[SEEN_TABLE_COLUMNS];
    struct writer w = writer_of(buf, sizeof(buf));
    for (size_t i = 0; i < ARRAY_LEN(row); i++)
        row[i] = values[i] ? slice_of(values[i]) : (struct slice){0};
    encode_data_row(&w, row, ARRAY_LEN(row));
    return seen_table_read(buf + FRAME_HEADER, w.n - FRAME_HEADER - cut, out);
}

static void rows_become_arguments(void **state)
{
    static const char *const good[][SEEN_TABLE_COLUMNS] = {
        {"-8796093022208", "-8796093022207", "4294967295", "4294967294"}, {"1", "2", "3", "0"}};
    static const char *const bad[][SEEN_TABLE_COLUMNS] = {{NULL, "2", "3", "4"},
                                                          {"1", "x", "3", "4"},
                                                          {"1", "2", "-1", "4"},
                                                          {"99999999999999", "2", "3", "4"}};
    struct seen_table tables[2];
    char buf[200];
    struct strbuf out;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_false(read_row(bad[i], 0, tables));
    assert_false(read_row(good[0], 1, tables));
    assert_true(read_row(good[0], 0, &tables[0]) && read_row(good[1], 0, &tables[1]));

    strbuf_init(&out, buf, sizeof(buf));
    for (enum seen_column column = SEEN_NAMES; column <= SEEN_PARENTS; column++)
        seen_tables_write(tables, 2, column, &out);
    assert_string_equal(buf, "{-8796093022208,1}{-8796093022207,2}{4294967295}{4294967294}");

    strbuf_reset(&out);
    for (enum seen_column column = SEEN_NAMES; column <= SEEN_PARENTS; column++)
        seen_tables_write(tables, 1, column, &out);
    assert_int_equal(out.n, SEEN_TABLE_TEXT_MAX + SEEN_TABLE_COLUMNS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(checks_precede_the_release_of_locks),
                                       cmocka_unit_test(points_tell_what_follows_them),
                                       cmocka_unit_test(positions_leave_out_the_checks),
                                       cmocka_unit_test(statements_have_roles),
                                       cmocka_unit_test(only_plain_names_are_looked_up),
                                       cmocka_unit_test(rows_become_arguments)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
