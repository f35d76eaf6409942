#include "fencing_lock.h"

#include <stdio.h>
#include <string.h>

#include "advisory_lock.h"
#include "replication/base/log.h"
#include "replication/pg/probe.h"

/* The first key of our locks; the second is the term. Both are int4 for the function and oid, without a sign, in pg_locks. */
enum { FENCING_LOCK_CLASS = 1952542313 };

enum { TIMEOUT = 2 * USEC_PER_SEC };

void fencing_lock_sql(uint32_t term, char *out, size_t cap)
{
    advisory_lock_shared_sql(FENCING_LOCK_CLASS, term, out, cap);
}

/* Anybody may take a lock with these keys. Only those count whose role has what a monitoring role needs. */
void fencing_lock_check_sql(uint32_t term, char *out, size_t cap)
{
    snprintf(out, cap,
             "SELECT pg_catalog.max(CASE WHEN t > %u THEN t END), "
             "pg_catalog.count(CASE WHEN t < %u THEN pg_catalog.pg_terminate_backend(pid) END) "
             "FROM (SELECT l.objid::pg_catalog.int8 AS t, l.pid FROM pg_catalog.pg_locks l "
             "JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid WHERE l.locktype = 'advisory' "
             "AND l.classid = %d AND l.objsubid = 2 AND l.granted "
             "AND pg_catalog.pg_has_role(a.usesysid, 'pg_monitor', 'MEMBER') OFFSET 0) o",
             (unsigned)term, (unsigned)term, (int)FENCING_LOCK_CLASS);
}

enum fencing_lock_result fencing_lock_judge(const struct pgresult *r, uint32_t term, struct err *e)
{
    const char *higher = pgresult_text(r, 0, 0), *lower = pgresult_text(r, 0, 1);
    if (higher) {
        err_set(e, ERR_REFUSED, "another tanist is now the leader: its term is %s, ours was %u",
                higher, (unsigned)term);
        return FENCING_LOCK_LOST;
    }
    return lower && strcmp(lower, "0") == 0 ? FENCING_LOCK_OURS : FENCING_LOCK_WAIT;
}

/* ---- the lock between two actions ---- */

static void log_failure(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct fencing_lock *o = arg;
    (void)fail;
    if (!o->complained)
        LOG_AT(LOG_INFO, "office.failed", LOG_KV({"node", o->node}, {"sqlstate", e->sqlstate}),
               "the fencing lock on %s cannot be taken yet: %s", o->node, e->text);
    o->complained = true;
}

/* Sessions of lower terms that have not gone yet are waited for by the next action. */
static void on_checked(void *arg, const struct pgresult *r, const struct err *e,
                       enum pgconn_fail fail)
{
    struct fencing_lock *o = arg;
    struct err why = {0};
    if (!r) {
        log_failure(o, e, fail);
        if (o->control.state == PGCONTROL_CLOSED)
            pgcontrol_fail(&o->control);
        return;
    }
    if (fencing_lock_judge(r, o->term, &why) != FENCING_LOCK_LOST)
        return;
    LOG_AT(LOG_NOTICE, "office.refused", LOG_KV({"node", o->node}), "%s: %s", o->node, why.text);
    o->lost = true;
    pgcontrol_close(&o->control);
}

static void on_locked(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct fencing_lock *o = arg;
    char sql[FENCING_LOCK_SQL_MAX];
    if (!r) {
        log_failure(o, e, fail);
        pgcontrol_fail(&o->control);
        return;
    }
    o->complained = false;
    fencing_lock_check_sql(o->term, sql, sizeof(sql));
    pgcontrol_query(&o->control, &(struct pgconn_query){.sql = sql, .timeout = TIMEOUT},
                    on_checked);
}

static void on_connected(void *arg)
{
    struct fencing_lock *o = arg;
    char sql[FENCING_LOCK_SQL_MAX];
    fencing_lock_sql(o->term, sql, sizeof(sql));
    pgcontrol_query(&o->control, &(struct pgconn_query){.sql = sql, .timeout = TIMEOUT}, on_locked);
}

void fencing_lock_keep(struct fencing_lock *o)
{
    const struct pgconn_target to = probe_place(o->target, o->node);
    if (o->term && !o->lost)
        (void)pgcontrol_ensure(&o->control, &to);
}

void fencing_lock_claim(struct fencing_lock *o, uint32_t term)
{
    if (term == o->term)
        return;
    pgcontrol_close(&o->control);
    o->term = term;
    o->lost = o->complained = false;
    fencing_lock_keep(o);
}

void fencing_lock_init(struct fencing_lock *o, uv_loop_t *loop, const struct clock *clock,
                       const struct probe_target *target, const char *node)
{
    static const struct pgcontrol_kind kind = {.connect_timeout = TIMEOUT,
                                               .pause_min = USEC_PER_SEC / 4,
                                               .pause_max = USEC_PER_SEC,
                                               .on_connected = on_connected,
                                               .on_failed = log_failure};
    *o = (struct fencing_lock){.target = target, .node = node};
    o->control = (struct pgcontrol){.kind = &kind, .loop = loop, .clock = clock, .arg = o};
}
