/* Which statements a transaction can repeat on another server. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/sqllex.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/wire/decode.h"
#include "replication/base/bytes.h"

static const struct {
    const char *sql;
    enum txlocal kind;
} texts[] = {
    {" ; -- nothing", TXLOCAL_END},
    {"SET LOCAL statement_timeout = '5s'", TXLOCAL_SET},
    {"set local \"app.tenant\" to 7", TXLOCAL_SET},
    {"SET LOCAL ROLE web", TXLOCAL_SET},
    {"SET LOCAL TIME ZONE 'UTC'", TXLOCAL_SET},
    {"SET work_mem = '1MB'", TXLOCAL_OTHER},
    {"SET LOCAL work_mem TO DEFAULT", TXLOCAL_OTHER},
    {"SET LOCAL TIME ZONE LOCAL", TXLOCAL_OTHER},
    {"SET LOCAL TRANSACTION READ ONLY", TXLOCAL_OTHER},
    {"SET LOCAL \"Transaction_Isolation\" = serializable", TXLOCAL_OTHER},
    {"SET LOCAL U&\"seed\" = 1", TXLOCAL_OTHER},
    {"SET LOCAL synchronous_commit = off", TXLOCAL_OTHER},
    {"SET LOCAL tanist.route = primary", TXLOCAL_OTHER},
    {"SET LOCAL a.b = 'open", TXLOCAL_OTHER},
    {"SET LOCAL", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'it''s', true)", TXLOCAL_SELECT},
    {"select pg_catalog.set_config('role', E'x', TRUE) AS r, set_config('a.b', 1::text, true)",
     TXLOCAL_SELECT},
    {"SELECT set_config('a.b', 'x', false)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x', \"true\")", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', NULL, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', random()::text, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'now'::timestamptz::text, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x', true) FROM t", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x', true), 1", TXLOCAL_OTHER},
    {"SELECT mine.set_config('a.b', 'x', true)", TXLOCAL_OTHER},
    {"SELECT set_config('SEED', '1', true)", TXLOCAL_OTHER},
    {"SELECT set_config('se'\n'ed', '1', true)", TXLOCAL_OTHER},
    {"SELECT set_config($1, 'x', true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.' || 'b', concat('x', 1), true) AS c", TXLOCAL_COMPUTED},
    {"SELECT set_config(p->>0, p->>1, true) FROM json_array_elements('[[\"a.b\", \"1\"]]') p",
     TXLOCAL_COMPUTED},
    {"SELECT set_config('a.' || e.key, e.value, true) FROM jsonb_each_text('{}'::jsonb) AS e",
     TXLOCAL_COMPUTED},
    {"SELECT set_config(k, v, true) FROM unnest(ARRAY['a.b'], '{1}'::text[]) s(k, v)",
     TXLOCAL_COMPUTED},
    {"SELECT set_config(k, '1', true) FROM unnest('{a.b,Seed}'::text[]) k", TXLOCAL_OTHER},
    {"SELECT set_config(k, '1', false) FROM unnest('{a.b}'::text[]) k", TXLOCAL_OTHER},
    {"SELECT set_config(k, '1', true) FROM unnest('{a.b}'::text[]) k, t", TXLOCAL_OTHER},
    {"SELECT set_config(k, '1', true) FROM unnest('{a.b}'::text[]) k WHERE f(k)", TXLOCAL_OTHER},
    {"SELECT set_config(k, '1', true) FROM mine('{a.b}') k", TXLOCAL_OTHER},
    {"SELECT set_config(k, k.mine, true) FROM unnest('{a.b}'::text[]) k", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', (SELECT v FROM t), true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', (TABLE t), true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x' <=> 'y', true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', lower('x')::mine, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', (((((((((('x')))))))))), true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', lower('x', true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', lower('x'), true) FROM", TXLOCAL_OTHER},
    {"SAVEPOINT a", TXLOCAL_SAVEPOINT},
    {"RELEASE SAVEPOINT \"a\"", TXLOCAL_SAVEPOINT},
    {"ROLLBACK WORK TO a", TXLOCAL_SAVEPOINT},
    {"ROLLBACK", TXLOCAL_OTHER},
    {"ROLLBACK PREPARED 'a'", TXLOCAL_OTHER},
};

static enum txlocal first_of(const char *sql, const struct msg_bind_rest *values)
{
    struct lexer lx;
    struct slice text;
    lex_init(&lx, slice_of(sql), false);
    return txlocal_next(&lx, values, &text);
}

static void test_texts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        if (first_of(texts[i].sql, NULL) != texts[i].kind)
            fail_msg("%s: %d", texts[i].sql, first_of(texts[i].sql, NULL));
    }
}

static void test_parameters(void **state)
{
    (void)state;
    /* 'role', 'seed' and NULL. */
    static const uint8_t rest[] = "\0\0\0\3"
                                  "\0\0\0\4role"
                                  "\0\0\0\4seed"
                                  "\377\377\377\377"
                                  "\0\0";
    struct msg_bind_rest values;
    assert_int_equal(decode_bind_rest(rest, sizeof(rest) - 1, &values), 0);
    assert_int_equal(first_of("SELECT set_config($1, $2::text, true)", &values), TXLOCAL_SELECT);
    assert_int_equal(first_of("SELECT set_config($2, $1, true)", &values), TXLOCAL_OTHER);
    assert_int_equal(first_of("SELECT set_config($1, $3, true)", &values), TXLOCAL_OTHER);
    assert_int_equal(first_of("SELECT set_config($1, $4, true)", &values), TXLOCAL_OTHER);
    assert_int_equal(first_of("SELECT set_config($0, $1, true)", &values), TXLOCAL_OTHER);
}

/* Returns the values of a Bind, valid until the next call. The list ends with NULL. */
static const struct msg_bind_rest *bind_values(const char *const *list)
{
    static uint8_t rest[512];
    static struct msg_bind_rest values;
    struct writer w = writer_of(rest, sizeof(rest));
    uint16_t n = 0;
    while (list[n])
        n++;
    write_u16(&w, 0);
    write_u16(&w, n);
    for (uint16_t i = 0; i < n; i++) {
        const struct slice value = slice_of(list[i]);
        write_u32(&w, (uint32_t)value.n);
        write_bytes(&w, value.p, value.n);
    }
    write_u16(&w, 0);
    assert_int_equal(decode_bind_rest(rest, w.n, &values), 0);
    return &values;
}
#define VALUES(...) bind_values((const char *const[]){__VA_ARGS__, NULL})

static const char POSTGRAPHILE[] =
    "select set_config(el->>0, el->>1, true) from json_array_elements($1::json) el";

static void test_programs(void **state)
{
    (void)state;
    static const char postgrest[] =
        "select set_config('search_path', $1, true), set_config('role', $2, true), "
        "set_config('request.jwt.claims', $3, true), set_config($4, $5, true)";
    assert_int_equal(first_of(postgrest, VALUES("\"api\"", "web", "{\"session\": 1}", "app.x", "")),
                     TXLOCAL_SELECT);
    assert_int_equal(
        first_of(POSTGRAPHILE, VALUES("[[\"role\",\"web\"],[\"jwt.claims.session\",\"1\"]]")),
        TXLOCAL_COMPUTED);
    assert_int_equal(first_of(POSTGRAPHILE, VALUES("[[\"transaction_read_only\",\"on\"]]")),
                     TXLOCAL_OTHER);
    assert_int_equal(first_of(POSTGRAPHILE, NULL), TXLOCAL_OTHER);
}

static void test_timeouts(void **state)
{
    (void)state;
    /* value: NULL if the timeout is not set, and empty if its value is not known. */
    static const struct {
        const char *sql, *value;
    } rows[] = {
        {"SET LOCAL statement_timeout = '5s'", "5s"},
        {"SET LOCAL \"Statement_Timeout\" TO 250", "250"},
        {"SET LOCAL lock_timeout = 1 -- statement_timeout", NULL},
        {"SET LOCAL statement_timeout", ""},
        {"SET LOCAL app.statement_timeout = 1", ""},
        {"SELECT set_config('statement_timeout'::text, '1s'::text, true)", "1s"},
        {"SELECT set_config($1, $2, true), set_config('a.b', '3', true)", "2s"},
        {"SELECT set_config($1, $2, true), set_config($1, '3', true)", "3"},
        {"SELECT set_config($1, $9, true)", ""},
        {"SELECT set_config($1, $2, true), set_config($1, '3' || 's', true)", ""},
        {"SELECT set_config(e->>0, e->>1, true) FROM json_array_elements($3) e", ""},
        {"SELECT set_config('a.b', $2, true)", NULL},
    };
    const struct msg_bind_rest *values =
        VALUES("statement_timeout", "2s", "[[\"statement_timeout\",\"1\"]]");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct slice value = slice_of("stale");
        const bool sets = txlocal_sets_timeout(slice_of(rows[i].sql), false, values, &value);
        if (sets != (rows[i].value != NULL) || (sets && !slice_eq(value, rows[i].value)))
            fail_msg("%s", rows[i].sql);
    }
}

static void test_large_objects(void **state)
{
    (void)state;
    static const char *const functions[] = {"random", "lo_open", "loread",
                                            "lo_get", "lowrite", "lo_unlink"};
    static const struct {
        const char *sql;
        bool harmless, with_large_objects;
    } rows[] = {{"SELECT random()", true, true},
                {"SELECT lo_get(1), random()", false, true},
                {"SELECT loread(lo_open(1, 262144), 10)", false, true},
                {"SELECT lowrite(lo_open(1, 131072), 'x')", false, false},
                {"SELECT lo_get(1), lo_unlink(1)", false, false}};
    static alignas(8) char memory[65536];
    const struct classify_opts opts = {0};
    struct catalog cat;
    assert_int_equal(catalog_init(&cat, memory, sizeof(memory)), 0);
    for (size_t i = 0; i < ARRAY_LEN(functions); i++)
        assert_int_equal(catalog_add_function(&cat, slice_of(functions[i]), true), 0);
    catalog_seal(&cat);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct slice sql = slice_of(rows[i].sql);
        struct classification k;
        classify_sql(sql, &cat, &opts, &k);
        if (txlocal_is_harmless(sql, &k, &cat, &opts, false) != rows[i].harmless ||
            txlocal_is_harmless(sql, &k, &cat, &opts, true) != rows[i].with_large_objects)
            fail_msg("%s", rows[i].sql);
    }
    enum { OID_LOREAD = 954, OID_LOWRITE = 955, OID_LO_CREAT = 957, OID_LO_UNLINK = 964 };
    assert_true(txlocal_reads_large_object(OID_LOREAD));
    assert_false(txlocal_reads_large_object(OID_LOWRITE));
    assert_false(txlocal_reads_large_object(OID_LO_CREAT));
    assert_false(txlocal_reads_large_object(OID_LO_UNLINK));
}

static void test_several(void **state)
{
    (void)state;
    struct lexer lx;
    struct slice text;
    lex_init(&lx, slice_of("/* c */ SET LOCAL a.b = ';' ;; SAVEPOINT s -- end"), false);
    assert_int_equal(txlocal_next(&lx, NULL, &text), TXLOCAL_SET);
    assert_true(slice_eq(text, "SET LOCAL a.b = ';'"));
    assert_int_equal(txlocal_next(&lx, NULL, &text), TXLOCAL_SAVEPOINT);
    assert_true(slice_eq(text, "SAVEPOINT s"));
    assert_int_equal(txlocal_next(&lx, NULL, &text), TXLOCAL_END);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_texts),         cmocka_unit_test(test_parameters),
        cmocka_unit_test(test_programs),      cmocka_unit_test(test_timeouts),
        cmocka_unit_test(test_large_objects), cmocka_unit_test(test_several),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
