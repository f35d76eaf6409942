/* Which tables a statement reads and writes: the scanner, the map's closure and bounds, and the slots' moments. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/core/sql/mentions.h"
#include "proxy/pool/last_writes.h"
#include "graph_rows.h"

static struct table_map *map_of(struct graph *g)
{
    finish_graph(g);
    struct table_map *m = graph_take_table_map(g);
    graph_free(g);
    return m;
}

static struct table_map *example_map(void)
{
    struct graph *g = graph_new();
    ADD_ROW(g, "relation", "r1", "a");
    ADD_ROW(g, "relation", "r2", "b");
    ADD_ROW(g, "relation", "r3", "c");
    ADD_ROW(g, "relation", "r4", "c_part", "c");
    ADD_ROW(g, "relation", "r5", "v");
    ADD_ROW(g, "relation", "r6", "größe");
    ADD_ROW(g, "relation", "r7", "set");
    add_uses(g, "w7", "", "w1");
    ADD_ROW(g, "relation", "r8", "q\"q", "a");
    ADD_ROW(g, "relation", "r9", "pg_class", "", "builtin");
    add_uses(g, "r5", "view", "r1");
    add_uses(g, "r6", "view", "r1");
    add_uses(g, "w2", "", "f1");
    add_function(g, "f1", "fire", "plpgsql volatile",
                 "BEGIN IF true THEN UPDATE s.c SET comment = 1; END IF; PERFORM fire(); END");
    add_function(g, "f2", "get", "plpgsql",
                 "DECLARE n int; BEGIN SELECT i INTO n FROM v; /* DELETE FROM a */ RETURN n; END");
    add_function(g, "f3", "dynamic", "plpgsql volatile", "BEGIN EXECUTE 'x'; END");
    add_function(g, "f4", "dropping", "plpgsql volatile",
                 "BEGIN IF x THEN DROP TABLE y; END IF; END");
    add_function(g, "f5", "report", "plpgsql", "BEGIN RETURN QUERY EXECUTE 'x'; END");
    add_function(g, "f6", "extension", "c packaged volatile", "");
    add_function(g, "f7", "perl", "immutable", "");
    add_function(g, "f8", "early", "sql", "SELECT 1 FROM made_later");
    return map_of(g);
}

static unsigned slot_of(const char *name)
{
    return slot_of_key(mentions_key(slice_of(name)));
}

/* Writes which of the tables a, b and c are in the set, or "*" if `all` is. */
static const char *tables_in(const struct slotset *s, unsigned all, char out[4])
{
    size_t n = 0;
    if (slotset_has(s, all))
        return "*";
    for (char name[2] = "a"; name[0] <= 'c'; name[0]++)
        if (slotset_has(s, slot_of(name)))
            out[n++] = name[0];
    out[n] = '\0';
    return out;
}

static void statements_have_footprints(void **state)
{
    (void)state;
    static const struct {
        const char *sql, *reads, *writes;
    } cases[] = {
        {"SELECT 'b', \"A\" FROM a -- c", "a", ""},
        {"SELECT * FROM V JOIN s.c_part USING (i)", "ac", ""},
        {"SELECT * FROM gr\xf6\xdf"
         "e",
         "a", ""},
        {"SELECT get(), fire, dynamic FROM c", "ac", ""},
        {"SELECT * FROM a FOR NO KEY UPDATE OF a", "a", ""},
        {"INSERT INTO a SELECT * FROM b", "ab", "a"},
        {"INSERT INTO a VALUES (1) ON CONFLICT (i) DO UPDATE SET b = 1", "ab", "a"},
        {"UPDATE ONLY (db.b.a) SET i = 1", "ab", "a"},
        {"WITH w AS (DELETE FROM v) UPDATE c_part SET i = 1", "ac", "ac"},
        {"MERGE INTO b USING a ON true WHEN MATCHED THEN UPDATE SET i = 1", "ab", "bc"},
        {"COPY c (i) FROM STDIN", "c", "c"},
        {"REFRESH MATERIALIZED VIEW CONCURRENTLY a", "a", "a"},
        {"SELECT 1; SELECT fire()", "c", "c"},
        {"SELECT report()", "*", ""},
        {"SELECT dynamic()", "*", "*"},
        {"SELECT dropping()", "*", "*"},
        {"SELECT s.extension ()", "*", "*"},
        {"SELECT 1 INTO x", "*", "*"},
        {"EXPLAIN ANALYZE EXECUTE p", "*", "*"},
        {"EXPLAIN ANALYZE CREATE TABLE x AS SELECT 1", "*", "*"},
        {"COMMIT PREPARED 'x'", "*", "*"},
        {"TRUNCATE a", "*", "*"},
        {"SELECT * FROM U&\"\\0061\"", "*", "*"},
        {"SELECT 'unterminated", "*", "*"},
        {"UPDATE set SET i = 1", "", "a"},
        {"UPDATE \"q\"\"q\" SET i = 1", "a", "a"},
        {"SELECT update, execute FROM get()", "a", ""},
        {"SELECT perl()", "*", ""},
        {"SELECT early()", "*", ""},
        {"SELECT * FROM pg_class", "*", ""},
        {"SELECT * FROM a, s.unheard_of", "*", ""},
        {"WITH x AS (TABLE a), y (i) AS (TABLE x) SELECT * FROM x JOIN y USING (i, j)", "a", ""},
        {"SELECT extract(day FROM x), x IS DISTINCT FROM y FROM a ORDER BY x, y", "a", ""},
        {"SET search_path = a", "", ""},
        {"CREATE INDEX ON a (i)", "", ""},
    };
    struct table_map *m = example_map();
    assert_non_null(m);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct footprint f;
        char reads[4], writes[4], got[200], wanted[200];
        footprint_of(slice_of(cases[i].sql), m, false, &f);
        snprintf(got, sizeof(got), "%s: %s/%s", cases[i].sql,
                 tables_in(&f.reads, SLOT_ANY_WRITE, reads),
                 tables_in(&f.writes, SLOT_ANY_TABLE, writes));
        snprintf(wanted, sizeof(wanted), "%s: %s/%s", cases[i].sql, cases[i].reads,
                 cases[i].writes);
        assert_string_equal(got, wanted);
        assert_false(f.facts & FOOTPRINT_NEW_TARGET);
    }
    struct footprint f;
    footprint_of(slice_of("INSERT INTO unheard_of SELECT * FROM a"), m, false, &f);
    assert_true(f.facts & FOOTPRINT_NEW_TARGET);
    footprint_of(slice_of("ALTER ROLE r NOLOGIN"), m, false, &f);
    assert_true(slotset_has(&f.writes, SLOT_SHARED));
    free(m);
}

static void some_statements_see_no_data(void **state)
{
    (void)state;
    static const char *const blind[] = {
        "",
        "SELECT 1",
        "SELECT 'a', text 'b'",
        "SET a = 1; SHOW a",
        "DISCARD ALL",
        "BEGIN; COMMIT",
        "SELECT pg_catalog.set_config('a', $1::text, false)",
        "SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL"};
    static const char *const seeing[] = {
        "SELECT 1 FROM t",      "SELECT (TABLE t)",  "SELECT f()", "SELECT 1 ## 2",
        "SELECT 't'::regclass", "LISTEN c",          "FETCH c",    "SET a = 1; VACUUM",
        "SELECT 1::s.checked",  "SELECT checked '1'"};
    struct footprint f;
    for (size_t i = 0; i < ARRAY_LEN(blind); i++) {
        footprint_of(slice_of(blind[i]), NULL, false, &f);
        assert_int_equal(f.facts, FOOTPRINT_KNOWN);
    }
    for (size_t i = 0; i < ARRAY_LEN(seeing); i++) {
        footprint_of(slice_of(seeing[i]), NULL, false, &f);
        assert_true(f.facts & FOOTPRINT_SEES_DATA);
    }
    /* Opaque DDL would keep every read off the replicas until the next catalog. */
    footprint_of(slice_of("REPACK t"), NULL, false, &f);
    assert_true(f.facts & FOOTPRINT_MAINTENANCE);
}

/* Twice the partitions that the map has room for: each still concerns its root, and most plain tables keep their precision. */
static void a_full_map_misses_nothing(void **state)
{
    (void)state;
    enum { PLAIN = 100, ALL = PLAIN + TABLE_MAP_ENTRIES_MAX };
    static char names[ALL][16];
    struct graph *g = graph_new();
    for (int i = 0; i < ALL; i++) {
        snprintf(names[i], sizeof(names[i]), "r%d", i);
        ADD_ROW(g, "relation", names[i], names[i], i < PLAIN ? "" : "r0");
    }
    struct table_map *m = map_of(g);
    int precise = 0;
    for (int i = 0; i < ALL; i++) {
        const unsigned slot = slot_of(i < PLAIN ? names[i] : "r0");
        struct footprint f;
        char sql[64];
        snprintf(sql, sizeof(sql), "UPDATE %.15s SET i = 1", names[i]);
        footprint_of(slice_of(sql), m, false, &f);
        assert_true(slotset_has(&f.writes, slot) || slotset_has(&f.writes, SLOT_ANY_TABLE));
        assert_true(slotset_has(&f.reads, slot) || slotset_has(&f.reads, SLOT_ANY_WRITE));
        precise += i < PLAIN && !slotset_has(&f.writes, SLOT_ANY_TABLE);
    }
    assert_in_range(precise, 90, PLAIN);
    free(m);
}

static struct slotset only(unsigned slot)
{
    struct slotset s = {0};
    slotset_add(&s, slot);
    return s;
}

static void reads_need_the_last_write(void **state)
{
    (void)state;
    const struct slotset a = only(slot_of("a")), b = only(slot_of("b")), shared = only(SLOT_SHARED);
    struct last_writes_registry *r = last_writes_registry_new(10);
    struct last_writes *db = last_writes_get(r, 0, "db"), *other = last_writes_get(r, 0, "other");
    assert_int_equal(last_writes_need(db, &a, 100).flushed_at, 10);

    last_writes_announce(db, &a);
    assert_int_equal(last_writes_need(db, &a, 100).flushed_at, 100);
    last_writes_finish(db, &a, 110, false);
    assert_int_equal(last_writes_need(db, &a, 200).flushed_at, 110);
    assert_int_equal(last_writes_need(db, &a, 105).flushed_at, 105);
    assert_int_equal(last_writes_need(db, &a, 200).inserted_at, 0);
    assert_int_equal(last_writes_need(db, &b, 200).flushed_at, 10);
    assert_int_equal(last_writes_need(other, &a, 200).flushed_at, 10);

    last_writes_announce(db, &shared);
    last_writes_finish(db, &shared, 120, true);
    assert_int_equal(last_writes_need(other, &b, 200).flushed_at, 120);
    assert_int_equal(last_writes_need(db, &b, 200).inserted_at, 120);

    last_writes_touch_all(db, 130, false);
    last_writes_put(db);
    db = last_writes_get(r, 0, "db");
    assert_int_equal(last_writes_need(db, &b, 200).flushed_at, 130);
    last_writes_put(db);
    last_writes_put(other);
    last_writes_registry_free(r);
}

static void parse_does_not_lock_some_tables(void **state)
{
    (void)state;
    enum { CODE = FOOTPRINT_BY_CODE, CHILDREN = FOOTPRINT_CHILDREN };
    static const struct {
        const char *sql;
        unsigned facts;
    } cases[] = {{"SELECT pure() FROM plain, of_plain", 0},
                 {"TABLE leaf", 0},
                 {"TABLE root", CHILDREN},
                 {"TABLE middle", CHILDREN},
                 {"TABLE of_root", CHILDREN},
                 {"SELECT reads()", CODE},
                 {"SELECT calls()", CODE},
                 {"TABLE of_reads", CODE},
                 {"SELECT reads() FROM root", CODE | CHILDREN}};
    struct graph *g = graph_new();
    ADD_ROW(g, "relation", "r1", "plain");
    ADD_ROW(g, "relation", "r2", "root");
    ADD_ROW(g, "relation", "r3", "middle", "root");
    ADD_ROW(g, "relation", "r4", "leaf", "root");
    ADD_ROW(g, "relation", "r5", "of_plain");
    ADD_ROW(g, "relation", "r6", "of_root");
    ADD_ROW(g, "relation", "r7", "of_reads");
    add_uses(g, "r2", "", "r3");
    add_uses(g, "r3", "", "r4");
    add_uses(g, "r5", "view", "r1");
    add_uses(g, "r6", "view", "r2");
    add_uses(g, "r7", "view", "f2");
    add_function(g, "f1", "pure", "sql", "SELECT 1");
    add_function(g, "f2", "reads", "sql", "SELECT i FROM plain");
    add_function(g, "f3", "calls", "sql", "SELECT reads()");
    struct table_map *m = map_of(g);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct footprint f;
        footprint_of(slice_of(cases[i].sql), m, false, &f);
        if ((f.facts & (CODE | CHILDREN)) != cases[i].facts)
            fail_msg("%s: %x", cases[i].sql, f.facts);
    }
    /* An operator or a cast reads a table. */
    struct footprint f;
    footprint_of(slice_of("TABLE of_plain"), m, false, &f);
    assert_true(f.facts & FOOTPRINT_BY_VIEW);
    footprint_of(slice_of("TABLE plain; TABLE leaf"), m, false, &f);
    assert_false(f.facts & FOOTPRINT_BY_VIEW);
    slotset_add(&m->hidden_reads, slot_of("plain"));
    footprint_of(slice_of("TABLE leaf"), m, false, &f);
    assert_true(f.facts & FOOTPRINT_BY_CODE);
    free(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(statements_have_footprints),
        cmocka_unit_test(some_statements_see_no_data),
        cmocka_unit_test(a_full_map_misses_nothing),
        cmocka_unit_test(reads_need_the_last_write),
        cmocka_unit_test(parse_does_not_lock_some_tables),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
