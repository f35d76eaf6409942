#include "setup_retry.h"

#include "replication/base/bug.h"

bool setup_interrupted(struct slice sqlstate)
{
    return slice_eq(sqlstate, "57014") || slice_eq(sqlstate, "55P03") ||
           slice_eq(sqlstate, "40P01") || slice_eq(sqlstate, "40001");
}

/* The name or value of a setting is wrong, and is so on every connection. Source: guc.c. */
static bool is_bad_setting(struct slice sqlstate)
{
    return slice_starts(sqlstate, "22") || slice_eq(sqlstate, "42704") ||
           slice_eq(sqlstate, "42602") || slice_eq(sqlstate, "55P02");
}

bool setup_retries(const struct setup_failure *f)
{
    BUG_ON(f->earlier >= SETUP_ATTEMPTS_MAX);
    if (f->earlier + 1 == SETUP_ATTEMPTS_MAX)
        return false;
    /* 0A000: a replica refuses the role's default isolation, and the next attempt uses the primary. */
    return f->pipelined || slice_eq(f->sqlstate, "0A000") || setup_interrupted(f->sqlstate) ||
           (f->shared && !is_bad_setting(f->sqlstate));
}
