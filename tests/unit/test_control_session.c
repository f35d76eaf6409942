/* Each version of PostgreSQL gets the settings that it has, and no other. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/control_session.h"

static void by_version(void **state)
{
    (void)state;
    static const struct {
        int version;
        bool idle_session, transaction;
    } rows[] = {{130023, false, false},
                {140000, true, false},
                {160011, true, false},
                {170000, true, true},
                {190000, true, true}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char sql[CONTROL_SESSION_SQL_MAX];
        struct strbuf b;
        strbuf_init(&b, sql, sizeof(sql));
        control_session_sql(rows[i].version, &b);
        assert_false(b.truncated);
        assert_ptr_equal(strstr(sql, "SET statement_timeout=0;BEGIN;"), sql);
        assert_string_equal(strstr(sql, ";COMMIT;"), ";COMMIT;");
        assert_int_equal(strstr(sql, "SET idle_session_timeout=0;") != NULL, rows[i].idle_session);
        assert_int_equal(strstr(sql, "SET transaction_timeout=0;") != NULL, rows[i].transaction);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(by_version)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
