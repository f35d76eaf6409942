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
    bool by_lock;
} texts[] = {
    {"ALTER TABLE a ADD b int REFERENCES c", "a", false},
    {"alter table if exists only s.\"A\" rename to b", "A", false},
    {"DROP MATERIALIZED VIEW IF EXISTS a, s.b CASCADE", "ab*", false},
    {"TRUNCATE a *, ONLY B", "ab", false},
    {"BEGIN; SELECT 'DROP TABLE c;'; LOCK a; DROP VIEW b", "ab", true},
    {"LOCK TABLE a IN ACCESS EXCLUSIVE MODE", "a", true},
    {"LOCK TABLE a IN EXCLUSIVE MODE", "", false},
    {"LOCK TABLE a IN ACCESS SHARE MODE", "", false},
    {"LOCK a NOWAIT", "a", true},
    {"DROP SCHEMA a CASCADE", "*", false},
    {"ALTER FOREIGN TABLE a DROP c; REINDEX TABLE CONCURRENTLY b", "a", false},
    {"CLUSTER a USING c; REFRESH MATERIALIZED VIEW b", "ab", false},
    {"CREATE INDEX ON a (b); ALTER ROLE a; DROP INDEX a", "", false},
    {"DROP TABLE", "", false},
    {"TRUNCATE a, 'open", "a", false},
    {"", "", false},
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
        if (memcmp(&found.tables, &expected, sizeof(expected)) != 0 ||
            found.by_lock != texts[i].by_lock)
            fail_msg("%s", texts[i].sql);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_texts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
