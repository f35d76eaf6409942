#include "node_report.h"

#include <string.h>
#include <sysexits.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static const char PREFIX[] = "tanist: ";

static void take_progress(struct node_report *r, const char *value)
{
    char text[48];
    uint64_t done = 0, total = 0;
    char *slash = str_copy(text, sizeof(text), value) ? strchr(text, '/') : NULL;
    if (!slash)
        return;
    *slash = '\0';
    if (str_to_u64(text, &done) && str_to_u64(slash + 1, &total) && total <= UINT64_MAX / 100) {
        r->done_kb = done < total ? done : total;
        r->total_kb = total;
    }
}

static uint32_t timeline_in(const char *value)
{
    uint64_t n = 0;
    return str_to_u64(value, &n) && n <= UINT32_MAX ? (uint32_t)n : 0;
}

bool node_report_take(struct node_report *r, const char *line)
{
    const char *equals = strchr(line, '=');
    if (!equals || !slice_starts(slice_of(line), PREFIX))
        return false;
    const char *start = line + strlen(PREFIX), *value = equals + 1;
    const struct slice key = {.p = start, .n = (size_t)(equals - start)};
    if (slice_eq(key, "step"))
        (void)str_copy(r->step, sizeof(r->step), value);
    else if (slice_eq(key, "state"))
        (void)str_copy(r->state, sizeof(r->state), value);
    else if (slice_eq(key, "role"))
        (void)str_copy(r->role, sizeof(r->role), value);
    else if (slice_eq(key, "link"))
        (void)str_copy(r->link, sizeof(r->link), value);
    else if (slice_eq(key, "checkpoint") && !lsn_parse(value, &r->checkpoint))
        r->checkpoint = 0;
    else if (slice_eq(key, "timeline"))
        r->timeline = timeline_in(value);
    else if (slice_eq(key, "progress"))
        take_progress(r, value);
    else if (slice_eq(key, "wal_kept"))
        (void)str_copy(r->wal_kept, sizeof(r->wal_kept), value);
    else if (slice_eq(key, "old_data"))
        (void)str_copy(r->old_data, sizeof(r->old_data), value);
    else if (slice_eq(key, "replaced"))
        (void)str_copy(r->replaced, sizeof(r->replaced), value);
    else if (slice_eq(key, "tls"))
        (void)str_copy(r->tls, sizeof(r->tls), value);
    else if (slice_eq(key, "error"))
        (void)str_copy(r->error, sizeof(r->error), value);
    else if (slice_eq(key, "warning") && r->n_warnings < NODE_REPORT_WARNINGS_MAX)
        (void)str_copy(r->warnings[r->n_warnings++], NODE_REPORT_TEXT_MAX, value);
    return true;
}

int node_report_percent(const struct node_report *r)
{
    return r->total_kb ? (int)(r->done_kb * 100 / r->total_kb) : -1;
}

bool node_report_runs_as_primary(const struct node_report *r)
{
    return strcmp(r->state, "running") == 0 && strcmp(r->role, "primary") == 0;
}

enum node_result node_report_result(int exit_status)
{
    switch (exit_status) {
    case 0:
        return NODE_RESULT_DONE;
    case EX_TEMPFAIL:
        return NODE_RESULT_AGAIN;
    case EX_DATAERR:
        return NODE_RESULT_NEEDS_COPY;
    case EX_NOPERM:
        return NODE_RESULT_REFUSED;
    default:
        return NODE_RESULT_FAILED;
    }
}

const char *node_report_action_name(enum node_action a)
{
    static const char *const names[NODE_ACTION_NR] = {
        [NODE_ACTION_CHECK] = "check",
        [NODE_ACTION_STATUS] = "status",
        [NODE_ACTION_START_REPLICA] = "start",
        [NODE_ACTION_START_PRIMARY] = "start",
        [NODE_ACTION_STOP] = "stop",
        [NODE_ACTION_RESTART] = "restart",
        [NODE_ACTION_REWIND] = "rewind",
        [NODE_ACTION_CLONE] = "clone",
        [NODE_ACTION_DISCARD] = "discard",
        [NODE_ACTION_PASSWORD] = "password",
        [NODE_ACTION_TLS] = "tls",
    };
    BUG_ON(a <= NODE_ACTION_NONE || a >= NODE_ACTION_NR);
    return names[a];
}
