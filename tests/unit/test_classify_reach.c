/* An object of the catalog affects the statements that can reach it, and no others. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <string.h>

#include "proxy/core/sql/classify.h"
#include "replication/base/attrs.h"

enum { BAD_TYPE = 20001, LOUD_TYPE = 20002, PLAIN_TYPE = 20003 };

static struct catalog cat;

static int make_catalog(void **state)
{
    (void)state;
    static const struct {
        const char *kind, *name;
        uint64_t bits;
    } rows[] = {
        {"f", "json_table", CATALOG_BIT_SAFE},
        {"f", "system_rows", CATALOG_BIT_SAFE},
        {"f", "advise", CATALOG_BIT_UNSAFE | CATALOG_CALLED(EFFECT_PINS)},
        {"r", "audited", CATALOG_WRITTEN(EFFECT_SESSION)},
        {"r", "stamped", CATALOG_WRITTEN(EFFECT_ASKS)},
        {"r", "rented", CATALOG_NAMED(EFFECT_ASKS)},
        {"o", "==>", CATALOG_BIT_UNSAFE | CATALOG_CALLED(EFFECT_SESSION)},
        {"k", "#20001", CATALOG_BIT_PRIMARY},
        {"k", "#20002", CATALOG_NAMED(EFFECT_SESSION)},
        {"k", "app.tenant", CATALOG_BIT_PORTABLE},
        {"k", "hnsw.", CATALOG_BIT_MODULE},
        {"d", "", CATALOG_FACT_TRIGGERS},
    };
    static alignas(16) char mem[64 * 1024];
    assert_int_equal(catalog_init(&cat, mem, sizeof(mem)), 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(catalog_add_row(&cat, rows[i].kind, slice_of(rows[i].name), rows[i].bits),
                         0);
    catalog_seal(&cat);
    return 0;
}

static struct classification classify(const char *sql)
{
    struct classification k;
    classify_sql(slice_of(sql), &cat, NULL, &k);
    return k;
}

static void test_statements(void **state)
{
    (void)state;
    static const struct {
        const char *sql;
        bool read;
        unsigned touches;
    } cases[] = {
        /* Triggers. */
        {"select * from audited", true, 0},
        {"insert into audited values (1)", false, TOUCH_ANY},
        {"with x as (delete from s.\"audited\") select 1", false, TOUCH_ANY},
        {"copy audited from stdin", false, TOUCH_ANY},
        {"update U&\"audit\\0065d\" set a = 1", false, TOUCH_ANY | TOUCH_CUSTOM},
        {"insert into plain values (1)", false, 0},
        {"show work_mem", false, 0},
        {"commit", false, 0},
        {"drop owned by r", false, TOUCH_ANY},
        {"execute p", false, TOUCH_ANY | TOUCH_EXECUTE},
        /* Operators. */
        {"select a ==> b", false, TOUCH_ANY},
        {"delete from plain where a ==> b", false, TOUCH_ANY},
        {"select a <= b", true, 0},
        /* Custom settings. */
        {"select * from rented", true, TOUCH_CUSTOM},
        {"select * from stamped", true, 0},
        {"insert into stamped default values", false, TOUCH_CUSTOM},
        {"select current_setting('App.Tenant', true)", true, TOUCH_CUSTOM},
        {"select current_setting('app.tenant' || 's')", false, TOUCH_CUSTOM},
        {"select current_setting('app.other')", false, TOUCH_CUSTOM},
        {"select current_setting('port')", false, 0},
        /* Modules and their state. */
        {"select current_setting('hnsw.ef_search')", false, TOUCH_CUSTOM | TOUCH_MODULE},
        {"show \"pg_trgm.similarity_threshold\"", false, TOUCH_CUSTOM | TOUCH_MODULE},
        {"select hypopg_create_index('x')", false, TOUCH_FUNCTION},
        {"insert into plain select advise()", false, TOUCH_FUNCTION},
        {"do $$ begin perform advise(); end $$", false, TOUCH_ANY | TOUCH_FUNCTION},
        /* Grammar that looks like a call. */
        {"select * from json_table(j, '$[*]' as root passing 1 as x columns (n for ordinality, "
         "a varchar(9) path '$.a', nested path '$.b[*]' columns (b int path '$'))) t",
         true, 0},
        {"select * from plain tablesample system_rows (10)", true, 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct classification k = classify(cases[i].sql);
        if ((k.bits == CLASS_READ) != cases[i].read || k.touches != cases[i].touches)
            fail_msg("[%s] bits %x, touches %x", cases[i].sql, k.bits, k.touches);
    }
}

static void test_pins_without_a_catalog(void **state)
{
    (void)state;
    struct classification k;
    classify_sql(slice_of("select * from public.hypopg_create_index($1)"), NULL, NULL, &k);
    assert_true(k.touches & TOUCH_FUNCTION);
}

static void test_modules(void **state)
{
    (void)state;
    assert_true(slice_eq(classify("show a.b").modules, "a.b"));
    assert_true(
        slice_eq(classify("select 1; show a.b; show c.d; select 2").modules, "a.b; show c.d"));
    assert_int_equal(classify("show").modules.n, 0);
}

/* A temporary view is a name that the catalog must learn; a temporary copy of the rows is not. */
static void test_temporary(void **state)
{
    (void)state;
    assert_true(classify("create temp view v as table audited").defines & DEFINES_CODE);
    assert_int_equal(classify("create local temp table t as table audited").defines, 0);
    assert_int_equal(classify("create temp view v as table plain").defines, 0);
}

static void test_parameters(void **state)
{
    (void)state;
    struct classification k = classify("select $1, $2, $3");
    classify_parameter(&cat, PLAIN_TYPE, &k);
    classify_parameter(NULL, BAD_TYPE, &k);
    assert_true(k.bits == CLASS_READ && k.touches == 0);
    classify_parameter(&cat, LOUD_TYPE, &k);
    assert_true(k.bits == CLASS_READ && k.touches == TOUCH_ANY);
    classify_parameter(&cat, BAD_TYPE, &k);
    assert_true(k.bits == CLASS_UNKNOWN && k.reason == REASON_HIDDEN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_statements), cmocka_unit_test(test_pins_without_a_catalog),
        cmocka_unit_test(test_modules),    cmocka_unit_test(test_temporary),
        cmocka_unit_test(test_parameters),
    };
    return cmocka_run_group_tests_name("classify_reach", tests, make_catalog, NULL);
}
