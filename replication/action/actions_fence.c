#include "actions_pg_private.h"

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/core/decide/fence_list.h"

/* The fence of an old primary, and its removal. default_transaction_read_only is the sign by which probes see a fence, so it is set
 * first and reset last. */

EMBED_SQL(actions_sql_end_clients, SQL_FILE("end_clients"));

#define SET_NAMES(value) "ALTER SYSTEM SET synchronous_standby_names = '" value "'"

static const char RELOAD[] = "SELECT pg_catalog.pg_reload_conf()";
static const char READ_NAMES[] =
    "SELECT setting, sourcefile ~ 'postgresql[.]auto[.]conf$' FROM pg_catalog.pg_settings"
    " WHERE name = 'synchronous_standby_names'";
/* Commits begin to wait when the checkpointer has read the list, which it does at once in these states. Source:
 * UpdateSharedMemoryConfig in checkpointer.c. */
static const char LIST_IS_READ[] =
    "SELECT pg_catalog.current_setting('synchronous_standby_names') <> '', EXISTS (SELECT FROM"
    " pg_catalog.pg_stat_activity WHERE backend_type = 'checkpointer' AND wait_event IN"
    " ('CheckpointerMain', 'CheckpointWriteDelay'))";
/* A checkpointer that is busy for so many polls is given a CHECKPOINT, which begins after it has read the list. */
enum { BUSY_POLLS_MAX = 30 };

static enum actions_verdict statement(struct actions_run *r, const char *text,
                                      enum actions_verdict verdict)
{
    str_copy(r->sql, sizeof(r->sql), text);
    return verdict;
}

static struct slice column(const struct pgresult *res, int col)
{
    return slice_of(pgresult_rows(res) == 1 ? pgresult_text(res, 0, col) : NULL);
}

enum fence_step {
    FENCE_READ_ONLY = 0,
    FENCE_READ_NAMES,
    FENCE_SET_NAMES,
    FENCE_RELOAD_NAMES,
    FENCE_PAUSE,
    FENCE_POLL,
    FENCE_JUDGE_POLL,
    FENCE_END_CLIENTS,
    FENCE_END_SUPERUSERS,
    FENCE_AWAIT_LISTENERS
};

static enum actions_verdict go_on_at(struct actions_run *r, enum fence_step next, const char *text)
{
    r->at = (int)next;
    return statement(r, text, STEP_SQL);
}

static enum actions_verdict judge_poll(struct actions_run *r, const struct pgresult *res)
{
    const bool reloaded = slice_eq(column(res, 0), "t");
    if (reloaded && slice_eq(column(res, 1), "t"))
        return go_on_at(r, FENCE_END_SUPERUSERS, actions_sql_end_clients);
    if (reloaded && ++r->busy_polls > BUSY_POLLS_MAX)
        return statement(r, "CHECKPOINT", STEP_OPTIONAL);
    r->at = FENCE_POLL;
    return STEP_WAIT;
}

/* New sessions are read-only by default and the present ones end. A role without superuser rights may not end
 * superusers' sessions, so those are tried apart. Walsenders stay: replicas shall get the last WAL. */
enum actions_verdict actions_fence_step(struct actions_run *r, const struct pgresult *prev)
{
    switch (r->at++) {
    case FENCE_READ_ONLY:
        return statement(r, "ALTER SYSTEM SET default_transaction_read_only = on", STEP_SQL);
    case FENCE_READ_NAMES:
        return r->what.blocks_commits ? statement(r, READ_NAMES, STEP_SQL)
                                      : go_on_at(r, FENCE_END_CLIENTS, RELOAD);
    case FENCE_SET_NAMES:
        /* Commits that have a list wait already for the replicas, which leave. */
        if (column(prev, 0).n > 0)
            return go_on_at(r, FENCE_END_CLIENTS, RELOAD);
        return statement(r,
                         slice_eq(column(prev, 1), "t") ? SET_NAMES(FENCE_LIST_OVER_EMPTY)
                                                        : SET_NAMES(FENCE_LIST),
                         STEP_SQL);
    case FENCE_RELOAD_NAMES:
        return statement(r, RELOAD, STEP_SQL);
    case FENCE_PAUSE:
        return STEP_WAIT;
    case FENCE_POLL:
        return statement(r, LIST_IS_READ, STEP_SQL);
    case FENCE_JUDGE_POLL:
        return judge_poll(r, prev);
    case FENCE_END_CLIENTS:
        return statement(r, actions_sql_end_clients, STEP_SQL);
    case FENCE_END_SUPERUSERS:
        return statement(r,
                         "SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(a.pid)) FROM "
                         "pg_catalog.pg_stat_activity a "
                         "WHERE a.backend_type = 'client backend' AND a.application_name <> "
                         "'tanist' AND a.pid <> pg_catalog.pg_backend_pid() "
                         "AND a.wait_event IS DISTINCT FROM 'SyncRep'",
                         STEP_OPTIONAL);
    default:
        r->at = FENCE_AWAIT_LISTENERS;
        return actions_await_listeners(r, prev);
    }
}

enum unfence_step {
    UNFENCE_RELOAD_FIRST = 0,
    UNFENCE_PAUSE,
    UNFENCE_READ_NAMES,
    UNFENCE_RESET_NAMES,
    UNFENCE_READ_ONLY,
    UNFENCE_RELOAD
};

static enum actions_verdict reset_names(struct actions_run *r, struct slice names)
{
    if (slice_eq(names, FENCE_LIST))
        return statement(r, "ALTER SYSTEM RESET synchronous_standby_names", STEP_SQL);
    return statement(r, slice_eq(names, FENCE_LIST_OVER_EMPTY) ? SET_NAMES("") : "SELECT 1",
                     STEP_SQL);
}

/* A fence that was cut short may have left its list in the file alone, hence the first reload. A new primary gets its list from the
 * promotion, which may run at the same time. */
enum actions_verdict actions_unfence_step(struct actions_run *r, const struct pgresult *prev)
{
    if (r->at == UNFENCE_RELOAD_FIRST && r->what.kind == FX_UNFENCE_NEW)
        r->at = UNFENCE_READ_ONLY;
    switch (r->at++) {
    case UNFENCE_RELOAD_FIRST:
    case UNFENCE_RELOAD:
        return statement(r, RELOAD, STEP_SQL);
    case UNFENCE_PAUSE:
        return STEP_WAIT;
    case UNFENCE_READ_NAMES:
        return statement(r, READ_NAMES, STEP_SQL);
    case UNFENCE_RESET_NAMES:
        return reset_names(r, column(prev, 0));
    case UNFENCE_READ_ONLY:
        return statement(r, "ALTER SYSTEM RESET default_transaction_read_only", STEP_SQL);
    default:
        return STEP_DONE;
    }
}
