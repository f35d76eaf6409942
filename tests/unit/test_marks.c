/* The marks of backends: which code makes them, and which sessions a marked backend may serve. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "proxy/core/session/backend_caches.h"
#include "proxy/core/session/backend_marks.h"
#include "proxy/core/sql/set_order.h"
#include "graph_rows.h"

enum { ME = 7, OTHER = 8 };

/* Each letter is a name. */
static struct key_set names_of(const char *letters)
{
    struct key_set set = {0};
    for (const char *p = letters; *p; p++)
        (void)key_set_add(&set, marks_name_key((struct slice){p, 1}));
    return set;
}

static void names_must_be_the_sessions_own(void **state)
{
    static const struct {
        const char *backend, *session;
        bool foreign, grows;
    } rows[] = {
        {"", "", false, false},     {"", "a", false, true},   {"a", "", true, false},
        {"a", "A", false, false},   {"a", "ab", false, true}, {"ab", "a", true, false},
        {"ab", "ba", false, false}, {"a", "b", true, true},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct key_set left = names_of(rows[i].backend), own = names_of(rows[i].session);
        const struct session_marks s = {.serial = ME, .names = own.n ? &own : NULL};
        struct backend_marks b = {0};
        for (unsigned k = 0; k < left.n; k++)
            marks_add_name(&b, OTHER, left.keys[k]);
        if (marks_are_foreign(&b, &s) != rows[i].foreign ||
            marks_would_grow(&b, &s) != rows[i].grows)
            fail_msg("row %zu", i);
    }
}

static void too_many_names_suit_only_their_session(void **state)
{
    struct backend_marks b = {0};
    struct key_set own = {0};
    (void)state;
    for (uint32_t key = 0; key <= KEY_SET_MAX; key++) {
        marks_add_name(&b, ME, key);
        (void)key_set_add(&own, key);
    }
    assert_false(marks_are_foreign(&b, &(struct session_marks){.serial = ME, .names = &own}));
    assert_true(marks_are_foreign(&b, &(struct session_marks){.serial = OTHER, .names = &own}));
    marks_add_name(&b, OTHER, KEY_SET_MAX + 1);
    assert_true(marks_are_foreign(&b, &(struct session_marks){.serial = ME, .names = &own}));
}

static void computed_names_and_temporary_types_tie_a_backend(void **state)
{
    struct key_set own = {0}, others = {0};
    const struct session_marks me = {ME, &own, 1, .may_compile = true},
                               other = {OTHER, &others, 1, .may_compile = true};
    struct backend_marks named = {0}, mine = {.types.unambiguous = true}, theirs = mine;
    (void)state;
    (void)key_set_add(&own, marks_computed_key(ME));
    (void)key_set_add(&own, MARK_TEMP_TYPES);
    (void)key_set_add(&others, marks_computed_key(OTHER));
    assert_false(marks_would_grow(&named, &me));
    marks_add_name(&named, ME, marks_computed_key(ME));
    assert_true(!marks_are_foreign(&named, &me) && marks_are_foreign(&named, &other));
    marks_add_path(&mine, &me);
    marks_add_path(&theirs, &other);
    assert_true(!marks_are_foreign(&mine, &me) && marks_are_foreign(&mine, &other));
    assert_true(marks_are_foreign(&theirs, &me));
    struct session_marks third = {.serial = OTHER + ME, .path = 1};
    assert_false(marks_have_other_types(&theirs, &third));
    third.may_hide_types = true;
    assert_true(marks_have_other_types(&theirs, &third));
}

static void a_path_matters_only_for_ambiguous_types(void **state)
{
    const struct session_marks first = {.serial = OTHER, .path = 1, .compiles = true};
    struct session_marks s = {.serial = ME, .path = 1, .may_compile = true, .compiles = true};
    struct backend_marks b = {0};
    (void)state;
    assert_true(!marks_are_foreign(&b, &s) && marks_would_grow(&b, &s));
    marks_add_path(&b, &first);
    assert_true(!marks_are_foreign(&b, &s) && !marks_would_grow(&b, &s));
    s.path = 2;
    assert_true(marks_are_foreign(&b, &s));
    assert_false(marks_are_foreign(&b, &(struct session_marks){.serial = ME, .path = 2}));
    marks_add_path(&b, &s);
    s.path = MARK_PATH_UNKNOWN;
    assert_true(marks_are_foreign(&b, &s));
    b.types.unambiguous = true;
    assert_true(!marks_are_foreign(&b, &s) && !marks_would_grow(&b, &s));
}

static void types_are_asked_for_again(void **state)
{
    const usec_t at = 100 * USEC_PER_SEC;
    struct seen_types seen = {.list = 5, .definitions = 9, .asked_at = at, .took = 1000};
    struct types_question q = {.list = 5, .since = at - 1, .now = at + 1};
    struct backend_marks b = {0};
    (void)state;
    assert_int_equal(marks_judge_types(&b, (struct types_question){0}), TYPES_CURRENT);
    assert_int_equal(marks_judge_types(&b, q), TYPES_ASK);
    assert_true(marks_see_types(&b, &seen));
    b.may_have_compiled = true;
    assert_int_equal(marks_judge_types(&b, q), TYPES_CURRENT);
    assert_int_equal(marks_judge_types(&b, (struct types_question){5, at, at + 1}), TYPES_ASK);
    assert_int_equal(marks_judge_types(&b, (struct types_question){6, 0, at + 1}), TYPES_STALE);
    q.now = at + MARKS_TYPES_HOLD;
    assert_int_equal(marks_judge_types(&b, q), TYPES_ASK);
    seen.took = MARKS_TYPES_HOLD / 10;
    assert_true(marks_see_types(&b, &seen));
    assert_int_equal(marks_judge_types(&b, q), TYPES_CURRENT);
    seen.definitions = 11;
    assert_false(marks_see_types(&b, &seen));
    b.types.definitions = seen.definitions = 0;
    assert_false(marks_see_types(&b, &seen));
}

static void cached_numbers_are_shared_unless_older(void **state)
{
    const struct cached_numbers n = {.written_by = OTHER, .since = 10};
    (void)state;
    assert_false(numbers_are_older(&n, false, 10));
    assert_true(numbers_are_older(&n, false, 11));
    assert_false(numbers_are_older(&n, true, 11));
    assert_false(numbers_are_older(&(struct cached_numbers){0}, false, 11));
}

static void declarations_are_found(void **state)
{
    static const struct {
        const char *body, *names, *by_path;
    } rows[] = {
        {"BEGIN RETURN a % type; END", "", ""},
        {"DECLARE a int; b CONSTANT double precision := 1; c a%TYPE; d ALIAS FOR $1;"
         " e NO SCROLL CURSOR FOR SELECT 1; BEGIN x y; END",
         "", ""},
        {"DECLARE o Orders%ROWTYPE; p orders % rowtype; BEGIN END", "orders,", "orders,"},
        {"DECLARE v payments.amount%TYPE := 1; w s.t.c%TYPE; BEGIN END", "payments,t,",
         "payments,"},
        {"DECLARE m mood[]; k s.\"Kind\"; BEGIN END", "mood,Kind,", "mood,"},
        {"BEGIN <<l>> DECLARE a text; DECLARE d date.c%TYPE; BEGIN END; END", "date,", "date,"},
        {"DECLARE a text := 'x; y z'; -- b c;\nBEGIN END", "", ""},
    };
    static struct declared_types d;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        d = (struct declared_types){0};
        assert_int_equal(declared_types_scan(&d, slice_of(rows[i].body), 0), *rows[i].names != 0);
        assert_string_equal(d.names.text, rows[i].names);
        assert_string_equal(d.by_path.text, rows[i].by_path);
        assert_int_equal(d.id != 0, *rows[i].names != 0);
    }
    assert_true(
        declared_types_scan(&d, slice_of("DECLARE o orders; BEGIN END"), DECLARED_WITH_PATH));
    assert_int_equal(d.by_path.len, 0);
    assert_false(declared_types_scan(&d, slice_of("DECLARE g geometry;"), DECLARED_BY_EXTENSION));
    assert_true(declared_types_scan(&d, slice_of("DECLARE c t%ROWTYPE;"), DECLARED_BY_EXTENSION));
}

static void namesakes_are_found(void **state)
{
    static const struct {
        const char *text;
        bool hides;
    } rows[] = {
        {"CREATE TEMP TABLE Orders ()", true},
        {"create local temporary table if not exists \"orders\"()", true},
        {"CREATE OR REPLACE VIEW pg_temp.orders AS SELECT", true},
        {"EXECUTE 'CREATE TABLE orders ()'", true},
        {"SELECT 1 INTO TEMP orders", true},
        {"CREATE TEMP TABLE copy AS TABLE orders", false},
        {"CREATE INDEX ON orders (a); ALTER TABLE orders ADD b int", false},
    };
    static struct declared_types d;
    (void)state;
    assert_true(declared_types_scan(&d, slice_of("DECLARE o orders%ROWTYPE;"), 0));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (declared_types_may_hide(&d, slice_of(rows[i].text)) != rows[i].hides)
            fail_msg("%s", rows[i].text);
}

static void a_further_clause_counts_as_computed(void **state)
{
    static struct table_map map;
    unsigned facts = 0;
    (void)state;
    for (int i = 0; i < 2 * TABLE_MAP_CLAUSES; i++) {
        const char name[] = {'a', '.', (char)('a' + i / 2)};
        facts |= table_map_add_clause(&map, (struct slice){name, sizeof(name)});
    }
    assert_int_equal(facts, FOOTPRINTS_OF_CLAUSES);
    assert_int_equal(table_map_add_clause(&map, slice_of("a.z")), FOOTPRINT_COMPUTES_NAMES);
}

static void odd_and_many_names_stand_for_all_types(void **state)
{
    static struct declared_types odd, many;
    static char sql[DECLARED_SQL_MAX];
    char body[64];
    struct strbuf b;
    (void)state;
    assert_true(declared_types_scan(&odd, slice_of("DECLARE a \"it's\"; BEGIN END"), 0));
    strbuf_init(&b, sql, sizeof(sql));
    assert_true(declared_types_sql(&odd, &b) && !strstr(sql, "it's") && !strstr(sql, "ANY"));
    for (int i = 0; !many.names.all; i++) {
        assert_true(i < DECLARED_NAMES_BYTES);
        snprintf(body, sizeof(body), "DECLARE a table_with_a_rather_long_name_%d;", i);
        assert_true(declared_types_scan(&many, slice_of(body), 0));
        strbuf_reset(&b);
        assert_true(declared_types_sql(&many, &b));
    }
}

static void statements_are_told_apart(void **state)
{
    static const struct {
        const char *sql;
        enum ordered_kind kind;
        const char *callee;
    } rows[] = {
        {";; BEGIN READ ONLY", ORDERED_NEUTRAL, ""},
        {"SET LOCAL a.b = 'x;y'", ORDERED_SETS, ""},
        {"SELECT pg_catalog.set_config('a.b', $1, true), set_config('c.d', '', true)", ORDERED_SETS,
         "set_config"},
        {"SELECT set_config('a.b', current_setting('a.b'), true)", ORDERED_OTHER, "set_config"},
        {"SELECT set_config('a.b', v, true) FROM t", ORDERED_OTHER, ""},
        {"CALL app.enter(1)", ORDERED_OTHER, "enter"},
        {"SELECT enter(1) WHERE false", ORDERED_OTHER, ""},
        {"ROLLBACK TO s", ORDERED_ENDS, ""},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct lexer lx;
        struct ordered_statement s;
        lex_init(&lx, slice_of(rows[i].sql), LEX_STANDARD);
        assert_true(set_order_next(&lx, &s));
        if (s.kind != rows[i].kind || !slice_eq(s.callee.text, rows[i].callee))
            fail_msg("%s", rows[i].sql);
        assert_false(set_order_next(&lx, &s));
    }
}

static void only_a_certain_set_is_reached(void **state)
{
    static const struct {
        const char *body;
        bool reached;
    } rows[] = {
        {"SELECT set_config('a.b', $1, true)", true},
        {"BEGIN IF t IS NULL THEN RAISE EXCEPTION 'no'; END IF; SET LOCAL a.b = 1; END", true},
        {"BEGIN IF t THEN SET LOCAL a.b = 1; END IF; END", false},
        {"BEGIN IF t THEN RETURN; END IF; SET LOCAL a.b = 1; END", false},
        {"BEGIN NULL; EXCEPTION WHEN OTHERS THEN SET a.b = 1; END", false},
        {"SELECT set_config('a.b', id, true) FROM users WHERE name = $1", false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (set_order_is_reached(slice_of(rows[i].body), strstr(rows[i].body, "a.b")) !=
            rows[i].reached)
            fail_msg("%s", rows[i].body);
}

static void marks_reach_their_statements(void **state)
{
    static const struct {
        const char *sql;
        unsigned facts;
    } rows[] = {
        {"SELECT plain(1) FROM orders", 0},
        {"SELECT outer_call()", FOOTPRINT_DECLARES_TYPES},
        {"INSERT INTO orders VALUES (1)", FOOTPRINT_DECLARES_TYPES},
        {"SELECT put('a')", FOOTPRINT_COMPUTES_NAMES},
        {"SELECT stages()", FOOTPRINT_HIDES_TYPE},
        {"SELECT enter('a')", FOOTPRINT_SETS_PATH},
        {"SELECT setval('s', 1)", FOOTPRINT_MOVES_SEQUENCE},
        {"SELECT repair()", FOOTPRINT_MOVES_SEQUENCE},
    };
    static uint64_t mem[64 * 1024];
    struct catalog cat;
    struct graph *g = graph_new();
    (void)state;
    add_function(g, "f1", "due", "plpgsql", "DECLARE o orders%ROWTYPE; BEGIN RETURN 1; END");
    add_function(g, "f2", "outer_call", "sql", "SELECT due()");
    add_function(g, "f3", "plain", "plpgsql", "DECLARE n int; BEGIN RETURN n; END");
    add_function(g, "f4", "bypass", "sql", "SELECT 1");
    add_function(g, "f5", "enter", "plpgsql volatile",
                 "BEGIN SET LOCAL App.Tenant = 1; SET LOCAL search_path = t; END");
    add_function(g, "f6", "setval", "builtin volatile", "");
    add_function(g, "f7", "repair", "sql volatile", "SELECT setval('s', 1)");
    add_function(g, "f8", "put", "sql volatile", "SELECT set_config('a.' || $1, '', true)");
    add_function(g, "f9", "stages", "sql volatile", "CREATE TEMP TABLE orders ()");
    ADD_ROW(g, "clause", "f4", "app.bypass");
    ADD_ROW(g, "relation", "r1", "orders");
    ADD_ROW(g, "database", "D1", [GRAPH_TRAITS] = "cached");
    add_uses(g, "w1", "", "f1");
    finish_graph(g);
    assert_string_equal(graph_declared_types(g)->by_path.text, "orders,");
    assert_true(graph_catalog_size(g) <= sizeof(mem));
    assert_int_equal(graph_write_catalog(g, &cat, mem), 0);
    assert_true(catalog_lookup(&cat, slice_of("enter=app.tenant")) & CATALOG_BIT_SETTER);
    struct table_map *map = graph_take_table_map(g);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct footprint f;
        footprint_of(slice_of(rows[i].sql), map, LEX_STANDARD, &f);
        if ((f.facts & FOOTPRINTS_OF_MARKS) != rows[i].facts)
            fail_msg("%s: %u", rows[i].sql, f.facts);
    }
    struct footprint f;
    footprint_of(slice_of("SELECT bypass()"), map, LEX_STANDARD, &f);
    assert_true(f.facts & FOOTPRINTS_OF_CLAUSES);
    for (unsigned i = 0; i < TABLE_MAP_CLAUSES; i++)
        assert_string_equal(map->clauses[i],
                            f.facts / FOOTPRINT_FIRST_CLAUSE >> i & 1 ? "app.bypass" : "");
    free(map);
    graph_free(g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_must_be_the_sessions_own),
        cmocka_unit_test(too_many_names_suit_only_their_session),
        cmocka_unit_test(computed_names_and_temporary_types_tie_a_backend),
        cmocka_unit_test(a_path_matters_only_for_ambiguous_types),
        cmocka_unit_test(types_are_asked_for_again),
        cmocka_unit_test(cached_numbers_are_shared_unless_older),
        cmocka_unit_test(declarations_are_found),
        cmocka_unit_test(namesakes_are_found),
        cmocka_unit_test(a_further_clause_counts_as_computed),
        cmocka_unit_test(odd_and_many_names_stand_for_all_types),
        cmocka_unit_test(statements_are_told_apart),
        cmocka_unit_test(only_a_certain_set_is_reached),
        cmocka_unit_test(marks_reach_their_statements),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
