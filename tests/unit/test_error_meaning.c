/* Which errors let a read, a transaction or a session go on elsewhere. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/error_meaning.h"
#include "proxy/wire/decode.h"

enum { TRY = MEANS_TRY_PRIMARY, WRITE = TRY | MEANS_NO_READ, STANDBY = WRITE | MEANS_RECOVERY };

static void test_errors(void **state)
{
    static const struct {
        const char *cause, *severity, *sqlstate, *routine;
        unsigned meaning;
    } rows[] = {
        {"1/0", "ERROR", "22012", "int4div", 0},
        {"a cancel", "ERROR", "57014", "ProcessInterrupts", 0},
        {"a missing library", "ERROR", "58P01", "internal_load_library",
         TRY | MEANS_RECOVERY | MEANS_HOST},
        {"a missing table file", "ERROR", "58P01", "mdopenfork",
         TRY | MEANS_RECOVERY | MEANS_HOST | MEANS_DAMAGE},
        {"a missing dictionary", "ERROR", "F0000", "readstoplist",
         TRY | MEANS_RECOVERY | MEANS_HOST},
        {"the same by RAISE", "ERROR", "F0000", "exec_stmt_raise", 0},
        {"a new table", "ERROR", "42P01", "parserOpenTable", TRY},
        {"a new column", "ERROR", "0A000", "RevalidateCachedQuery", TRY},
        {"nextval()", "ERROR", "25006", "PreventCommandIfReadOnly", WRITE},
        {"pg_current_wal_lsn()", "ERROR", "55000", "pg_current_wal_lsn", WRITE},
        {"NOTIFY", "ERROR", "25006", "PreventCommandDuringRecovery", STANDBY},
        {"lo_create()", "ERROR", "XX000", "GetNewObjectId", STANDBY},
        {"a dropped index", "ERROR", "XX000", "relation_open", MEANS_TRY_PRIMARY | MEANS_DROPPED},
        {"an unlogged table", "ERROR", "0A000", "get_relation_info", STANDBY},
        {"a serializable role", "ERROR", "0A000", "GetSerializableTransactionSnapshot",
         TRY | MEANS_SERIALIZABLE},
        {"replay", "FATAL", "40001", "ProcessInterrupts", TRY | MEANS_SERVER_GOES},
        {"pg_ctl stop", "FATAL", "57P01", "ProcessInterrupts", MEANS_SERVER_GOES},
        {"a full pg_wal", "PANIC", "53100", "XLogFileInit", MEANS_SERVER_GOES | MEANS_CRASH},
        {"a dead postmaster", "FATAL", "57P01", "secure_read", MEANS_SERVER_GOES | MEANS_CRASH},
        {"a full disk", "ERROR", "53100", "BufFileDumpBuffer", MEANS_DISK_FULL},
        {"53100 by RAISE", "ERROR", "53100", "exec_stmt_raise", 0},
        {"a time zone", "ERROR", "22023", "timestamptz_zone", TRY | MEANS_MAYBE_HOST},
        {"the same since 16", "ERROR", "22023", "DecodeTimezoneName", TRY | MEANS_MAYBE_HOST},
        {"another wrong argument", "ERROR", "22023", "generate_series_step_int4", 0},
        {"idle in transaction", "FATAL", "25P03", "ProcessInterrupts", 0},
        {"a Parse within COPY", "FATAL", "08P01", "PostgresMain", 0},
        {"a cut SQLSTATE", "ERROR", "42", "", 0},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const unsigned got =
            error_meaning_of(&(struct msg_error){.severity = slice_of(rows[i].severity),
                                                 .sqlstate = slice_of(rows[i].sqlstate),
                                                 .routine = slice_of(rows[i].routine)});
        if (got != rows[i].meaning)
            fail_msg("%s: %u", rows[i].cause, got);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_errors)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
