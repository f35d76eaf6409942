#include "identify.h"

#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static bool parse_identity(const struct pgresult *r, struct replica_identity *out)
{
    uint64_t timeline = 0;
    if (pgresult_rows(r) != 1 || pgresult_cols(r) < 3)
        return false;
    const char *system = pgresult_text(r, 0, 0), *number = pgresult_text(r, 0, 1),
               *lsn = pgresult_text(r, 0, 2);
    const bool ok = system && number && lsn && str_to_u64(system, &out->system_identifier) &&
                    str_to_u64(number, &timeline) && timeline <= UINT32_MAX &&
                    lsn_parse(lsn, &out->lsn);
    out->timeline = (uint32_t)timeline;
    return ok;
}

static void on_identity(void *arg, const struct pgresult *r, const struct err *e,
                        enum pgconn_fail fail)
{
    struct identify *q = arg;
    struct replica_identity answer = {0};
    struct err error = *e;
    if (r && !parse_identity(r, &answer)) {
        err_set(&error, ERR_PROTO, "the answer to IDENTIFY_SYSTEM is not understood");
        fail = PGCONN_OTHER;
    }
    pgcontrol_close(&q->control);
    q->on_done(q->arg, error.code ? NULL : &answer, &error, fail);
}

static void on_identify_connected(void *arg)
{
    struct identify *q = arg;
    const usec_t left = q->deadline - clock_now(q->control.clock);
    const struct pgconn_query query = {.sql = "IDENTIFY_SYSTEM", .timeout = MAX(left, USEC_PER_MS)};
    pgcontrol_query(&q->control, &query, on_identity);
}

static void on_identify_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    const struct identify *q = arg;
    q->on_done(q->arg, NULL, e, fail);
}

void identify_init(struct identify *q, uv_loop_t *loop, const struct clock *clock,
                   identify_cb on_done, void *arg)
{
    static const struct pgcontrol_kind kind = {.on_connected = on_identify_connected,
                                               .on_failed = on_identify_failed};
    *q = (struct identify){.control = {.kind = &kind, .loop = loop, .clock = clock, .arg = q},
                           .on_done = on_done,
                           .arg = arg};
}

void identify_start(struct identify *q, const struct pgconn_target *to, usec_t timeout)
{
    struct pgconn_target walsender = *to;
    walsender.replication_commands = true;
    q->deadline = clock_now(q->control.clock) + timeout;
    pgcontrol_connect(&q->control, &walsender, timeout);
    BUG_ON(q->control.state != PGCONTROL_CONNECTING);
}

void identify_cancel(struct identify *q)
{
    pgcontrol_close(&q->control);
}
