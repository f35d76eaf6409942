/* Which texts are plain SETs, and which of their values are known without a server. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "proxy/core/sql/plain_set.h"

static void test_names_and_values(void **state)
{
    static const struct {
        const char *sql, *name, *value;
    } rows[] = {
        {"SET a.b = 'x';", "a.b", "x"},
        {"set session \"a.b\" to 10", "a.b", "10"},
        {"SET a.b = 010", "a.b", NULL},
        {"SET a.b = 'x'\n'y'", "a.b", NULL},
        {"SET a.b = N'x'", "a.b", NULL},
        {"SET search_path = 'a', 'b'", "search_path", NULL},
        {"SET TIME ZONE 'UTC'", "timezone", "UTC"},
        {"SET role r", "role", NULL},
        {"SELECT pg_catalog.set_config('a.b', '', false)", "a.b", ""},
        {"SELECT set_config('a.b', 5::text, true)", "a.b", "5"},
        {"SELECT set_config('a.b', '\xc3\xa4', false)", "a.b", NULL},
        {"SELECT set_config('a.b', 'x', false) AS y", "a.b", NULL},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct plain_sets found;
        assert_true(plain_sets_read(slice_of(rows[i].sql), false, NULL, &found));
        assert_int_equal(found.n, 1);
        assert_true(slice_eq(found.sets[0].name, rows[i].name));
        assert_int_equal(!found.sets[0].value.p, !rows[i].value);
        assert_true(!rows[i].value || slice_eq(found.sets[0].value, rows[i].value));
    }
}

static void test_resets(void **state)
{
    static const struct {
        const char *sql, *name;
        bool resets;
    } rows[] = {
        {"SET a.b = DEFAULT", "a.b", true},
        {"SET SESSION jit TO default;", "jit", true},
        {"RESET \"jit\"", "jit", true},
        {"RESET TIME ZONE", "timezone", true},
        {"SET TIME ZONE LOCAL", "timezone", true},
        {"SET search_path = \"default\"", "search_path", false},
        {"SET search_path = 'default', b", "search_path", false},
        {"SET timezone = local", "timezone", false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct plain_sets found;
        assert_true(plain_sets_read(slice_of(rows[i].sql), false, NULL, &found));
        assert_true(found.n == 1 && slice_eq(found.sets[0].name, rows[i].name));
        assert_int_equal(found.sets[0].resets, rows[i].resets);
        assert_null(found.sets[0].value.p);
    }
}

static void test_others(void **state)
{
    static const char *const texts[] = {
        ";",
        "SET LOCAL a.b = DEFAULT",
        "SET ROLE TO DEFAULT",
        "RESET",
        "RESET ALL",
        "RESET jit x",
        "RESET NAMES",
        "SET NAMES",
        "SET jit DEFAULT",
        "SET jit TO DEFAULT, x",
        "RESET ROLE",
        "RESET \"Role\"",
        "RESET SESSION AUTHORIZATION",
        "RESET TRANSACTION ISOLATION LEVEL",
        "RESET tanist.route",
        "SET a.b FROM CURRENT",
        "SET a . b = 1",
        "SET a.b = 1 /*",
        "SET a.b = 1; SELECT 1",
        "SET TRANSACTION READ ONLY",
        "SET SESSION AUTHORIZATION r",
        "SET seed = 0",
        "SET Tanist.route = 'auto'",
        "SELECT set_config('a.b', NULL, false)",
        "SELECT set_config('a.b', 5, false)",
        "SELECT set_config('a.b', $1, false)",
        "SELECT set_config('a.b', 'x'::mine, false)",
        "SELECT set_config('a.' || 'b', 'x', false)",
        "SELECT set_config('a.b', 'x', false) FROM t",
    };
    struct plain_sets found;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_false(plain_sets_read(slice_of(texts[i]), false, NULL, &found));
}

static void test_too_many(void **state)
{
    char text[1024];
    struct strbuf b;
    struct plain_sets found;
    (void)state;
    strbuf_init(&b, text, sizeof(text));
    for (int n = 1; n <= PLAIN_SETS_MAX + 1; n++) {
        strbuf_adds(&b, "SET jit = on;");
        assert_int_equal(plain_sets_read(slice_of(text), false, NULL, &found), n <= PLAIN_SETS_MAX);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names_and_values),
        cmocka_unit_test(test_resets),
        cmocka_unit_test(test_others),
        cmocka_unit_test(test_too_many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
