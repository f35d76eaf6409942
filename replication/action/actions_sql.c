#include "actions_pg_private.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/core/conninfo.h"

/* What each action says to the server, one statement after the other. */

static enum actions_verdict sql(struct actions_run *r, const char *text)
{
    str_copy(r->sql, sizeof(r->sql), text);
    return STEP_SQL;
}

EMBED_SQL(actions_sql_quiet, SQL_FILE("quiet"));

static bool is_true(const struct pgresult *res)
{
    const char *v = res && pgresult_rows(res) == 1 ? pgresult_text(res, 0, 0) : NULL;
    return v && v[0] == 't';
}

/* Which transaction ids the new primary may assign anew is known only from before it is one: the snapshot of the statement
 * that promotes is taken before pg_promote runs, and after the position that the statement before it told. */
static void take_frontier(struct actions_run *r, const struct pgresult *res)
{
    const char *xmax = res && pgresult_cols(res) == 2 ? pgresult_text(res, 0, 1) : NULL;
    str_copy(r->fork.node, sizeof(r->fork.node), r->what.node.name);
    if (r->what.fork && xmax && str_to_u64(xmax, &r->fork.frontier))
        *r->what.fork = r->fork;
}

static void take_replayed(struct actions_run *r, const struct pgresult *res)
{
    const char *lsn = pgresult_cols(res) == 3 ? pgresult_text(res, 0, 1) : NULL;
    if (!lsn || !lsn_parse(lsn, &r->fork.replayed))
        r->fork.replayed = 0;
}

/* The archive feeds a replica as well. It is cut off for the time of a revocation (14 and later can do that without a
 * restart) unless the setting is in postgresql.auto.conf already, from where it could not be brought back. */
static const char HAS_RESTORE[] =
    "SELECT count(*) > 0 FROM pg_catalog.pg_settings WHERE name = 'restore_command' AND setting <> "
    "'' AND context <> 'postmaster' AND sourcefile !~ 'postgresql[.]auto[.]conf$'";
static const char LEFT_RESTORE[] =
    "SELECT count(*) > 0 FROM pg_catalog.pg_settings WHERE name = 'restore_command' AND setting = "
    "'' AND context <> 'postmaster' AND sourcefile ~ 'postgresql[.]auto[.]conf$'";

/* The last that the replicas received may be the beginning of a record that went on in the next segment. They ask for that
 * segment, and in quorum mode nothing would be written to get there before one of them follows. */
static const char PASS_RECEIVED[] = "SELECT CASE WHEN r > pg_catalog.pg_current_wal_flush_lsn() "
                                    "THEN pg_catalog.pg_switch_wal() END "
                                    "FROM pg_catalog.pg_last_wal_receive_lsn() r";

/* A new primary also forgets the slot that it used as a replica: copies of it (pg_basebackup, pg_rewind) bring its
 * settings along, would ask for a slot that nobody has, and could not even reach consistency. */
static enum actions_verdict step_checkpoint(struct actions_run *r, const struct pgresult *prev)
{
    switch (r->at++) {
    case 0:
        sql(r, "ALTER SYSTEM SET primary_slot_name = ''");
        return STEP_OPTIONAL;
    case 1:
        sql(r, "SELECT pg_catalog.pg_reload_conf()");
        return STEP_OPTIONAL;
    case 2:
        sql(r, PASS_RECEIVED);
        return STEP_OPTIONAL;
    case 3:
        return sql(r, "CHECKPOINT");
    case 4:
        sql(r, LEFT_RESTORE);
        return STEP_OPTIONAL;
    case 5:
        if (!is_true(prev))
            return STEP_DONE;
        sql(r, "ALTER SYSTEM RESET restore_command");
        return STEP_OPTIONAL;
    case 6:
        sql(r, "SELECT pg_catalog.pg_reload_conf()");
        return STEP_OPTIONAL;
    default:
        return STEP_DONE;
    }
}

/* r->sql = ALTER SYSTEM SET primary_conninfo = the rewritten one. Without `to`, only its TLS changes. */
static enum actions_verdict alter_conninfo(struct actions_run *r, const struct pgresult *prev,
                                           const struct conninfo_place *to)
{
    char conninfo[SQL_MAX / 2];
    struct strbuf b;
    const char *old = prev && pgresult_rows(prev) == 1 ? pgresult_text(prev, 0, 0) : NULL;
    if (!old) {
        err_set(&r->err, ERR_SERVER,
                "primary_conninfo cannot be read: the role needs pg_read_all_settings");
        return STEP_FAIL;
    }
    if ((to ? conninfo_repoint(old, to, conninfo, sizeof(conninfo), &r->err)
            : conninfo_with_tls(old, r->what.tls, conninfo, sizeof(conninfo), &r->err)) != 0)
        return STEP_FAIL;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    strbuf_adds(&b, "ALTER SYSTEM SET primary_conninfo = ");
    strbuf_add_sql_literal(&b, conninfo);
    memset(conninfo, 0, sizeof(conninfo));
    return b.truncated ? STEP_FAIL : STEP_SQL;
}

/* A statement with a password in it shall not enter the server's log or its statistics, not even when it fails. Each setting is
 * changed if the server has it and the role may set it. */
enum actions_verdict actions_step_quiet(struct actions_run *r)
{
    snprintf(r->sql, sizeof(r->sql), "%s AND %s", actions_sql_quiet,
             r->control.peer.version >= 150000
                 ? "pg_catalog.has_parameter_privilege(n, 'set')"
                 : "pg_catalog.current_setting('is_superuser') = 'on'");
    return STEP_OPTIONAL;
}

/* A WAL receiver ignores connect_timeout, and the kernel doubles the pause between its tries up to a minute. Commits would wait for that
 * pause after a cut of the network has ended. Source: libpqrcv_connect in libpqwalreceiver.c. */
static const char RECEIVER_CONNECT_MS[] = "10000";

static enum actions_verdict step_repoint(struct actions_run *r, const struct pgresult *prev)
{
    struct strbuf b;
    const struct conninfo_place to = {.host = r->what.to.host,
                                      .port = r->what.to.port,
                                      .user = r->what.user,
                                      .application_name = r->what.application_name,
                                      .dbname = r->what.dbname,
                                      .tcp_user_timeout = RECEIVER_CONNECT_MS};
    switch (r->at++) {
    case 0:
        return actions_step_quiet(r);
    case 1:
        sql(r, r->what.archive ? "SELECT false" : LEFT_RESTORE);
        return STEP_OPTIONAL;
    case 2:
        sql(r, is_true(prev) ? "ALTER SYSTEM RESET restore_command" : "SELECT 1");
        return STEP_OPTIONAL;
    case 3:
        return sql(r, ACTIONS_READ_CONNINFO);
    case 4:
        return alter_conninfo(r, prev, &to);
    case 5:
        strbuf_init(&b, r->sql, sizeof(r->sql));
        strbuf_adds(&b, "ALTER SYSTEM SET primary_slot_name = ");
        strbuf_add_sql_literal(&b, r->what.slot);
        return STEP_SQL;
    case 6:
        return sql(r, "SELECT pg_catalog.pg_reload_conf()");
    default:
        return STEP_DONE;
    }
}

static enum actions_verdict step_raise_tls(struct actions_run *r, const struct pgresult *prev)
{
    switch (r->at++) {
    case 0:
        return actions_step_quiet(r);
    case 1:
        return sql(r, ACTIONS_READ_CONNINFO);
    case 2:
        return alter_conninfo(r, prev, NULL);
    case 3:
        return sql(r, "SELECT pg_catalog.pg_reload_conf()");
    default:
        return STEP_DONE;
    }
}

/* pg_stat_wal_receiver shows a receiver only once it is connected, and one that still connects would begin to confirm commits
 * later. Source: pg_stat_get_wal_receiver in walreceiver.c. */
static const char NO_RECEIVER[] =
    "SELECT (SELECT pg_catalog.count(*) FROM pg_catalog.pg_stat_get_wal_receiver() r "
    "WHERE r.pid IS NOT NULL) + (SELECT pg_catalog.count(*) FROM pg_catalog.pg_stat_activity a "
    "WHERE a.backend_type = 'walreceiver') = 0";

/* Each process takes a reload in its own time: the one that starts receivers may be about to start one as it used to be. So
 * nobody may be there twice in a row. */
static enum actions_verdict step_stop_receiver(struct actions_run *r, const struct pgresult *prev)
{
    const struct conninfo_place nowhere = {.host = ACTIONS_NOWHERE, .port = 1};
    switch (r->at++) {
    case 0:
        return actions_step_quiet(r);
    case 1:
        sql(r, r->what.archive ? HAS_RESTORE : "SELECT false");
        return STEP_OPTIONAL;
    case 2:
        sql(r, is_true(prev) ? "ALTER SYSTEM SET restore_command = ''" : "SELECT 1");
        return STEP_OPTIONAL;
    case 3:
        return sql(r, ACTIONS_READ_CONNINFO);
    case 4:
        return alter_conninfo(r, prev, &nowhere);
    case 5:
        return sql(r, "SELECT pg_catalog.pg_reload_conf()");
    case 6:
    case 8:
        return sql(r, NO_RECEIVER);
    default:
        if (is_true(prev) && r->at > 8)
            return STEP_DONE;
        r->at = is_true(prev) ? 8 : 6;
        return STEP_WAIT;
    }
}

/* Done when a session sees it: the walsenders take the reload at the same time. */
static enum actions_verdict step_set_sync(struct actions_run *r, const struct pgresult *prev)
{
    struct strbuf b;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    switch (r->at++) {
    case 0:
        strbuf_adds(&b, "ALTER SYSTEM SET synchronous_standby_names = ");
        strbuf_add_sql_literal(&b, r->what.names);
        return b.truncated ? STEP_FAIL : STEP_SQL;
    case 1:
        return sql(r, "SELECT pg_catalog.pg_reload_conf()");
    case 2:
        strbuf_adds(&b, "SELECT pg_catalog.current_setting('synchronous_standby_names') = ");
        strbuf_add_sql_literal(&b, r->what.names);
        return STEP_SQL;
    default:
        if (is_true(prev))
            return STEP_DONE;
        r->at = 2;
        return STEP_WAIT;
    }
}

/* A startup process that finds the request together with the end of its WAL receiver first sleeps for
 * wal_retrieve_retry_interval, 5 s by default. A reload wakes it. Source: WaitForWALToBecomeAvailable in xlogrecovery.c. */
static const char WAKE_STARTUP[] =
    "SELECT pg_catalog.pg_is_in_recovery(), (SELECT pg_catalog.pg_reload_conf() "
    "FROM pg_catalog.pg_stat_get_activity(NULL) WHERE backend_type = 'startup' "
    "AND wait_event = 'RecoveryRetrieveRetryInterval')";

/* In recovery; the replay position; and whether replay has stopped at a recovery target. A promotion would end recovery there, and
 * discard what the node has received beyond it. Source: RECOVERY_TARGET_ACTION_PAUSE in xlogrecovery.c. */
static const char BEFORE_PROMOTION[] =
    "SELECT r, CASE WHEN r THEN pg_catalog.pg_last_wal_replay_lsn() END,"
    " CASE WHEN r THEN " OBSERVE_RECOVERY_TARGET_SQL " AND pg_catalog.pg_is_wal_replay_paused() END"
    " FROM (SELECT pg_catalog.pg_is_in_recovery() AS r) s";

static bool stands_at_target(const struct pgresult *res)
{
    const char *v = pgresult_cols(res) == 3 ? pgresult_text(res, 0, 2) : NULL;
    return v && v[0] == 't';
}

/* Idempotent: a node that is a primary already needs nothing. Whether the promotion succeeds is seen by probes. */
static enum actions_verdict step_promote(struct actions_run *r, const struct pgresult *prev)
{
    if (r->what.counted) {
        const enum actions_verdict v = step_set_sync(r, prev);
        if (v != STEP_DONE)
            return v;
        r->what.counted = false;
        r->at = 0;
    }
    switch (r->at++) {
    case 0:
        return sql(r, BEFORE_PROMOTION);
    case 1:
        if (!is_true(prev))
            return STEP_DONE;
        if (stands_at_target(prev)) {
            err_set(&r->err, ERR_SERVER,
                    "its replay has stopped at a recovery target: restart it without one");
            return STEP_FAIL;
        }
        take_replayed(r, prev);
        r->fork.at = clock_now(r->owner->clock);
        return sql(r, "SELECT pg_catalog.pg_promote(false), "
                      "pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot())");
    case 2:
        if (!is_true(prev)) {
            err_set(&r->err, ERR_SERVER, "pg_promote returned false");
            return STEP_FAIL;
        }
        take_frontier(r, prev);
        r->stage = RUN_ACHIEVED;
        return STEP_WAIT;
    case 3:
        return sql(r, WAKE_STARTUP);
    default:
        r->at = 3;
        return is_true(prev) ? STEP_WAIT : STEP_DONE;
    }
}

static enum actions_verdict step_witness(struct actions_run *r, const struct pgresult *prev)
{
    (void)prev;
    switch (r->at++) {
    case 0:
        snprintf(r->sql, sizeof(r->sql), "ALTER SYSTEM SET wal_receiver_timeout = %lld",
                 (long long)(r->what.receiver_timeout / USEC_PER_MS));
        return STEP_SQL;
    case 1:
        return sql(r, "SELECT pg_catalog.pg_reload_conf()");
    default:
        return STEP_DONE;
    }
}

/* step_witness() writes a number without a unit, which distinguishes tanist's value from an operator's. For a role that may
 * not read pg_file_settings, pg_settings shows the value in force and its file. */
static const char WITNESS_IN_FILE[] =
    "SELECT pg_catalog.count(*) > 0 FROM pg_catalog.pg_file_settings WHERE name = "
    "'wal_receiver_timeout' AND sourcefile ~ 'postgresql[.]auto[.]conf$' AND setting = ";
static const char WITNESS_IN_FORCE[] =
    "SELECT pg_catalog.count(*) > 0 FROM pg_catalog.pg_settings WHERE name = "
    "'wal_receiver_timeout' AND sourcefile ~ 'postgresql[.]auto[.]conf$' AND setting = ";

static enum actions_verdict step_reset_witness(struct actions_run *r, const struct pgresult *prev)
{
    const long long ms = (long long)(r->what.receiver_timeout / USEC_PER_MS);
    if (r->at == 1 && prev)
        r->at++;
    switch (r->at++) {
    case 0:
        snprintf(r->sql, sizeof(r->sql), "%s'%lld'", WITNESS_IN_FILE, ms);
        return STEP_OPTIONAL;
    case 1:
        snprintf(r->sql, sizeof(r->sql), "%s'%lld'", WITNESS_IN_FORCE, ms);
        return STEP_SQL;
    case 2:
        return is_true(prev) ? sql(r, "ALTER SYSTEM RESET wal_receiver_timeout") : STEP_DONE;
    case 3:
        return sql(r, "SELECT pg_catalog.pg_reload_conf()");
    default:
        return STEP_DONE;
    }
}

actions_step_fn actions_sql_step(enum failover_effect_kind kind)
{
    switch ((int)kind) {
    case FX_PROMOTE:
        return step_promote;
    case FX_FENCE:
        return actions_fence_step;
    case FX_UNFENCE:
    case FX_UNFENCE_NEW:
        return actions_unfence_step;
    case FX_STOP_RECEIVER:
        return step_stop_receiver;
    case FX_CREATE_SLOT:
        return actions_create_slot_step;
    case FX_SET_SYNC:
        return step_set_sync;
    case FX_REPOINT:
        return step_repoint;
    case FX_RAISE_TLS:
        return step_raise_tls;
    case FX_CHECKPOINT:
        return step_checkpoint;
    case FX_WITNESS:
        return step_witness;
    case FX_SLOTS:
        return actions_slots_step;
    case FX_CLEAR_TARGET:
        return actions_clear_target_step;
    case FX_END_SENDERS:
        return actions_end_senders_step;
    case FX_END_READERS:
        return actions_end_readers_step;
    case FX_RESET_WITNESS:
        return step_reset_witness;
    case FX_SHUT_OUT:
        return actions_shut_out_step;
    case FX_STEP_DOWN:
        return actions_demote_step;
    case FX_STATEMENT:
        return actions_statement_step;
    case FX_STOP:
        return actions_before_stop_step;
    default:
        return NULL;
    }
}
