#include "error_meaning.h"

#include <string.h>

#include "proxy/wire/decode.h"

enum {
    SQLSTATE_LEN = 5,
    WRITES = MEANS_TRY_PRIMARY | MEANS_NO_READ,
    IN_RECOVERY = WRITES | MEANS_RECOVERY,
    OF_HOST = MEANS_TRY_PRIMARY | MEANS_RECOVERY | MEANS_HOST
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
    /* It lacks the data of unlogged tables; some versions notice by the missing file. */
    {"0A000", "get_relation_info", IN_RECOVERY},
    {"0A000", "BeginCopyTo", IN_RECOVERY},
    {"58P01", "mdopenfork", IN_RECOVERY},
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
    {"57P0", NULL, MEANS_SERVER_GOES},
    {"08P01", NULL, 0}, /* the client broke the protocol */
    {"08", NULL, MEANS_SERVER_GOES},
    /* Code may raise any SQLSTATE. */
    {"", "exec_stmt_raise", 0},
    /* A library, dictionary or locale is missing or unfit, or a file is damaged. */
    {"58", NULL, OF_HOST},
    {"F0", NULL, OF_HOST},
    {"XX001", NULL, OF_HOST},
    {"XX002", NULL, OF_HOST},
    {"", "internal_load_library", OF_HOST},
    {"", "incompatible_module_error", OF_HOST},
    {"", "report_newlocale_failure", OF_HOST},
    /* Extensions report their missing files that way, but also wrong arguments. */
    {"XX000", NULL, MEANS_TRY_PRIMARY},
};

unsigned error_meaning_of(const struct msg_error *m)
{
    if (slice_eq(m->severity, "PANIC"))
        return MEANS_SERVER_GOES;
    if (m->sqlstate.n != SQLSTATE_LEN)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (memcmp(m->sqlstate.p, rows[i].sqlstate, strlen(rows[i].sqlstate)) == 0 &&
            (!rows[i].routine || slice_eq(m->routine, rows[i].routine)))
            return rows[i].meaning;
    }
    return 0;
}
