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
#include "proxy/pool/table_map_build.h"

static struct table_row row(char kind, const char *name, const char *other)
{
    return (struct table_row){(enum table_row_kind)kind, slice_of(name), slice_of(other)};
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
    const struct table_row rows[] = {
        row('t', "a", "a"),
        row('t', "b", "b"),
        row('t', "c", "c"),
        row('t', "c_part", "c"),
        row('t', "v", "v"),
        row('t', "größe", "größe"),
        row('u', "v", "a"),
        row('w', "v", "a"),
        row('u', "größe", "a"),
        row('w', "b", "fire("),
        row('P', "fire(",
            "BEGIN IF true THEN UPDATE s.c SET comment = 1; END IF; PERFORM fire(); END"),
        row('p', "get(",
            "DECLARE n int; BEGIN SELECT i INTO n FROM v; /* DELETE FROM a */ RETURN n; END"),
        row('P', "dynamic(", "BEGIN EXECUTE 'x'; END"),
        row('P', "dropping(", "BEGIN IF x THEN DROP TABLE y; END IF; END"),
        row('p', "report(", "BEGIN RETURN QUERY EXECUTE 'x'; END"),
        row('A', "extension(", ""),
    };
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
        {"SET search_path = a", "", ""},
        {"CREATE INDEX ON a (i)", "", ""},
    };
    struct table_map *m = table_map_build(rows, ARRAY_LEN(rows));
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
        "SET a = 1; SHOW a",
        "DISCARD ALL",
        "BEGIN; COMMIT",
        "SELECT pg_catalog.set_config('a', $1::text, false)",
        "SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL"};
    static const char *const seeing[] = {"SELECT 1 FROM t", "SELECT (TABLE t)",     "SELECT f()",
                                         "SELECT 1 ## 2",   "SELECT 't'::regclass", "LISTEN c",
                                         "FETCH c",         "SET a = 1; VACUUM"};
    struct footprint f;
    for (size_t i = 0; i < ARRAY_LEN(blind); i++) {
        footprint_of(slice_of(blind[i]), NULL, false, &f);
        assert_int_equal(f.facts, FOOTPRINT_KNOWN);
    }
    for (size_t i = 0; i < ARRAY_LEN(seeing); i++) {
        footprint_of(slice_of(seeing[i]), NULL, false, &f);
        assert_true(f.facts & FOOTPRINT_SEES_DATA);
    }
}

/* Twice the partitions that the map has room for: each still concerns its root, and most plain tables keep their precision. */
static void a_full_map_misses_nothing(void **state)
{
    (void)state;
    enum { PLAIN = 100, ALL = PLAIN + TABLE_MAP_ENTRIES_MAX };
    static char names[ALL][16];
    static struct table_row rows[ALL];
    for (int i = 0; i < ALL; i++) {
        snprintf(names[i], sizeof(names[i]), "t%d", i);
        rows[i] = row('t', names[i], i < PLAIN ? names[i] : "t0");
    }
    struct table_map *m = table_map_build(rows, ALL);
    int precise = 0;
    for (int i = 0; i < ALL; i++) {
        const unsigned slot = slot_of(i < PLAIN ? names[i] : "t0");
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(statements_have_footprints),
        cmocka_unit_test(some_statements_see_no_data),
        cmocka_unit_test(a_full_map_misses_nothing),
        cmocka_unit_test(reads_need_the_last_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
