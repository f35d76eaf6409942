/* Statements of actions that are made from names and numbers. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/action/actions_pg.h"
#include "replication/action/fencing_lock.h"

/* What the server's shell gets, whatever the paths are. */
static void demote(void **state)
{
    (void)state;
    char sql[1024], small[64];
    const struct actions_restart how = {.bindir = "/usr/bin", .datadir = "/o'k/data"};
    assert_int_equal(actions_demote_sql(&how, sql, sizeof(sql)), 0);
    assert_non_null(strstr(sql, "TO PROGRAM E'bin=''/usr/bin''; data=''/o''\\\\''''k/data''; "));
    assert_int_equal(actions_demote_sql(&how, small, sizeof(small)), ERR_LIMIT);
}

/* The key of a lock has a sign, the term has none. */
static void leader_lease(void **state)
{
    (void)state;
    char sql[FENCING_LOCK_SQL_MAX];
    fencing_lock_sql(7, sql, sizeof(sql));
    assert_non_null(strstr(sql, "pg_advisory_lock_shared(1952542313, '7')"));
    fencing_lock_sql(UINT32_MAX, sql, sizeof(sql));
    assert_non_null(strstr(sql, "pg_advisory_lock_shared(1952542313, '-1')"));
    fencing_lock_check_sql(UINT32_MAX, sql, sizeof(sql));
    assert_non_null(strstr(sql, "t < 4294967295 "));
    assert_true(strlen(sql) < sizeof(sql) - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(demote),
        cmocka_unit_test(leader_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
