#include "check_verdict.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "setup_retry.h"

/* The server has no free connection, is starting or stopping, or the connection broke. */
static bool is_unavailable(struct slice sqlstate)
{
    return slice_eq(sqlstate, "53300") || slice_starts(sqlstate, "57P") ||
           slice_starts(sqlstate, "08");
}

enum check_verdict check_verdict_of(const struct err *e, bool primary_up, usec_t failing_for)
{
    BUG_ON(e->code == 0);
    const struct slice sqlstate = slice_of(e->sqlstate);
    const bool lasts = failing_for >= CHECK_GRACE_S * USEC_PER_SEC;
    if (!primary_up || is_unavailable(sqlstate) || e->code == ERR_EOF || e->code == ERR_IO ||
        e->code == ERR_STATE)
        return lasts ? CHECK_UNREACHABLE : CHECK_TOLERATED;
    if (e->code == ERR_TIMEOUT || e->code == ERR_LIMIT || setup_interrupted(sqlstate))
        return lasts ? CHECK_BROKEN : CHECK_TOLERATED;
    return CHECK_BROKEN;
}
