#include "advisory_lock.h"

#include <stdio.h>

#include "replication/base/bug.h"

/* A lock as the functions name it, and as pg_locks shows it. */
struct lock {
    const char *mode;
    char arguments[32];
    uint32_t classid, objid;
    int objsubid;
    bool ends_tanists;
};

/* Both statements go in one message, so that hardly any session can get in between. A lock that the first one got is taken again by
 * the second, and ends with the session or with its action. */
static void write_lock_sql(const struct lock *l, char *out, size_t cap)
{
    const int n = snprintf(
        out, cap,
        "SELECT CASE WHEN NOT pg_catalog.pg_try_advisory_lock%s(%s) THEN"
        " (SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(pid))"
        " FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_stat_activity a USING (pid)"
        " WHERE l.locktype = 'advisory' AND l.classid = '%u' AND l.objid = '%u' AND l.objsubid = %d"
        " AND a.datname = pg_catalog.current_database() AND (a.usename IS DISTINCT FROM "
        "session_user%s))"
        " END; SELECT pg_catalog.pg_advisory_lock%s(%s)",
        l->mode, l->arguments, (unsigned)l->classid, (unsigned)l->objid, l->objsubid,
        l->ends_tanists ? " OR a.application_name = 'tanist'" : "", l->mode, l->arguments);
    BUG_ON(n < 0 || (size_t)n >= cap);
}

static void write_exclusive_sql(int64_t key, bool ends_tanists, char *out, size_t cap)
{
    struct lock l = {.mode = "",
                     .classid = (uint32_t)((uint64_t)key >> 32),
                     .objid = (uint32_t)key,
                     .objsubid = 1,
                     .ends_tanists = ends_tanists};
    snprintf(l.arguments, sizeof(l.arguments), "%lld", (long long)key);
    write_lock_sql(&l, out, cap);
}

void advisory_lock_sql(int64_t key, char *out, size_t cap)
{
    write_exclusive_sql(key, false, out, cap);
}

void advisory_lock_seize_sql(int64_t key, char *out, size_t cap)
{
    write_exclusive_sql(key, true, out, cap);
}

void advisory_lock_try_sql(int64_t key, char *out, size_t cap)
{
    const int n =
        snprintf(out, cap, "SELECT 1 WHERE pg_catalog.pg_try_advisory_lock(%lld)", (long long)key);
    BUG_ON(n < 0 || (size_t)n >= cap);
}

void advisory_lock_shared_sql(uint32_t first, uint32_t second, char *out, size_t cap)
{
    struct lock l = {.mode = "_shared", .classid = first, .objid = second, .objsubid = 2};
    /* The keys of the function have a sign; those in pg_locks have none. */
    snprintf(l.arguments, sizeof(l.arguments), "%d, '%d'", (int)(int32_t)first,
             (int)(int32_t)second);
    write_lock_sql(&l, out, cap);
}
