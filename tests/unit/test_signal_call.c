/* Which statements are one call of pg_cancel_backend() or pg_terminate_backend(), and for which id. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <string.h>
#include <cmocka.h>

#include "proxy/core/sql/signal_call.h"

static void test_texts(void **state)
{
    static const struct {
        const char *sql, *replacement_ends;
    } rows[] = {
        {"SELECT pg_cancel_backend(7)", ".pg_cancel_backend(7) END"},
        {"/* x */ select PG_CATALOG.\"pg_terminate_backend\" ('7');",
         ".pg_terminate_backend(7) END"},
        {"select pg_cancel_backend($1::int) as \"Ok\"", "($1::pg_catalog.int4) END AS \"Ok\""},
        {"select pg_cancel_backend(2147483647) as ok", "(2147483647) END AS ok"},
        {"select pg_cancel_backend(2147483648)", NULL},
        {"select pg_cancel_backend(7 + 1)", NULL},
        {"select pg_cancel_backend(7::text)", NULL},
        {"select pg_cancel_backend('')", NULL},
        {"select pg_cancel_backend($2)", NULL},
        {"select pg_cancel_backend(7) where false", NULL},
        {"select pg_cancel_backend(7) as \xc3\xa4", NULL},
        {"select pg_cancel_backend(7) as", NULL},
        {"select pg_cancel_backend(7); select 1", NULL},
        {"select mine.pg_cancel_backend(7)", NULL},
        {"select pg_catalog, pg_cancel_backend(7)", NULL},
        {"select pg_cancel_backend(", NULL},
        {"", NULL},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *end = rows[i].replacement_ends;
        char sql[SIGNAL_CALL_SQL_MAX];
        struct signal_call k;
        struct strbuf b;
        if (signal_call_parse(slice_of(rows[i].sql), &k) != (end != NULL))
            fail_msg("%s", rows[i].sql);
        if (!end)
            continue;
        strbuf_init(&b, sql, sizeof(sql));
        signal_call_write(&k, UINT32_MAX, &b);
        assert_string_equal(sql + b.n - strlen(end), end);
    }
}

#define BYTES(text) .rest = {text, sizeof(text) - 1}

static void test_values(void **state)
{
    static const struct {
        struct slice rest;
        uint32_t pid;
    } rows[] = {
        {BYTES("\0\0\0\1\0\0\0\00298\0\0"), .pid = 98},
        {BYTES("\0\1\0\1\0\1\0\0\0\4\0\0\1\1\0\0"), .pid = 257},
        {BYTES("\0\1\0\1\0\1\0\0\0\10\0\0\0\0\0\0\1\1\0\0"), .pid = 257},
        {BYTES("\0\1\0\1\0\1\0\0\0\10\0\0\0\1\0\0\1\1\0\0")},
        {BYTES("\0\1\0\1\0\1\0\0\0\4\377\0\1\1\0\0")},
        {BYTES("\0\1\0\1\0\1\0\0\0\2\1\1\0\0")},
        {BYTES("\0\0\0\1\377\377\377\377\0\0")},
        {BYTES("\0\0\0\0\0\0")},
        {BYTES("\0")},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct signal_call k = {.has_parameter = true};
        assert_int_equal(signal_call_bind(&k, rows[i].rest) ? k.pid : 0, rows[i].pid);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_texts), cmocka_unit_test(test_values)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
