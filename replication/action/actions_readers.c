#include "actions_pg_private.h"

#include <stdio.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"

/* FX_END_READERS ends the sessions that block a replica's replay (core/decide/blocked_replay.h). A lower
 * max_standby_streaming_delay would not help: the startup process reads no settings while it waits for a reader. Source:
 * ResolveRecoveryConflictWithVirtualXIDs in standby.c. */

EMBED_SQL(actions_sql_end_readers, SQL_FILE("end_readers"));

/* Terminates the sessions a second time. A backend whose client reads nothing blocks while it sends
 * its FATAL message, until it gets another signal. */
static enum actions_verdict end_again(struct actions_run *r)
{
    snprintf(r->sql, sizeof(r->sql),
             "SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity"
             " WHERE pid IN (%s)",
             r->what.answer);
    return STEP_SQL;
}

enum actions_verdict actions_end_readers_step(struct actions_run *r, const struct pgresult *prev)
{
    const char *first = prev && pgresult_rows(prev) > 0 ? pgresult_text(prev, 0, 0) : NULL;
    switch (r->at++) {
    case 0:
        return str_copy(r->sql, sizeof(r->sql), actions_sql_end_readers) ? STEP_SQL : STEP_FAIL;
    case 1:
        return first && str_copy(r->what.answer, ACTION_ANSWER_MAX, first) ? STEP_WAIT : STEP_DONE;
    case 2:
        return end_again(r);
    case 3:
        if (first) {
            r->at = 2;
            return STEP_WAIT;
        }
        /* The reload wakes the startup process. It would otherwise sleep for up to a second, and seem to be waiting for yet
         * another reader. */
        str_copy(r->sql, sizeof(r->sql), "SELECT pg_catalog.pg_reload_conf()");
        return STEP_SQL;
    default:
        return STEP_DONE;
    }
}
