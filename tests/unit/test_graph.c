/* The catalog graph: each effect of a body reaches the statement, by every way that leads to it. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "proxy/core/sql/classify.h"
#include "graph_rows.h"

enum {
    PRIMARY = EFFECT_PRIMARY,
    SESSION = EFFECTS_OF_CHANGE,
    STATEFUL = PRIMARY | EFFECT_STATEFUL,
    NODAL = PRIMARY | EFFECT_NODAL,
    NAMES = EFFECT_DEFINES_NAMES,
    CODE = NAMES | EFFECT_DEFINES_CODE,
    OPAQUE = EFFECTS_OF_OPAQUE,
    UNNAMED = EFFECT_UNNAMED_SETTING | EFFECT_SYNC_COMMIT
};

static struct catalog cat;

static void make_catalog(struct graph *g)
{
    static uint64_t mem[256 * 1024];
    finish_graph(g);
    assert_true(graph_catalog_size(g) <= sizeof(mem));
    assert_int_equal(graph_write_catalog(g, &cat, mem), 0);
    graph_free(g);
}

static void load(const char *traits, const char *body)
{
    struct graph *g = graph_new();
    add_function(g, "f1", "f", traits, body);
    add_function(g, "f2", "select", "sql", "SELECT s.F(), \"select\"()");
    add_function(g, "f3", "a\"b", "plpgsql", "BEGIN RETURN s.select(); END");
    add_function(g, "f4", "far", "sql", "SELECT \"a\"\"b\"()");
    add_function(g, "f5", "operates", "sql", "SELECT 1<=>-1");
    add_function(g, "f6", "pg_buffercache_pages", "c packaged volatile extension:pg_buffercache",
                 "");
    add_function(g, "f7", "Odd $(", "sql", "SELECT lastval()");
    ADD_ROW(g, "operator", "o1", "<=>", [GRAPH_USES] = "f1");
    ADD_ROW(g, "type", "t20000", "checked", [GRAPH_USES] = "f1");
    ADD_ROW(g, "relation", "r1", "größe", [GRAPH_USES] = "f1");
    ADD_ROW(g, "relation", "r2", "triggered");
    ADD_ROW(g, "relation", "r3", "above");
    ADD_ROW(g, "relation", "r4", "numbers", "", "sequence");
    ADD_ROW(g, "relation", "r5", "pg_class", "", "builtin");
    add_uses(g, "w2", "", "f1");
    add_uses(g, "r3", "view", "r2");
    make_catalog(g);
}

static unsigned effects_of(const char *function)
{
    return catalog_if_called(catalog_lookup(&cat, slice_of(function)));
}

static const struct {
    const char *body;
    unsigned effects;
} bodies[] = {
    {"RETURN 'lastval()'; -- SET a = 1", 0},
    {"load := 1; RETURN CASE WHEN age > 1 THEN open ELSE close END", 0},
    {"RETURN pg_catalog.\"lastval\" /* */ ()", PRIMARY | EFFECT_SEQUENCE},
    {"RETURN CURRENT_DATE", EFFECT_TIME},
    {"RETURN (SELECT last_value FROM numbers)", NODAL},
    {"PERFORM FROM pg_stat_activity", NODAL},
    {"PERFORM FROM pg_class", EFFECT_CATALOGS},
    {"PERFORM FROM pg_prepared_statements", NODAL | EFFECT_PREPARED_NAMES},
    {"OPEN c FOR SELECT 1", STATEFUL},
    {"OPEN c FOR SELECT 1; FETCH c INTO v; CLOSE c", PRIMARY},
    {"RETURN nextval(s)", STATEFUL},
    {"RETURN pg_try_advisory_xact_lock(1)", STATEFUL | NODAL},
    {"EXECUTE 'SELECT 1'; SET LOCAL ROLE r", OPAQUE | STATEFUL},
    {"RETURN current_setting('App.Tenant'::text, true)", EFFECT_ASKS},
    {"RETURN current_setting('in.file')", PRIMARY | EFFECT_ASKS},
    {"RETURN current_setting('port')", PRIMARY},
    {"SET LOCAL \"synchronous_commit\" TO off", SESSION | EFFECT_SYNC_COMMIT},
    {"PERFORM set_config(n, f(1, 2), true)", SESSION | EFFECT_SYNC_COMMIT},
    {"PERFORM set_config('a.' || n, '', false)", SESSION | UNNAMED},
    {"SET a.b = 1; RESET work_mem", SESSION | EFFECT_RESETS},
    {"PERFORM setseed(0)", SESSION | EFFECT_SEED},
    {"IF x THEN LOAD 'm'; END IF", SESSION | EFFECT_LOAD},
    {"DEALLOCATE ALL", SESSION | EFFECT_PREPARED_NAMES},
    {"PERFORM pg_buffercache_pages()", EFFECT_SESSION | NODAL},
    {"FOR r IN EXPLAIN (COSTS OFF) EXECUTE p LOOP END LOOP", OPAQUE | CODE | EFFECT_PREPARED_NAMES},
    {"EXECUTE 'CREATE TEMP TABLE t AS EXECUTE p'", OPAQUE | EFFECT_PREPARED_NAMES},
    {"EXECUTE $e$SELECT \"Odd $(\"()$e$ || '' || $$$$ || E''", OPAQUE | EFFECT_SEQUENCE},
    {"UNLISTEN *", SESSION},
    {"PERFORM pg_advisory_lock(1)", SESSION | NODAL | EFFECT_LOCKS},
    {"DROP TABLE IF EXISTS t; CREATE TEMP TABLE t (); CREATE INDEX ON t (i)", SESSION},
    {"CREATE TABLE t ()", SESSION | NAMES},
    {"CREATE VIEW v AS SELECT 1", SESSION | CODE},
    {"EXECUTE 'UPDATE ' || t::regclass || ' SET a = 1'; RAISE 'create view failed'", OPAQUE},
    {"EXECUTE E'SELECT\\nsetseed(0)'", OPAQUE | STATEFUL | EFFECT_SEED},
    {"EXECUTE format('SET a.%I = 1', n)", OPAQUE | STATEFUL | UNNAMED},
    {"EXECUTE 'SELECT set_config(''a.b'', $1, false), setseed(0)'",
     OPAQUE | STATEFUL | EFFECT_SEED},
    {"EXECUTE $q$ALTER TABLE $q$ || t::regclass", OPAQUE | CODE | EFFECT_EXCLUDES_READERS},
    {"EXECUTE command", OPAQUE | CODE | EFFECT_PINS},
};

static void check_way(const char *sql, const char *body, unsigned effects)
{
    struct classification got, wanted = {0};
    classify_sql(slice_of(sql), &cat, NULL, &got);
    classify_add_effects(&wanted, effects);
    if ((wanted.touches & ~got.touches) || (wanted.facts & ~got.facts) ||
        (wanted.defines & ~got.defines) || (wanted.footprint.facts & ~got.footprint.facts) ||
        (wanted.calls_session_function && !got.calls_session_function) ||
        ((effects & PRIMARY) && got.bits == CLASS_READ))
        fail_msg("[%s] lacks an effect of [%s]", sql, body);
}

static void effects_reach_statements(void **state)
{
    (void)state;
    static const char *const reads[] = {
        "SELECT far()",      "SELECT \"a\"\"b\"()",
        "SELECT 1 <=> 2",    "SELECT operates()",
        "SELECT 1::checked", "TABLE größe",
        "TABLE gr\366\337e", "DO LANGUAGE plpgsql 'BEGIN PERFORM f(); END'"};
    static const char *const writes[] = {"DELETE FROM above", "PREPARE p AS DELETE FROM triggered",
                                         "DO $$BEGIN DELETE FROM above; END$$"};
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
        const unsigned effects = bodies[i].effects;
        struct classification read;
        load(effects & EFFECT_SESSION ? "plpgsql volatile" : "plpgsql", bodies[i].body);
        if (effects_of("far") != effects)
            fail_msg("[%s] has %x, not %x", bodies[i].body, effects_of("far"), effects);
        for (size_t k = 0; k < ARRAY_LEN(reads); k++)
            check_way(reads[k], bodies[i].body, effects);
        for (size_t k = 0; k < ARRAY_LEN(writes); k++)
            check_way(writes[k], bodies[i].body, effects & ~(unsigned)EFFECTS_OF_ROUTING);
        classify_sql(slice_of("SELECT f FROM above"), &cat, NULL, &read);
        assert_true(read.bits == CLASS_READ && !read.touches && !read.facts);
    }
}

static void only_extensions_are_believed(void **state)
{
    (void)state;
    load("immutable", "return 1");
    assert_int_equal(effects_of("f"), OPAQUE | EFFECT_FOLDS);
    load("c", "");
    assert_int_equal(effects_of("f"), OPAQUE);
    load("sql immutable", "SELECT $1 + 1");
    assert_int_equal(effects_of("f"), 0);
    load("sql immutable", "SELECT current_user");
    assert_int_equal(effects_of("f"), EFFECT_FOLDS);
    load("c packaged", "");
    assert_int_equal(effects_of("f"), 0);
    load("plpgsql immutable packaged", "EXECUTE x");
    assert_int_equal(effects_of("f"), 0);
}

static void arguments_of_dynamic_sql_count(void **state)
{
    (void)state;
    load("plpgsql volatile", "EXECUTE $1");
    check_way("SELECT f('SELECT setseed(0)')", "its argument", EFFECT_SEED);
}

/* Each function sets a setting of its own, and calls the next one. */
static void long_chains_and_full_lists(void **state)
{
    (void)state;
    struct graph *g = graph_new();
    for (int i = 1; i < 3000; i++) {
        char name[16], body[64];
        snprintf(name, sizeof(name), "f%d", i);
        snprintf(body, sizeof(body), "SET my.n%d = 1; SELECT f%d()", i, i + 1);
        add_function(g, name, name, "sql volatile", body);
    }
    add_function(g, "f3000", "f3000", "sql", "SELECT lastval()");
    make_catalog(g);
    assert_int_equal(effects_of("f1"), SESSION | EFFECT_SEQUENCE | EFFECT_UNNAMED_SETTING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(effects_reach_statements),
        cmocka_unit_test(only_extensions_are_believed),
        cmocka_unit_test(arguments_of_dynamic_sql_count),
        cmocka_unit_test(long_chains_and_full_lists),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
