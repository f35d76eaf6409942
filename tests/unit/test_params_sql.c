/* The statements that lead from one set of settings to another, with and without set_config(). */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/core/session/params_sql.h"
#include "replication/base/prng.h"

static void set(struct params *p, const char *name, const char *value)
{
    struct err e;
    assert_int_equal(params_set(p, name, value, &e), 0);
}

static const struct params *from_options(struct params *p, const char *options)
{
    struct err e;
    params_init(p);
    assert_int_equal(params_set_options(p, options ? options : "", &e), 0);
    return p;
}

#define CALL(name, n) "pg_catalog.set_config('" name "',$" #n ",false)"
#define UNCONVERTED   "SET \"client_encoding\"='SQL_ASCII';"

static const struct difference {
    /* The sets are written as options. Each value is followed by a bar. */
    const char *have, *want, *sql, *values, *base;
    bool by_set;
    enum lex_syntax syntax;
} differences[] = {
    {"-c a=1 -c x.y=", "-c a=1 -c x.y=", "", .values = ""},
    {"-c a=1", "-c a=2", "SELECT " CALL("a", 1) ";", .values = "2|"},
    {"-c a=1 -c c=3", "-c b=2 -c c=3", "RESET \"a\";SELECT " CALL("b", 1) ";", .values = "2|"},
    {"", "-c a=it's\\\\ -c b=", "SELECT " CALL("a", 1) "," CALL("b", 2) ";", .values = "it's\\||"},
    {"", "-c a'b=1", "SELECT " CALL("a''b", 1) ";", .values = "1|"},
    {"-c a\"b=1 -c x.y=1", "", "RESET \"a\"\"b\";RESET \"x.y\";", .values = ""},
    {"-c a234567890123456789012345678901234567890.b234567890123456789012345=1", "",
     "RESET \"a234567890123456789012345678901234567890\".\"b234567890123456789012345\";",
     .values = ""},
    {"-c x.y=1", "-c x.y=",
     "RESET \"x.y\";SELECT pg_catalog.set_config(n,'',false) FROM (VALUES ('x.y')) e(n) WHERE "
     "CASE WHEN pg_catalog.current_setting(n,true) OPERATOR(pg_catalog.<>) '' THEN n "
     "OPERATOR(pg_catalog.<>) ALL(ARRAY(SELECT name FROM pg_catalog.pg_show_all_settings())) END;",
     .values = ""},
    {"-c role=r", "-c role=s -c session_authorization=u -c z=1",
     "RESET \"role\";RESET \"session_authorization\";SELECT " CALL(
         "z", 1) ";SET \"session_authorization\"='u';SET \"role\"='s';",
     .values = "1|"},
    /* A parameter is converted before its statement runs, so the encoding needs an earlier one. */
    {"", "-c a.b=\xe9 -c client_encoding=LATIN1",
     "SELECT " CALL("client_encoding", 1) ";SELECT " CALL("a.b", 1) ";", .values = "LATIN1|\xe9|"},
    {"", "-c a.b=\xc3\xa9 -c a.c=\xe9 -c client_encoding=LATIN1",
     "SELECT " CALL("client_encoding", 1) ";" UNCONVERTED "SELECT " CALL(
         "a.b", 1) ";SET \"client_encoding\"='LATIN1';SELECT " CALL("a.c", 1) ";",
     .values = "LATIN1|\xc3\xa9|\xe9|", .base = "-c a.b=\xc3\xa9 -c a.c=1"},
    {"", "-c role=\xc3\xa9", UNCONVERTED "SET \"role\"='\xc3\xa9';RESET \"client_encoding\";",
     .values = "", .base = "-c role=\xc3\xa9"},
    {"", "-c application_name=\xe9", "SELECT " CALL("application_name", 1) ";", .values = "\xe9|",
     .base = "-c application_name=\xe9"},

    {"-c a=1", "-c b=it's,\\\\", "RESET \"a\";SET \"b\"=E'it''s,\\\\';", "", .by_set = true},
    {"", "-c x.y= -c hnsw.ef_search=", "RESET \"hnsw.ef_search\";SET \"x.y\"='';", "",
     .by_set = true},
    {"", "-c search_path=$user\\ ,\\ Shop,\"A,\"\"b\"",
     "SET \"search_path\"='$user','shop','A,\"b';", "", .by_set = true},
    {"", "-c search_path=", "SET \"search_path\"='';", "", .by_set = true},
    {"", "-c search_path=a\\ bc", "SET \"search_path\"='a'?'c';", "", .by_set = true},
    {"", "-c local_preload_libraries=/A\\ b,c", "SET \"local_preload_libraries\"='/A b','c';", "",
     .by_set = true},
    {"",
     "-c search_path=\x83"
     "AA,\x95\\\\",
     "SET \"search_path\"='\x83"
     "Aa',$q$\x95\\$q$;",
     "", .by_set = true, .syntax = LEX_PAIRS | LEX_KATAKANA},
};

static void test_differences(void **state)
{
    (void)state;
    static struct params have, want, base;
    for (const struct difference *d = differences; d < differences + ARRAY_LEN(differences); d++) {
        const struct params_change change = {.have = from_options(&have, d->have),
                                             .want = from_options(&want, d->want),
                                             .base = from_options(&base, d->base),
                                             .lacks_set_config = d->by_set,
                                             .syntax = d->syntax,
                                             .modules = "x.yz,hnsw.ef_search"};
        struct bound_values values = {0};
        struct strbuf b;
        char text[512];
        strbuf_init(&b, text, sizeof(text));
        assert_true(params_diff_sql(&change, &b, &values));
        assert_string_equal(text, d->sql);
        strbuf_reset(&b);
        for (unsigned i = 0; i < values.n; i++)
            strbuf_addf(&b, "%s|", values.texts[i]);
        assert_string_equal(text, d->values);
        if (!*d->sql)
            continue;
        strbuf_init(&b, text, strlen(d->sql)); /* one byte too few */
        assert_false(params_diff_sql(&change, &b, &values));
    }
}

#define NO_ROLE "pg_catalog.set_config('role',NULL,false)"

static void test_restores_in_one_statement(void **state)
{
    (void)state;
    /* sql is NULL if one statement cannot do it. */
    static const struct {
        const char *want, *login, *base, *sql;
    } rows[] = {
        {"", .sql = NO_ROLE},
        {"-c role=r -c z=1", .sql = NO_ROLE "," CALL("z", 1) "," CALL("role", 2)},
        {"-c role=r", "-c role=r",
         .sql = "pg_catalog.set_config('role','none',false)," CALL("role", 1)},
        {"-c x.y=", .sql = NO_ROLE
                    ",pg_catalog.set_config('x.y',CASE WHEN 'NO_SHOW_ALL' OPERATOR(pg_catalog.=) "
                    "ANY(pg_catalog.pg_settings_get_flags('x.y')) THEN '' END,false)"},
        {"-c a.b=\xe9 -c client_encoding=LATIN1", "-c client_encoding=LATIN1",
         .sql = NO_ROLE "," CALL("a.b", 1) "," CALL("client_encoding", 2)},
        {"-c a.b=\xe9 -c client_encoding=LATIN1", .sql = NULL},
        {"-c a.b=\xc3\xa9", .base = "-c a.b=\xc3\xa9"},
        {"-c session_authorization=u", .sql = NULL},
    };
    static struct params want, login, base;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct params_change change = {.want = from_options(&want, rows[i].want),
                                             .base = from_options(&base, rows[i].base),
                                             .has_flags = true};
        struct bound_values values = {0};
        struct strbuf b;
        char text[512];
        strbuf_init(&b, text, sizeof(text));
        assert_int_equal(
            params_restore_calls(&change, from_options(&login, rows[i].login), &b, &values),
            rows[i].sql != NULL);
        if (rows[i].sql)
            assert_string_equal(text, rows[i].sql);
    }
}

/* The callers have 42 kB. */
static void test_most_settings_fit(void **state)
{
    (void)state;
    static struct params a, b;
    static char sql[42 * 1024];
    char name[16];
    for (unsigned i = 0; i < PARAMS_MAX; i++) {
        snprintf(name, sizeof(name), "a.%08u", i);
        set(&a, name, "1");
        name[0] = 'b';
        set(&b, name, "''''''''''''");
    }
    for (int by_set = 0; by_set < 2; by_set++) {
        const struct params_change change = {.have = &a, .want = &b, .lacks_set_config = by_set};
        struct bound_values values = {0};
        struct strbuf out;
        strbuf_init(&out, sql, sizeof(sql));
        assert_true(params_diff_sql(&change, &out, &values));
        assert_int_equal(values.n, by_set ? 0 : PARAMS_MAX);
    }
}

/* For any two sets, the SQL names exactly what differs, and has none of the values. */
static void test_names_what_differs(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "d.e", "f", "g"};
    static const char *const choices[] = {"secret1", "secret2", ""};
    struct prng r;
    prng_init(&r, 9);
    for (unsigned round = 0; round < 5000; round++) {
        struct params have, want;
        struct bound_values values = {0};
        struct strbuf b;
        char sql[2048], piece[64];
        unsigned n_bound = 0;
        params_init(&have);
        params_init(&want);
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
            if (prng_below(&r, 3))
                set(&have, names[i], choices[prng_below(&r, 3)]);
            if (prng_below(&r, 3))
                set(&want, names[i], choices[prng_below(&r, 3)]);
        }
        strbuf_init(&b, sql, sizeof(sql));
        assert_true(
            params_diff_sql(&(struct params_change){.have = &have, .want = &want}, &b, &values));
        assert_int_equal(b.n == 0, params_equal(&have, &want));
        assert_null(strstr(sql, "secret"));
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
            const char *old = params_get(&have, names[i]), *now = params_get(&want, names[i]);
            const bool changes = now && (!old || strcmp(old, now) != 0);
            const bool resets = changes && !*now && strchr(names[i], '.');
            snprintf(piece, sizeof(piece), "RESET \"%s\";", names[i]);
            assert_int_equal(strstr(sql, piece) != NULL, (old && !now) || resets);
            snprintf(piece, sizeof(piece), "set_config('%s',$%u,false)", names[i], n_bound + 1);
            assert_int_equal(strstr(sql, piece) != NULL, changes && !resets);
            if (changes && !resets)
                assert_string_equal(values.texts[n_bound++], now);
        }
        assert_int_equal(values.n, n_bound);
    }
}

static void test_refill_without_set_config(void **state)
{
    (void)state;
    static struct params base;
    const struct params_refill refill = {
        .base = from_options(&base, "-c work_mem=7MB -c role=r -c tanist.route=primary"),
        .local = true,
        .lacks_set_config = true};
    struct strbuf b;
    char sql[512];
    strbuf_init(&b, sql, sizeof(sql));
    assert_true(params_refill_sql(&refill, &b));
    assert_non_null(strstr(sql, "''work_mem'') THEN SET LOCAL \"work_mem\"=''7MB'';END IF;"));
    assert_null(strstr(sql, "set_config"));
    assert_null(strstr(sql, "role"));
    assert_null(strstr(sql, "tanist"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_differences),
        cmocka_unit_test(test_restores_in_one_statement),
        cmocka_unit_test(test_most_settings_fit),
        cmocka_unit_test(test_names_what_differs),
        cmocka_unit_test(test_refill_without_set_config),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
