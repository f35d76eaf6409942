/* What a text may change in its session, and what others may do afterwards. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "proxy/core/sql/classify.h"
#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "classify_catalog.h"

/* RESET ALL leaves the role alone. */
static void test_resets_role(void **state)
{
    (void)state;
    static const struct {
        const char *sql;
        bool resets, role;
    } cases[] = {
        {"reset all", true, false},
        {"reset work_mem", true, false},
        {"set work_mem to default", true, false},
        {"set role none", false, false},
        {"set role x", false, false},
        {"reset role", true, true},
        {"set role to default", true, true},
        {"set local role to default", true, true},
        {"set session role to default", true, true},
        {"reset session authorization", true, true},
        {"set session authorization default", true, true},
        {"discard all", true, true},
        {"select set_config('role', null, false)", true, true},
        {"reset all; reset role", true, true},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct classification c = classify(cases[i].sql);
        if (!!(c.facts & FACT_RESETS) != cases[i].resets ||
            !!(c.facts & FACT_RESETS_ROLE) != cases[i].role)
            fail_msg("[%s] %d %d", cases[i].sql, !!(c.facts & FACT_RESETS),
                     !!(c.facts & FACT_RESETS_ROLE));
    }
}

/* The names of the settings that may change, and whether there are others. */
static void test_settings(void **state)
{
    (void)state;
    static const struct {
        const char *sql, *names;
        unsigned touches;
        bool all;
    } cases[] = {
        {"set work_mem = '1MB'", "work_mem,", TOUCH_SETTINGS, false},
        {"SET SESSION work_mem TO 1", "work_mem,", TOUCH_SETTINGS, false},
        {"set my.var = 1", "my.var,", TOUCH_SETTINGS, false},
        {"set my . var = 1", "", TOUCH_SETTINGS, true},
        {"set \"work_mem\" = 1", "", TOUCH_SETTINGS, true},
        {"set local work_mem = 1", "", 0, false},
        {"set local my.var = 1", "my.var,", TOUCH_LOCAL, false},
        {"set time zone 'UTC'", "timezone,", TOUCH_SETTINGS, false},
        {"set time zone default", "timezone,", TOUCH_SETTINGS, true},
        {"set names 'UTF8'", "client_encoding,", TOUCH_SETTINGS, false},
        {"set schema 'x'", "search_path,", TOUCH_SETTINGS, false},
        {"set role x", "role,", TOUCH_SETTINGS, false},
        {"set role = x", "role,", TOUCH_SETTINGS, false},
        {"set session authorization x", "", TOUCH_SETTINGS, true},
        {"set session characteristics as transaction read only", "", TOUCH_SETTINGS, true},
        {"set transaction read only", "", 0, false},
        {"set constraints all deferred", "", 0, false},
        {"set work_mem to default", "work_mem,", TOUCH_SETTINGS, true},
        {"reset work_mem", "", TOUCH_SETTINGS, true},
        {"set a = 1; set b = 2; select 1", "a,b,", TOUCH_SETTINGS, false},
        {"set a = 1; set b = 2; set c = 3; set d = 4; set e = 5", "a,b,c,d,", TOUCH_SETTINGS, true},
        {"select set_config('a', 'x', false), set_config('b.c', 'x', true)", "a,b.c,",
         TOUCH_SETTINGS | TOUCH_LOCAL, false},
        {"select set_config('a', 'x', true)", "", 0, false},
        {"select set_config($1, 'x', true)", "", TOUCH_LOCAL, true},
        {"select set_config($1, $2, $3)", "", TOUCH_SETTINGS, true},
        {"select set_config('a' || 'b', 'x', false)", "", TOUCH_SETTINGS, true},
        {"select current_setting('a.b', true)", "a.b,", TOUCH_CUSTOM, false},
        {"do $$ begin perform set_config('a.b', 'x', false); end $$", "a.b,", TOUCH_ANY, true},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        for (int with_catalog = 0; with_catalog < 2; with_catalog++) {
            struct classification c;
            char names[200] = "";
            classify_sql(slice_of(cases[i].sql), with_catalog ? classify_test_catalog() : NULL,
                         NULL, &c);
            if (!with_catalog) /* any prefix may be a module's */
                c.touches &= ~(unsigned)TOUCH_MODULE;
            for (unsigned k = 0; k < c.n_settings; k++) {
                snprintf(names + strlen(names), sizeof(names) - strlen(names), "%.*s,",
                         (int)c.settings[k].n, c.settings[k].p);
            }
            if (strcmp(names, cases[i].names) != 0 || c.touches != cases[i].touches ||
                !!(c.facts & FACT_ALL_SETTINGS) != cases[i].all)
                print_error("[%s] %x %d\n", cases[i].sql, c.touches,
                            !!(c.facts & FACT_ALL_SETTINGS));
            assert_string_equal(names, cases[i].names);
            assert_int_equal(c.touches, cases[i].touches);
            assert_int_equal(!!(c.facts & FACT_ALL_SETTINGS), cases[i].all);
        }
    }
}

static void test_sync_commit(void **state)
{
    (void)state;
    static const char *const mentions[] = {
        "set synchronous_commit = off",
        "SET LOCAL Synchronous_Commit TO off",
        "set \"SYNCHRONOUS_COMMIT\" = off",
        "set u&\"synchronous\\005fcommit\" = off",
        "reset synchronous_commit",
        "alter role x set synchronous_commit = off",
        "do $$ begin set local synchronous_commit = off; end $$",
        "select set_config('synchronous_commit', 'off', true)",
        "select set_config('Synchronous_Commit', 'off', false)",
        "select set_config($1, 'off', true)",
        "select set_config(e'synchronous\\x5fcommit', 'off', true)",
        "select set_config('synchronous_' || 'commit', 'off', true)",
        "select u&\"set_config\"('a', 'b', true)",
        "insert into t select set_config('synchronous_commit', 'off', true)",
    };
    for (size_t i = 0; i < ARRAY_LEN(mentions); i++) {
        if (!(classify(mentions[i]).facts & FACT_SYNC_COMMIT))
            fail_msg("[%s]", mentions[i]);
    }
    static const char *const others[] = {"set a = 1", "select 1", "show synchronous_commi",
                                         "select set_config('a', 'b', true)", "reset all"};
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_false(classify(others[i]).facts & FACT_SYNC_COMMIT);
}

static void test_commit_level(void **state)
{
    (void)state;
    static const struct {
        const char *sql;
        enum classify_commit want;
    } cases[] = {
        {"set synchronous_commit = off", COMMIT_LOWERED},
        {"SET LOCAL Synchronous_Commit TO 'Remote_Write'", COMMIT_LOWERED},
        {"set session synchronous_commit to local", COMMIT_LOWERED},
        {"set \"synchronous_commit\" = 0", COMMIT_LOWERED},
        {"set synchronous_commit = on", COMMIT_RAISED},
        {"set local synchronous_commit = remote_apply", COMMIT_RAISED},
        {"set synchronous_commit to default", COMMIT_RAISED},
        {"set synchronous_commit = e'off'", COMMIT_MAYBE},
        {"set synchronous_commit from current", COMMIT_MAYBE},
        {"set synchronous_commit = on; set local synchronous_commit = off", COMMIT_LOWERED},
        {"begin; set local synchronous_commit = off; insert into t values (1); commit",
         COMMIT_LOWERED},
        {"set my.x = 'synchronous_commit'", COMMIT_KEPT},
        {"reset synchronous_commit", COMMIT_KEPT},
        {"show synchronous_commit", COMMIT_KEPT},
        {"select current_setting('synchronous_commit')", COMMIT_KEPT},
        {"select set_config('synchronous_commit', 'off', true)", COMMIT_LOWERED},
        {"select set_config('synchronous_commit', 'on', false)", COMMIT_RAISED},
        {"select set_config('synchronous_commit', $1, false)", COMMIT_MAYBE},
        {"select set_config($1, $2, true)", COMMIT_KEPT},
        {"insert into t select set_config('synchronous_commit', 'local', true)", COMMIT_LOWERED},
        {"insert into t values ('synchronous_commit')", COMMIT_KEPT},
        {"update t set synchronous_commit = off", COMMIT_KEPT},
        {"do $$ begin set local synchronous_commit = off; end $$", COMMIT_MAYBE},
        {"alter role x set synchronous_commit = off", COMMIT_LATER},
        {"alter database x set synchronous_commit to local", COMMIT_LATER},
        {"alter system set synchronous_commit = remote_write", COMMIT_LATER},
        {"alter role x set synchronous_commit = on", COMMIT_KEPT},
        {"alter role x reset synchronous_commit", COMMIT_KEPT},
        {"create function f() returns int language sql set synchronous_commit = off as 'select 1'",
         COMMIT_LATER},
        {"select 1", COMMIT_KEPT},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const enum classify_commit got = classify(cases[i].sql).commit;
        if (got != cases[i].want)
            fail_msg("[%s] %d, not %d", cases[i].sql, (int)got, (int)cases[i].want);
    }
}

/* Functions, views and facts of the database that may change the session; volatile operators. */
static void test_what_the_catalog_tells(void **state)
{
    (void)state;
    static const struct {
        const char *sql;
        bool read, touches;
    } cases[] = {
        {"select loud_fn(1)", false, true},
        {"select loud_safe(1)", true, true},
        {"select loud_safe from t", true, false},
        {"select * from v_loud", true, true},
        {"select a from s.v_loud", true, true},
        {"update t set a = loud_safe(a)", false, true},
        {"update t set a = new_fn(a)", false, true},
        {"update t set a = lower(a)", false, false},
        {"insert into t (a, b) values (lower('x'), 1) on conflict (a) do update set (a) = row (1)",
         false, false},
        {"insert into s.t (a) select new_fn(1)", false, true},
        {"insert into v_loud values (1)", false, true},
        {"delete from t where a = loud_fn(1)", false, true},
        {"call x()", false, true},
        {"call lower('x')", false, false},
        {"call loud_fn(1)", false, true},
        {"do $$begin end$$", false, false},
        {"do $x$begin perform lower('x'); end$x$;", false, false},
        {"do $$declare n numeric(3, 1); begin insert into s.t (a) values (1); update t set a = 2; "
         "end$$",
         false, false},
        {"do $$begin select a into strict x from t; if x in (1, 2) then commit; end if; end$$",
         false, false},
        {"do $$begin for r in select 1 loop raise notice 'set a'; end loop; end$$", false, false},
        {"do $$begin perform loud_fn(1); end$$", false, true},
        {"do $$begin perform new_fn(1); end$$", false, true},
        {"do $$begin insert into v_loud values (1); end$$", false, true},
        {"do $$begin set work_mem = 1; end$$", false, true},
        {"do $$begin if x then set work_mem = 1; end if; end$$", false, true},
        {"do $$begin <<a>> set work_mem = 1; end$$", false, true},
        {"do $$begin execute 'set work_mem = 1'; end$$", false, true},
        {"do $$begin perform set_config('a', 'b', false); end$$", false, true},
        {"do $$begin perform \"set_config\"('a', 'b', false); end$$", false, true},
        {"do $$begin perform U&\"set_config\"('a', 'b', false); end$$", false, true},
        {"do $$begin perform pg_advisory_lock(1); end$$", false, true},
        {"do $$begin create temp table x (a int); end$$", false, true},
        {"do $$begin perform 'x end$$", false, true},
        {"do 'begin end'", false, false},
        {"do language plperl $$ $$", false, true},
        {"do $$ $$ language plperl", false, true},
        {"create table new_table (a int)", false, false},
        {"copy (select loud_safe(1)) to stdout", true, true},
        {"explain analyze select loud_safe(1)", true, true},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct classification c = classify(cases[i].sql);
        if ((c.bits == CLASS_READ) != cases[i].read ||
            ((c.touches & TOUCH_ANY) == TOUCH_ANY) != cases[i].touches)
            fail_msg("[%s] bits %x touches %x", cases[i].sql, c.bits, c.touches);
    }
    static alignas(16) char mem[64 * 1024];
    struct catalog own;
    struct classification c;
    assert_int_equal(catalog_init(&own, mem, sizeof(mem)), 0);
    assert_int_equal(catalog_add_row(&own, "o", slice_of("<%"), CATALOG_BIT_UNSAFE), 0);
    assert_int_equal(catalog_add_row(&own, "d", slice_of(""), CATALOG_FACT_TRIGGERS), 0);
    catalog_seal(&own);
    classify_sql(slice_of("select a <% b from t"), &own, NULL, &c);
    assert_int_equal(c.reason, REASON_OPERATOR);
    classify_sql(slice_of("select a operator(public.<%) b"), &own, NULL, &c);
    assert_int_equal(c.reason, REASON_OPERATOR);
    classify_sql(slice_of("select a < b from t"), &own, NULL, &c);
    assert_int_equal(c.bits, CLASS_READ);
    assert_int_equal(c.touches, 0);
    classify_sql(slice_of("drop table t"), &own, NULL, &c);
    assert_int_equal(c.touches & TOUCH_ANY, TOUCH_ANY);
    own.hidden_effects = EFFECT_SESSION;
    classify_sql(slice_of("select 1"), &own, NULL, &c);
    assert_int_equal(c.touches & TOUCH_ANY, TOUCH_ANY);
    own.facts = CATALOG_FACT_LIKE;
    classify_sql(slice_of("select a not ilike 'x'"), &own, NULL, &c);
    assert_int_equal(c.reason, REASON_OPERATOR);
    classify_sql(slice_of("select a similar to 'x'"), &own, NULL, &c);
    assert_int_equal(c.reason, REASON_OPERATOR);
    own.facts = CATALOG_FACT_UNSAFE;
    classify_sql(slice_of("select 1"), &own, NULL, &c);
    assert_int_equal(c.reason, REASON_HIDDEN);
}

/* What the catalog does not know when the statement is done. */
static void test_defines(void **state)
{
    (void)state;
    enum { NAMES = DEFINES_NAMES, CODE = DEFINES_NAMES | DEFINES_CODE };
    static const struct {
        const char *sql;
        unsigned defines;
    } cases[] = {
        {"select 1", 0},
        {"create temp table t (a int)", 0},
        {"create table t (a int primary key)", NAMES},
        {"create table t (a int default loud_safe(1))", CODE},
        {"create unique index on t (a)", NAMES},
        {"create view v as select 1", CODE},
        {"create or replace function f() returns int language sql as 'select 1'", CODE},
        {"create trigger x before insert on t for each row execute function f()", CODE},
        {"alter table t rename to u", CODE},
        {"alter role r set work_mem = '1MB'", NAMES | DEFINES_DEFAULTS},
        {"drop view v", NAMES},
        {"drop database d", DEFINES_DATABASE},
        {"create database d", DEFINES_DATABASE},
        {"alter database d set work_mem = '1MB'", NAMES | DEFINES_DATABASE | DEFINES_DEFAULTS},
        {"do $$begin perform set_config('a.b', 'c', false); end$$", NAMES},
        {"do $$begin execute 'create view ' || 'v'; end$$", CODE | DEFINES_NUMBERS},
        {"do 'begin end'", 0},
        {"do $$begin perform 1; end$$", 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct classification c = classify(cases[i].sql);
        if (c.defines != cases[i].defines)
            fail_msg("[%s] defines %u", cases[i].sql, c.defines);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_resets_role),
        cmocka_unit_test(test_what_the_catalog_tells),
        cmocka_unit_test(test_sync_commit),
        cmocka_unit_test(test_commit_level),
        cmocka_unit_test(test_defines),
    };
    return cmocka_run_group_tests_name("classify_session", tests, NULL, NULL);
}
