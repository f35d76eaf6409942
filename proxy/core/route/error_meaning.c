#include "error_meaning.h"

#include <string.h>

#include "proxy/wire/decode.h"

enum {
    SQLSTATE_LEN = 5,
    WRITES = MEANS_TRY_PRIMARY | MEANS_NO_READ,
    IN_RECOVERY = WRITES | MEANS_RECOVERY,
    OF_HOST = MEANS_TRY_PRIMARY | MEANS_RECOVERY | MEANS_HOST,
    OF_TIME_ZONE = MEANS_TRY_PRIMARY | MEANS_MAYBE_HOST
};

/* The first row that fits counts. */
static const struct {
    const char *sqlstate; /* its beginning */
    const char *routine;  /* NULL: any */
    unsigned meaning;
} rows[] = {
    {"25006", "PreventCommandDuringRecovery", IN_RECOVERY},
    {"55000", "LockAcquireExtended", IN_RECOVERY},
    /* A replica gives out no ids, which PostgreSQL notices that late for large objects, say. */
    {"", "GetNewTransactionId", IN_RECOVERY},
    {"", "GetNewObjectId", IN_RECOVERY},
    /* It lacks the data of unlogged tables. */
    {"0A000", "get_relation_info", IN_RECOVERY},
    {"0A000", "BeginCopyTo", IN_RECOVERY},
    {"0A000", "GetSerializableTransactionSnapshot", MEANS_TRY_PRIMARY | MEANS_SERIALIZABLE},
    /* It may not have replayed another session's DDL yet. */
    {"0A000", "RevalidateCachedQuery", MEANS_TRY_PRIMARY},
    {"3F000", NULL, MEANS_TRY_PRIMARY},
    {"42", NULL, MEANS_TRY_PRIMARY},
    {"55P03", NULL, MEANS_TRY_PRIMARY},

    {"0A000", NULL, WRITES},
    {"25006", NULL, WRITES},
    {"55000", NULL, WRITES},

    {"40001", NULL, MEANS_TRY_PRIMARY | MEANS_SERVER_GOES}, /* conflict with recovery */
    /* The postmaster is dead. */
    {"57P01", "WaitEventSetWaitBlock", MEANS_SERVER_GOES | MEANS_CRASH},
    {"57P01", "secure_read", MEANS_SERVER_GOES | MEANS_CRASH},
    {"57P01", "secure_write", MEANS_SERVER_GOES | MEANS_CRASH},
    {"57P0", NULL, MEANS_SERVER_GOES},
    {"08P01", NULL, 0}, /* the client broke the protocol */
    {"08", NULL, MEANS_SERVER_GOES},
    /* Code may raise any SQLSTATE. */
    {"", "exec_stmt_raise", 0},
    /* The file of a table or index is missing or damaged. An unlogged table has none on a replica, but the catalog sends its
     * readers to the primary. */
    {"58", "mdopenfork", OF_HOST | MEANS_DAMAGE},
    {"XX001", NULL, OF_HOST | MEANS_DAMAGE},
    {"XX002", NULL, OF_HOST | MEANS_DAMAGE},
    /* A library, dictionary or locale is missing or unfit, or another file cannot be read. */
    {"58", NULL, OF_HOST},
    {"F0", NULL, OF_HOST},
    {"", "internal_load_library", OF_HOST},
    {"", "incompatible_module_error", OF_HOST},
    {"", "report_newlocale_failure", OF_HOST},
    /* A time zone that the host lacks gives the same error as a misspelled one. The last two
     * routines are those of PostgreSQL 16 and later. */
    {"22023", "timestamp_zone", OF_TIME_ZONE},
    {"22023", "timestamptz_zone", OF_TIME_ZONE},
    {"22023", "timetz_zone", OF_TIME_ZONE},
    {"22023", "timestamptz_trunc_zone", OF_TIME_ZONE},
    {"22023", "parse_sane_timezone", OF_TIME_ZONE},
    {"22023", "DecodeDateTime", OF_TIME_ZONE},
    {"22023", "DecodeTimeOnly", OF_TIME_ZONE},
    {"22023", "DecodeTimezoneName", OF_TIME_ZONE},
    {"22023", "DateTimeParseError", OF_TIME_ZONE},
    {"53100", NULL, MEANS_DISK_FULL},
    /* DROP INDEX CONCURRENTLY waits only for the readers on the primary. */
    {"XX000", "relation_open", MEANS_TRY_PRIMARY | MEANS_DROPPED},
    /* Extensions report their missing files that way, but also wrong arguments. */
    {"XX000", NULL, MEANS_TRY_PRIMARY},
};

bool error_meaning_names_time_zone(struct slice message)
{
    static const char name[] = "TimeZone";
    return message.n > 0 && memmem(message.p, message.n, name, sizeof(name) - 1) != NULL;
}

unsigned error_meaning_of(const struct msg_error *m)
{
    if (slice_eq(m->severity, "PANIC"))
        return MEANS_SERVER_GOES | MEANS_CRASH;
    if (m->sqlstate.n != SQLSTATE_LEN)
        return 0;
    if (slice_eq(m->routine, "call_string_check_hook") && error_meaning_names_time_zone(m->message))
        return OF_TIME_ZONE;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (memcmp(m->sqlstate.p, rows[i].sqlstate, strlen(rows[i].sqlstate)) == 0 &&
            (!rows[i].routine || slice_eq(m->routine, rows[i].routine)))
            return rows[i].meaning;
    }
    return 0;
}
