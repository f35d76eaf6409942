/* Which texts may take an ACCESS EXCLUSIVE lock. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/lock_commands.h"
#include "replication/base/attrs.h"

static void test_commands(void **state)
{
    (void)state;
    /* NULL: it takes none. */
    static const struct {
        const char *sql, *reindexed;
    } rows[] = {
        {"", NULL},
        {"SELECT 'x; DROP TABLE t', truncate FROM t", NULL},
        {"; /* c */ Drop INDEX i;", ""},
        {"CREATE TABLE t (); SELECT replace(a, b, c)", NULL},
        {"CREATE TABLE p PARTITION OF t DEFAULT", ""},
        {"REASSIGN OWNED BY a TO b", ""},
        {"REPACK t", ""},
        {"CREATE EXTENSION e", ""},
        {"VACUUM t", NULL},
        {"VACUUM (ANALYZE, FULL) t", ""},
        {"LOCK t NOWAIT", ""},
        {"LOCK t IN ACCESS EXCLUSIVE MODE", ""},
        {"LOCK t IN ACCESS SHARE MODE", NULL},
        {"LOCK t IN EXCLUSIVE MODE", NULL},
        {"REINDEX INDEX s.A; REINDEX TABLE \"A'\"", ",61,4127"},
        {"REINDEX INDEX CONCURRENTLY a", ""},
        {"REINDEX DATABASE", LOCK_COMMANDS_ALL},
        {"REINDEX 'open", ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char text[64];
        struct strbuf names;
        strbuf_init(&names, text, sizeof(text));
        if (lock_commands_find(slice_of(rows[i].sql), false, &names) != (rows[i].reindexed != NULL))
            fail_msg("%s", rows[i].sql);
        assert_string_equal(text, rows[i].reindexed ? rows[i].reindexed : "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_commands)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
