#include "office.h"

#include <stdio.h>
#include <string.h>

#include "advisory_lock.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/pg/pgconn.h"
#include "replication/pg/probe.h"

/* The first key of our locks; the second is the term. Both are int4 for the function and oid, without a sign, in pg_locks. */
enum { OFFICE_CLASS = 1952542313 };

static const usec_t PATIENCE = 2 * USEC_PER_SEC; /* for a connection and for an answer */
static const usec_t BACK_OFF = USEC_PER_SEC;     /* after a connection that failed */

void office_lock_sql(uint32_t term, char *out, size_t cap)
{
    advisory_lock_shared_sql(OFFICE_CLASS, term, out, cap);
}

/* Anybody may take a lock with these keys. Only those count whose role has what a monitoring role needs. */
void office_look_sql(uint32_t term, char *out, size_t cap)
{
    snprintf(out, cap,
             "SELECT pg_catalog.max(CASE WHEN t > %u THEN t END), "
             "pg_catalog.count(CASE WHEN t < %u THEN pg_catalog.pg_terminate_backend(pid) END) "
             "FROM (SELECT l.objid::pg_catalog.int8 AS t, l.pid FROM pg_catalog.pg_locks l "
             "JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid WHERE l.locktype = 'advisory' "
             "AND l.classid = %d AND l.objsubid = 2 AND l.granted "
             "AND pg_catalog.pg_has_role(a.usesysid, 'pg_monitor', 'MEMBER') OFFSET 0) o",
             (unsigned)term, (unsigned)term, (int)OFFICE_CLASS);
}

enum office_verdict office_judge(const struct pgresult *r, uint32_t term, struct err *e)
{
    const char *higher = pgresult_text(r, 0, 0), *lower = pgresult_text(r, 0, 1);
    if (higher) {
        err_set(e, ERR_REFUSED, "another tanist is now the leader: its term is %s, ours was %u",
                higher, (unsigned)term);
        return OFFICE_LOST;
    }
    return lower && strcmp(lower, "0") == 0 ? OFFICE_OURS : OFFICE_WAIT;
}

/* ---- the lock between two actions ---- */

void office_disconnect(struct office *o)
{
    if (o->conn)
        pgconn_close(o->conn, NULL, NULL);
    o->conn = NULL;
    o->held = false;
}

void office_close(struct office *o)
{
    o->closed = true;
    office_disconnect(o);
}

static void office_failed(struct office *o, const struct err *e)
{
    if (!o->complained)
        LOG_AT(LOG_INFO, "office.failed", LOG_KV({"node", o->node}, {"sqlstate", e->sqlstate}),
               "the fencing lock on %s cannot be taken yet: %s", o->node, e->text);
    o->complained = true;
    o->not_before = clock_now(o->clock) + BACK_OFF;
}

static void on_lost(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct office *o = arg;
    (void)e;
    (void)fail;
    office_disconnect(o);
}

/* Sessions of lower terms that have not gone yet are waited for by the next action. */
static void on_looked(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct office *o = arg;
    struct err why = {0};
    (void)fail;
    if (!r) {
        office_failed(o, e);
        if (!pgconn_usable(o->conn))
            office_disconnect(o);
        return;
    }
    if (office_judge(r, o->term, &why) != OFFICE_LOST)
        return;
    LOG_AT(LOG_NOTICE, "office.refused", LOG_KV({"node", o->node}), "%s: %s", o->node, why.text);
    o->lost = true;
    office_disconnect(o);
}

static void on_locked(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct office *o = arg;
    char sql[OFFICE_SQL_MAX];
    (void)fail;
    if (!r) {
        office_failed(o, e);
        office_disconnect(o);
        return;
    }
    o->held = true;
    o->complained = false;
    office_look_sql(o->term, sql, sizeof(sql));
    pgconn_query(o->conn, &(struct pgconn_query){.sql = sql, .timeout = PATIENCE}, on_looked, o);
}

static void on_connected(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct office *o = arg;
    char sql[OFFICE_SQL_MAX];
    if (fail != PGCONN_OK) {
        office_failed(o, e);
        office_disconnect(o);
        return;
    }
    office_lock_sql(o->term, sql, sizeof(sql));
    pgconn_query(o->conn, &(struct pgconn_query){.sql = sql, .timeout = PATIENCE}, on_locked, o);
}

void office_keep(struct office *o)
{
    struct pgconn_target to;
    if (!o->term || o->conn || o->lost || o->closed || clock_now(o->clock) < o->not_before ||
        !probe_place(o->target, &to))
        return;
    o->conn = pgconn_new(o->loop, on_lost, o);
    if (o->conn)
        pgconn_connect(o->conn, &to, PATIENCE, on_connected, o);
}

void office_claim(struct office *o, uint32_t term)
{
    if (term == o->term)
        return;
    office_disconnect(o);
    o->term = term;
    o->lost = o->complained = false;
    o->not_before = 0;
    office_keep(o);
}

void office_init(struct office *o, uv_loop_t *loop, const struct clock *clock,
                 const struct probe_target *target, const char *node)
{
    *o = (struct office){.loop = loop, .clock = clock, .target = target, .node = node};
}
