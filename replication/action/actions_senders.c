#include "actions_pg_private.h"

#include "advisory_lock.h"
#include "replication/base/str.h"
#include "replication/core/wal/wal_message.h"

/* Actions that keep replicas from receiving what the old primary of a switchover writes behind its fence. */

/* Logical walsenders have a database, and a running base backup is no stream. Both stay, and so do the streams of tanists. */
#define SENDERS                                                                             \
    " FROM pg_catalog.pg_stat_replication r JOIN pg_catalog.pg_stat_activity a USING (pid)" \
    " WHERE a.datid IS NULL AND r.state <> 'backup' AND " WAL_SENDER_IS_OTHER
#define END_SENDERS "SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(pid))" SENDERS

static enum actions_verdict with_slot(struct actions_run *r, const char *head, const char *tail)
{
    struct strbuf b;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    strbuf_adds(&b, head);
    strbuf_add_sql_literal(&b, r->what.slot);
    strbuf_adds(&b, tail);
    return b.truncated ? STEP_FAIL : STEP_SQL;
}

/* A candidate without a slot cannot be told from the others. It loses its walsender too, and connects again. */
enum actions_verdict actions_end_senders_step(struct actions_run *r, const struct pgresult *prev)
{
    (void)prev;
    if (r->at++ > 0)
        return STEP_DONE;
    return with_slot(r,
                     END_SENDERS " AND NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots"
                                 " WHERE active_pid = pid AND slot_name = ",
                     ")");
}

static bool has_value(const struct pgresult *res)
{
    return res && pgresult_rows(res) == 1 && pgresult_text(res, 0, 0);
}

/* The change of the roles is WAL behind the fork, so the rewind that this server needs anyway undoes it. The monitoring role
 * keeps its right: a rejoin may use it. One session at a time changes the roles. */
static const int64_t LOCK_KEY = 7308604759847528;
static const char REVOKE[] =
    "DO $$DECLARE r name; BEGIN FOR r IN SELECT rolname FROM pg_catalog.pg_roles"
    " WHERE rolreplication AND NOT rolsuper AND rolname <> current_user"
    " LOOP EXECUTE pg_catalog.format('ALTER ROLE %I NOREPLICATION', r); END LOOP; END$$";

/* A replica cannot stream without its slot, nor without the right of its role. A superuser's right cannot be taken away, and
 * only a superuser takes another's: so the action succeeds if either way has worked. */
enum actions_verdict actions_shut_out_step(struct actions_run *r, const struct pgresult *prev)
{
    switch (r->at++) {
    case 0:
        advisory_lock_sql(LOCK_KEY, r->sql, sizeof(r->sql));
        return STEP_SQL;
    case 1:
        (void)with_slot(
            r,
            "SELECT pg_catalog.pg_drop_replication_slot(slot_name)::text FROM "
            "pg_catalog.pg_replication_slots WHERE slot_type = 'physical' AND slot_name = ",
            "");
        return STEP_OPTIONAL;
    case 2:
        if (has_value(prev))
            return STEP_DONE;
        str_copy(r->sql, sizeof(r->sql), REVOKE);
        return STEP_SQL;
    case 3:
        str_copy(r->sql, sizeof(r->sql), END_SENDERS);
        return STEP_OPTIONAL;
    default:
        return STEP_DONE;
    }
}
