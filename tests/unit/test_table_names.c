/* Which relations a query names, and the statement that locks them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/core/sql/seen_tables.h"
#include "proxy/core/sql/table_names.h"

/* names: each with a space behind it. */
static const struct {
    const char *sql, *names;
} texts[] = {
    {"SELECT x, y FROM a, s . \"B\" AS b, a WHERE f(x, y) ORDER BY x, y", "a s.\"B\" "},
    {"SELECT 1 FROM (a JOIN ONLY b USING (x, y)) LEFT JOIN c ON ARRAY[x, y] = z, d", "a b c d "},
    {"SELECT 1 FROM (SELECT x, y FROM a GROUP BY x, y) s, LATERAL f(x, y), b", "a b "},
    {"SELECT (SELECT 1 FROM a), x FROM b UNION SELECT x, y FROM c", "a b c "},
    {"SELECT x IS DISTINCT FROM y, z FROM (VALUES (x, y), (z, z)) v", ""},
    {"TABLE a; SELECT 'FROM c', x; TABLE b", "a b "},
    {"SELECT ))) FROM a, 'open", "a "},
    {"SELECT FROM", ""},
    {"COPY s.a (x) TO STDOUT", "s.a "},
};

static void test_texts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        struct table_names found = {0};
        table_names_add(&found, slice_of(texts[i].sql), false);
        for (size_t k = 0; k < found.len; k++)
            if (found.text[k] == 0)
                found.text[k] = ' ';
        assert_string_equal(found.text, texts[i].names);
    }
}

static struct lock_report report;

static bool add_list(struct locked_relations *l, const char *list)
{
    const struct slice row[] = {slice_of(list), slice_of("40"), slice_of("1500")};
    return locked_relations_add(l, row, &report);
}

static void test_listed(void **state)
{
    (void)state;
    static const char *const malformed[] = {"", "{", "1", "{a}", "{,}", "{4294967296}"};
    struct locked_relations l = {0};
    char sql[TABLE_NAMES_SQL_MAX];
    struct strbuf out;
    assert_true(add_list(&l, "{}") && add_list(&l, "{7,8}"));
    assert_true(add_list(&l, "{9,7}"));
    assert_true(report.relations == 2 && report.all_locks == 40 && report.worked == 1500);
    assert_false(locked_relations_add(&l, (struct slice[]){slice_of("{}"), {0}, {0}}, &report));
    for (size_t i = 0; i < ARRAY_LEN(malformed); i++)
        assert_false(add_list(&l, malformed[i]));
    strbuf_init(&out, sql, sizeof(sql));
    locked_relations_write(&l, &out);
    assert_string_equal(sql, "'{7,8,9}'::pg_catalog.oid[]");

    l.n = 0;
    for (unsigned i = 0; i <= LOCKED_RELATIONS_MAX; i++) {
        snprintf(sql, sizeof(sql), "{%u}", UINT32_MAX - i);
        assert_int_equal(add_list(&l, sql), i < LOCKED_RELATIONS_MAX);
    }
    strbuf_init(&out, sql, sizeof(sql) - 2 * TABLE_NAMES_MAX);
    table_names_lock_sql(&(struct late_locks){.more = &l}, &out);
    assert_false(out.truncated);
    for (int must_be_same = 0; must_be_same < 2; must_be_same++) {
        const struct seen_table seen = {.name = 1, .version = 2, .oid = 3, .parent = 4};
        strbuf_reset(&out);
        table_names_lock_sql(&(struct late_locks){.more = &l,
                                                  .seen = &seen,
                                                  .n_seen = 1,
                                                  .changed_sql = "",
                                                  .must_be_same = must_be_same},
                             &out);
        assert_false(out.truncated);
        assert_non_null(strstr(sql, "'{1}'::int8[], '{2}'::int8[], '{3}'::oid[], '{4}'::oid[];"));
    }
    strbuf_init(&out, sql, LOCKED_RELATIONS_TEXT_MAX + 512);
    locked_relations_lock_sql(&l, &out);
    assert_false(out.truncated);
}

static void test_full_list(void **state)
{
    (void)state;
    struct table_names names = {0};
    char sql[TABLE_NAMES_SQL_MAX];
    struct strbuf out;
    for (int i = 0; i < TABLE_NAMES_MAX; i++) {
        snprintf(sql, sizeof(sql), "TABLE \"$$'%060d\"", i);
        table_names_add(&names, slice_of(sql), false);
    }
    assert_true(names.overflowed);
    strbuf_init(&out, sql, sizeof(sql));
    table_names_lock_sql(&(struct late_locks){.names = &names, .len = names.len}, &out);
    assert_false(out.truncated);
    assert_null(strstr(sql, "$$'"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_texts), cmocka_unit_test(test_listed),
                                       cmocka_unit_test(test_full_list)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
