/* Which statements a function pins, for whose sake, and what the operator's list changes. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/poolpolicy.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/pin_cause.h"
#include "graph_rows.h"

static struct catalog cat;
static char listed[1024];

static void on_listed(void *arg, const char *schema, const char *name, const char *reason)
{
    assert_true(*schema && *reason);
    strbuf_addf(arg, "%s ", name);
}

static void add_functions(struct graph *g)
{
    const char *const plpgsql = "plpgsql volatile language:plpgsql";
    add_function(g, "f1", "who", "language:plperl", "return $_SHARED{who}");
    add_function(g, "f2", "pure", "immutable language:plperl", "return 1");
    add_function(g, "f3", "outer_call", plpgsql, "BEGIN RETURN who(); END");
    add_function(g, "f4", "next_id", "c packaged volatile language:c extension:ids", "");
    add_function(g, "f5", "st_clusterkmeans", "c packaged volatile extension:postgis", "");
    add_function(g, "f6", "stamp", "c packaged volatile handler extension:ids", "");
    add_function(g, "f7", "new_key", plpgsql, "BEGIN RETURN next_id(); END");
    add_function(g, "f8", "runs", plpgsql, "BEGIN EXECUTE $1; END");
    add_function(g, "f9", "counts", plpgsql, "BEGIN EXECUTE 'SELECT count(*) FROM jobs'; END");
    add_function(g, "f10", "audit", plpgsql, "BEGIN NEW.pid = pg_backend_pid(); END");
    add_function(g, "f11", "others", "sql", "SELECT 1 FROM a WHERE pid <> pg_backend_pid()");
    add_function(g, "f12", "pg_backend_pid", "builtin", "");
    add_function(g, "f13", "dblink_connect", "c packaged volatile extension:dblink", "");
    add_function(g, "f14", "lookup", "c packaged extension:ids", "");
    add_function(g, "f15", "run_job", "c packaged volatile extension:timescaledb", "");
}

/* stateless may be NULL. */
static void load(const char *stateless)
{
    static uint64_t mem[64 * 1024];
    struct graph *g = graph_new();
    struct strbuf names;
    if (stateless)
        ADD_ROW(g, "stateless", [GRAPH_NAME] = stateless);
    add_functions(g);
    ADD_ROW(g, "relation", "r1", "letters");
    ADD_ROW(g, "relation", "r2", "orders");
    ADD_ROW(g, "relation", "r3", "audited");
    ADD_ROW(g, "relation", "r4", "jobs");
    ADD_ROW(g, "relation", "r5", "fresh_ids");
    add_uses(g, "p1", "", "f1");
    add_uses(g, "w2", "", "f4 f6 f7");
    add_uses(g, "i2", "", "f4");
    add_uses(g, "w3", "", "f10");
    add_uses(g, "w4", "", "f12");
    add_uses(g, "r5", "view", "f4");
    finish_graph(g);
    assert_true(graph_catalog_size(g) <= sizeof(mem));
    assert_int_equal(graph_write_catalog(g, &cat, mem), 0);
    strbuf_init(&names, listed, sizeof(listed));
    graph_list_pins(g, on_listed, &names);
    graph_free(g);
}

/* cause is NULL if the text must not pin. */
static void check(const char *sql, const char *cause)
{
    struct classification k;
    char found[LEX_NAME_MAX + 1];
    classify_sql(slice_of(sql), &cat, NULL, &k);
    if (!(k.touches & TOUCH_FUNCTION) != !cause)
        fail_msg("[%s] has touches %x", sql, k.touches);
    pin_cause_find(slice_of(sql), false, &cat, found);
    if (cause && (k.bits == CLASS_READ || !slice_eq(slice_of(found), cause)))
        fail_msg("[%s] has bits %x, and pins for '%s'", sql, k.bits, found);
}

static void causes_are_named_and_can_be_listed(void **state)
{
    (void)state;
    static const struct {
        const char *sql, *cause, *also;
    } rows[] = {
        {"SELECT who()", "who", "plperl"},
        {"SELECT outer_call()", "who", "outer_call"},
        {"SELECT * FROM letters", "who", "plperl"},
        {"DO $$ BEGIN PERFORM who(); END $$", "who", "plperl"},
        {"DO LANGUAGE plperl $$ 1 $$", "plperl", NULL},
        {"BEGIN; DO $$ 1 $$ LANGUAGE 'plv8'", "plv8", NULL},
        {"CREATE OR REPLACE FUNCTION f() RETURNS int AS '1' LANGUAGE plperl", "plperl", NULL},
        {"SELECT next_id()", "next_id", "ids"},
        {"INSERT INTO orders VALUES (new_key())", "next_id", "c"},
        {"TABLE fresh_ids", "next_id", NULL},
        {"SELECT runs($1)", "runs", "plpgsql"},
        {"DO $$ BEGIN EXECUTE r.command; END $$", "plpgsql", NULL},
        {"DO $$ BEGIN EXECUTE '' || r.command; END $$", "plpgsql", NULL},
        {"DO $$ BEGIN EXECUTE 'SELECT 1'; EXECUTE r.command; END $$", "plpgsql", NULL},
        {"DO 'BEGIN EXECUTE ''SELECT '' || r.rest; END'", "plpgsql", NULL},
        {"DO $$ BEGIN DO 'BEGIN EXECUTE x; END'; END $$", "plpgsql", NULL},
        {"CALL run_job(1)", "run_job", "timescaledb"},
        {"DELETE FROM audited", "audit", "pg_backend_pid"},
        {"INSERT INTO jobs DEFAULT VALUES", "pg_backend_pid", NULL},
        {"SELECT pg_backend_pid()", "pg_backend_pid", NULL},
        {"DO $$ BEGIN PERFORM pg_backend_pid(); END $$", "pg_backend_pid", NULL},
        {"SELECT counts('t WHERE a = pg_backend_pid()')", "pg_backend_pid", NULL},
        {"SELECT dblink_connect('')", "dblink_connect", NULL},
        {"SELECT pg_backup_start('')", "pg_backup_start", NULL},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        load("unrelated");
        check(rows[i].sql, rows[i].cause);
        load(rows[i].cause);
        check(rows[i].sql, NULL);
        load(rows[i].also ? rows[i].also : rows[i].cause);
        check(rows[i].sql, NULL);
    }
    load("plpgsql");
    check("SELECT outer_call()", "who");
    check("DELETE FROM audited", "audit");
}

static void other_code_does_not_pin(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "SELECT pure(), lookup(), st_clusterkmeans(), counts('t'), others()",
        "SELECT who, next_id FROM jobs, audited",
        "INSERT INTO orders DEFAULT VALUES",
        "DROP FUNCTION who()",
        "DO $$ BEGIN GRANT EXECUTE ON FUNCTION f TO r; END $$",
        "DO $$ BEGIN CREATE TRIGGER t AFTER DELETE ON a EXECUTE FUNCTION f(); END $$",
        "DO $$ BEGIN EXECUTE 'CHECKPOINT'; END $$ LANGUAGE plpgsql",
        "CREATE FUNCTION f(language text) RETURNS int LANGUAGE plperl IMMUTABLE AS '1'",
        "CREATE FUNCTION f(language int) RETURNS bool RETURN language IS NULL",
        "CREATE VIEW v AS SELECT function, language FROM t",
    };
    load(NULL);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        check(texts[i], NULL);
    assert_string_equal(listed, "run_job dblink_connect pg_backend_pid audit runs next_id who ");
    load("pg_backend_pid");
    assert_string_equal(listed, "run_job dblink_connect runs next_id who ");
}

/* The one relation has the function f1 at this node, unless that is NULL. */
static void load_one_relation(const char *node, const char *stateless)
{
    static uint64_t mem[64 * 1024];
    const char *const plpgsql = "plpgsql volatile language:plpgsql arguments:$1,regclass";
    struct graph *g = graph_new();
    ADD_ROW(g, "stateless", [GRAPH_NAME] = stateless);
    add_function(g, "f1", "who", "language:plperl", "return $_SHARED{who}");
    add_function(g, "f2", "reads", plpgsql, "BEGIN EXECUTE 'TABLE ' || $1; END");
    add_function(g, "f3", "writes", plpgsql, "BEGIN EXECUTE 'DELETE FROM ' || $1; END");
    add_function(g, "f4", "query_to_xml", "builtin volatile", "");
    add_function(g, "f5", "exports", plpgsql, "BEGIN RETURN query_to_xml(q); END");
    add_function(g, "f6", "crosstab", "c packaged extension:tablefunc", "");
    ADD_ROW(g, "relation", "r1", "letters");
    if (node)
        add_uses(g, node, "", "f1");
    finish_graph(g);
    assert_int_equal(graph_write_catalog(g, &cat, mem), 0);
    graph_free(g);
}

static void a_computed_name_may_be_any_relation(void **state)
{
    (void)state;
    static const struct {
        const char *sql, *vouched;
        bool writes;
    } rows[] = {
        {"SELECT reads($1)", "reads", false},
        {"SELECT writes($1)", "plpgsql", true},
        {"SELECT query_to_xml($1)", "query_to_xml", false},
        {"SELECT exports()", "query_to_xml", false},
        {"SELECT * FROM crosstab($1)", "crosstab", false},
    };
    static const char block[] = "DO $$ BEGIN EXECUTE format('DELETE FROM %I', t); END $$";
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        load_one_relation(NULL, "unrelated");
        check(rows[i].sql, NULL);
        check(block, NULL);
        load_one_relation("w1", "unrelated");
        check(rows[i].sql, rows[i].writes ? "who" : NULL);
        check(block, "plpgsql");
        load_one_relation("p1", "unrelated");
        check(rows[i].sql, "who");
        load_one_relation("p1", rows[i].vouched);
        check(rows[i].sql, NULL);
    }
    load_one_relation("p1", "plpgsql");
    check(block, NULL);
}

static void only_a_comparison_with_pid_is_free(void **state)
{
    (void)state;
    static const char *const compared[] = {
        "SELECT 1 FROM pg_locks WHERE pid = pg_backend_pid()",
        "SELECT 1 FROM a WHERE b AND\n a.\"pid\"<>pg_catalog.PG_BACKEND_PID ( )",
        "SELECT 1 FROM a WHERE (PID != pg_backend_pid())",
        "SELECT 1 FROM a JOIN b ON pg_backend_pid() = a.pid",
    };
    static const char *const kept[] = {
        "UPDATE t SET pid = pg_backend_pid()",
        "UPDATE t SET a = 1, pid = pg_backend_pid()",
        "SELECT 1 FROM t WHERE worker_pid = pg_backend_pid()",
        "SELECT 1 FROM t WHERE pg_backend_pid() = pid_of",
        "SELECT f(pid => pg_backend_pid())",
        "SELECT pg_backend_pid() pid",
        "SELECT pg_backend_pid() FROM t WHERE pid = pg_backend_pid()",
        "SELECT pg_backend_pid(",
    };
    load(NULL);
    for (size_t i = 0; i < ARRAY_LEN(compared); i++)
        check(compared[i], NULL);
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        check(kept[i], "pg_backend_pid");
}

static void pins_leave_room(void **state)
{
    (void)state;
    static const struct {
        struct poolpolicy_pins below;
        int of_others, most;
    } rows[] = {
        {{.max = 90, .size = 20, .is_of_node = true}, 0, 70},
        {{.max = 40, .size = 20, .is_of_node = true}, 0, 30},
        {{.max = 90, .size = 20, .is_of_node = true, .others_need = 25}, 5, 45},
        {{.max = 90, .size = 20, .is_of_node = true, .others_need = 200}, 0, 15},
        {{.max = 90, .size = 20, .is_of_node = true, .others_need = 200}, 65, 5},
        {{.max = 200, .size = 20}, 0, 150},
        {{.max = 2, .size = 20}, 0, 1},
        {{.max = 1, .size = 1}, 0, 1},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct poolpolicy_pins p = rows[i].below;
        for (p.own = 1; p.own <= 300; p.own++) {
            p.all = p.own + rows[i].of_others;
            if (poolpolicy_pins_fit(p) != (p.own <= rows[i].most))
                fail_msg("row %zu, pin %d", i, p.own);
        }
    }
    assert_true(poolpolicy_pins_fit((struct poolpolicy_pins){.size = 1, .own = 999, .all = 999}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(causes_are_named_and_can_be_listed),
        cmocka_unit_test(other_code_does_not_pin),
        cmocka_unit_test(a_computed_name_may_be_any_relation),
        cmocka_unit_test(only_a_comparison_with_pid_is_free),
        cmocka_unit_test(pins_leave_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
