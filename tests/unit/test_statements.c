/* Texts without their values, and what is counted for them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/core/route/route.h"
#include "proxy/core/sql/sqlnorm.h"
#include "proxy/core/route/statements.h"
#include "replication/base/attrs.h"

static void texts(void **state)
{
    static const struct {
        const char *sql, *expected;
    } rows[] = {
        {"SELECT 1", "SELECT ?"},
        {"  select *\n\tfrom t2 where a = -5.5e3 and b1='x''y' ",
         "select * from t2 where a = -? and b1=?"},
        {"/* trace 17 */ SELECT a -- b\n FROM \"T 1\" WHERE c = $1",
         "SELECT a FROM \"T 1\" WHERE c = $1"},
        {"SELECT a FROM t WHERE a IN (1, 2,3 , 4) LIMIT 5",
         "SELECT a FROM t WHERE a IN (?) LIMIT ?"},
        {"SELECT 1, a, 'x', b", "SELECT ?, a, ?, b"},
        {"INSERT INTO t VALUES (1,'a'),(2,'b')", "INSERT INTO t VALUES (?),(?)"},
        {"ALTER ROLE a PASSWORD 'secret'", "ALTER ROLE a PASSWORD ?"},
        {"DO $x$ BEGIN PERFORM 'secret'; END $x$", "DO ?"},
        {"SELECT E'a\\'b', B'1', U&'x', N'y'", "SELECT ?"},
        {"SELECT 'secret", "SELECT..."},
        {"", ""},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char out[200];
        const size_t n = sqlnorm(slice_of(rows[i].sql), false, out, sizeof(out));
        assert_string_equal(out, rows[i].expected);
        assert_int_equal(n, strlen(out));
    }
}

/* Every length of room: terminated, within it, whole characters, and the beginning of the whole. */
static void cut(void **state)
{
    static const char sql[] = "SELECT \"é\", ü FROM \"größe\" WHERE a = 1";
    char whole[100], out[100];
    (void)state;
    const size_t all = sqlnorm(slice_of(sql), false, whole, sizeof(whole));
    for (size_t cap = 8; cap <= all; cap++) {
        const size_t n = sqlnorm(slice_of(sql), false, out, cap);
        assert_true(n < cap && n + 4 >= cap - 1);
        assert_int_equal(strlen(out), n);
        assert_string_equal(out + n - 3, "...");
        assert_memory_equal(out, whole, n - 3);
        assert_int_not_equal((unsigned char)whole[n - 3] & 0xc0, 0x80);
    }
}

/* A list of so many columns, and as many conditions, around a FROM. */
static void assert_shortened(int columns, int conditions, size_t cap)
{
    static char sql[SQLNORM_READ_MAX];
    char out[STATEMENT_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_adds(&b, "SELECT extract(day FROM d)");
    for (int i = 0; i < columns; i++)
        strbuf_adds(&b, ", größe");
    strbuf_adds(&b, " FROM invoice WHERE a");
    for (int i = 0; i < conditions; i++)
        strbuf_adds(&b, " AND größe");
    strbuf_adds(&b, " ORDER BY last");
    sqlnorm_shorten(slice_of(sql), LEX_STANDARD, out, cap);
    const size_t n = strlen(out);
    assert_true(n < cap);
    assert_true(b.n < cap ? strcmp(out, sql) == 0 : n + 12 >= cap);
    assert_memory_equal(out, "SELECT extract", strlen("SELECT extract"));
    assert_non_null(strstr(out, "FROM invoice"));
    assert_string_equal(out + n - strlen("ORDER BY last"), "ORDER BY last");
    for (size_t at = 0, length; at < n; at += length)
        assert_int_not_equal(length = str_utf8_len(out + at, n - at), 0);
}

static void long_texts_keep_their_table_and_their_end(void **state)
{
    (void)state;
    for (int columns = 0; columns < 400; columns += 7)
        for (int conditions = 0; conditions < 400; conditions += 11)
            assert_shortened(columns, conditions, STATEMENT_TEXT_MAX - (size_t)columns % 3);
}

static uint64_t find(struct statements *s, uint64_t shape, uint64_t owner, const char *sql)
{
    return statements_find(
        s, shape,
        &(struct statement_source){
            .owner = owner, .database = "app", .user = "joe", .sql = slice_of(sql)});
}

static void counts(void **state)
{
    struct statements *s = calloc(1, sizeof(*s));
    (void)state;
    assert_non_null(s);
    /* Without a shape the text decides, and so does who runs it. */
    const uint64_t key = find(s, 0, 3, "SELECT 1");
    assert_int_equal(find(s, 0, 3, "SELECT 2"), key);
    assert_int_not_equal(find(s, 0, 4, "SELECT 1"), key);
    assert_int_not_equal(find(s, 0, 3, "SELECT a"), key);
    statements_count(s, key,
                     &(struct statement_run){.calls = 1, .rows = 1, .time_us = 100, .wait_us = 7});
    statements_count(s, key,
                     &(struct statement_run){
                         .calls = 1, .rows = 2, .time_us = 50, .on_primary = true, .failed = true});
    const struct statement *row = statements_get(s, key);
    assert_string_equal(row->text, "SELECT ?");
    assert_string_equal(row->database, "app");
    assert_string_equal(row->user, "joe");
    const uint64_t seen[] = {row->calls,   row->errors,     row->rows,   row->on_primary,
                             row->time_us, row->longest_us, row->wait_us};
    const uint64_t expected[] = {2, 1, 3, 1, 150, 100, 7};
    assert_memory_equal(seen, expected, sizeof(seen));
    statements_count(s, 0, &(struct statement_run){.calls = 1, .rows = 1});
    assert_null(statements_get(s, 0));
    free(s);
}

/* Many more than there is room for: those that are used all the time stay. */
static uint64_t id_of(const char *sql)
{
    return statements_id(slice_of(sql), false);
}

/* Configuration files name ids, so the number below may never change. */
static void ids(void **state)
{
    (void)state;
    const uint64_t id = UINT64_C(0x635d2ba2dc1e8902);
    char a[2048], b[2048];
    assert_int_equal(id_of("SELECT a FROM t WHERE b IN (1)"), id);
    assert_int_equal(id_of("/* x */ SELECT a\n  FROM t WHERE b IN ('u', 'v') ;"), id);
    assert_int_not_equal(id_of("SELECT a FROM t WHERE c IN (1)"), id);
    snprintf(a, sizeof(a), "SELECT a%01500d FROM t /* */", 0);
    snprintf(b, sizeof(b), "SELECT a%01500d FROM u /* */", 0);
    assert_int_not_equal(id_of(a), id_of(b));
    assert_int_not_equal(statements_shape(slice_of(a), false),
                         statements_shape(slice_of(b), false));
}

static void bound(void **state)
{
    struct statements *s = calloc(1, sizeof(*s));
    char sql[40];
    (void)state;
    assert_non_null(s);
    const uint64_t often = find(s, 0, 1, "SELECT often");
    for (int i = 0; i < 20 * STATEMENTS_MAX; i++) {
        snprintf(sql, sizeof(sql), "SELECT a%d", i);
        statements_count(s, find(s, 0, 1, sql), &(struct statement_run){.calls = 1, .rows = 1});
        statements_count(s, find(s, 0, 1, "SELECT often"),
                         &(struct statement_run){.calls = 1, .rows = 1});
    }
    assert_int_equal(statements_get(s, often)->calls, 20 * STATEMENTS_MAX);
    assert_null(statements_get(s, find(s, 0, 1, "SELECT a0") + 1));
    free(s);
}

static void every_call_on_the_primary_has_advice(void **state)
{
    /* Advice with these words can change answers, and must say so unless it changes nothing. */
    static const char *const risky[] = {"read_functions", "STABLE",    "hint",
                                        "consistency",    "max_lag",   "REPEATABLE",
                                        "FOR UPDATE",     "pool_mode", "transaction_reads"};
    (void)state;
    for (int route = RR_READ; route < RR_NR; route++)
        for (int cls = 0; cls < REASON_NR; cls++)
            for (int context = 0; context < PRIMARY_CONTEXT_NR; context++) {
                const struct primary_call call = {
                    .route = (uint8_t)route, .cls = (uint8_t)cls, .context = (uint8_t)context};
                const struct primary_advice a = primary_advice(&call, "f");
                assert_true(a.reason && *a.reason);
                assert_true(a.advice && a.advice[strlen(a.advice) - 1] == '.');
                for (size_t i = 0; a.advice && i < ARRAY_LEN(risky); i++)
                    assert_true(!strstr(a.advice, risky[i]) || strstr(a.advice, "answers") ||
                                slice_starts(slice_of(a.advice), "Nothing to change"));
            }
}

static struct primary_advice run_once(struct statements *s, const struct classification *k,
                                      struct statement_run run)
{
    const struct statement_source from = {
        .database = "d", .user = "u", .sql = slice_of("SELECT f()"), .classification = k};
    const uint64_t key = statements_find(s, 1, &from);
    statements_count(s, key, &run);
    const struct statement *row = statements_get(s, key);
    return primary_advice(&row->why, row->token);
}

static void the_reason_is_of_the_last_call_on_the_primary(void **state)
{
    static struct statements s;
    const struct statement_run write = {.on_primary = true, .why = {.route = RR_WRITE}};
    const struct statement_run hinted = {
        .on_primary = true, .read = true, .why = {.route = RR_NO_REPLICA}};
    const struct classification refused = {.bits = CLASS_UNKNOWN};
    struct classification k = {.reason = REASON_VOLATILE_FUNCTION, .token = slice_of("f")};
    (void)state;
    assert_string_equal(run_once(&s, &k, write).token, "f");
    /* The function was declared STABLE since. */
    assert_string_equal(run_once(&s, NULL, (struct statement_run){.read = true}).token, "f");
    assert_string_equal(run_once(&s, &k, hinted).reason, "no-replica");
    assert_null(run_once(&s, &k, hinted).cause);
    assert_string_equal(run_once(&s, &refused, write).cause, "learned");
    k.token = slice_of("'a value'");
    assert_null(run_once(&s, &k, write).token);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts),
        cmocka_unit_test(cut),
        cmocka_unit_test(long_texts_keep_their_table_and_their_end),
        cmocka_unit_test(counts),
        cmocka_unit_test(ids),
        cmocka_unit_test(every_call_on_the_primary_has_advice),
        cmocka_unit_test(the_reason_is_of_the_last_call_on_the_primary),
        cmocka_unit_test(bound)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
