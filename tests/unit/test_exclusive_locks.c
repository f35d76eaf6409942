/* Which tables a text locks against readers. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/sql/exclusive_locks.h"
#include "proxy/core/sql/mentions.h"

/* tables: one letter for each; * for any table. */
static const struct {
    const char *sql, *tables;
} texts[] = {
    {"ALTER TABLE a ADD b int REFERENCES c", "a"},
    {"alter table if exists only s.\"A\" rename to b", "A"},
    {"DROP MATERIALIZED VIEW IF EXISTS a, s.b CASCADE", "ab*"},
    {"TRUNCATE a *, ONLY B", "ab"},
    {"BEGIN; SELECT 'DROP TABLE c;'; LOCK a; DROP VIEW b", "ab"},
    {"LOCK TABLE a IN ACCESS EXCLUSIVE MODE", "a"},
    {"LOCK TABLE a IN EXCLUSIVE MODE", ""},
    {"LOCK TABLE a IN ACCESS SHARE MODE", ""},
    {"LOCK a NOWAIT", "a"},
    {"DROP SCHEMA a CASCADE", "*"},
    {"ALTER FOREIGN TABLE a DROP c; REINDEX TABLE CONCURRENTLY b", "a"},
    {"CLUSTER a USING c; REFRESH MATERIALIZED VIEW b", "ab"},
    {"CREATE INDEX ON a (b); ALTER ROLE a; DROP INDEX a", ""},
    {"DROP TABLE", ""},
    {"TRUNCATE a, 'open", "a"},
    {"", ""},
};

static void test_texts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        struct exclusive_locks found = {0};
        struct slotset expected = {0};
        for (const char *p = texts[i].tables; *p; p++)
            slotset_add(&expected, *p == '*' ? SLOT_ANY_TABLE
                                             : slot_of_key(mentions_key((struct slice){p, 1})));
        exclusive_locks_add(&found, slice_of(texts[i].sql), false);
        if (memcmp(&found.tables, &expected, sizeof(expected)) != 0 || found.any_known)
            fail_msg("%s", texts[i].sql);
    }
}

static void test_known_names(void **state)
{
    (void)state;
    static struct table_map map;
    static const struct slotset none[TABLE_EFFECT_NR];
    static const struct {
        const char *sql;
        bool known;
    } rows[] = {{"LOCK a", true},
                {"DROP TABLE b, s.a, c", true},
                {"TRUNCATE a; TRUNCATE b", true},
                {"ALTER TABLE b RENAME TO a", false},
                {"DROP TABLE a.b", false},
                {"LOCK a IN SHARE MODE; TABLE a; DROP TABLE b", false}};
    table_map_add(&map, mentions_key(slice_of("a")), none);
    table_map_seal(&map);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct exclusive_locks found = {.map = &map};
        exclusive_locks_add(&found, slice_of(rows[i].sql), false);
        if (found.any_known != rows[i].known)
            fail_msg("%s", rows[i].sql);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_texts),
                                       cmocka_unit_test(test_known_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
