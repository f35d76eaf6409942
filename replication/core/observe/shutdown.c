#include "shutdown.h"

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"

/* After this time, a connection that a client has held since the shutdown began counts as an
 * "other" session (shutdown.h). The margin allows for the workers' report, which may be a second
 * old. */
static const usec_t WAITING_MIN = SHUTDOWN_HELD_MAX + 2 * USEC_PER_SEC;
/* The pools have closed their connections by then, unless their tanist stands still. */
static const usec_t DRAINING_MAX = SHUTDOWN_GRACE + 2 * USEC_PER_SEC;

/* clang-format off */
EMBED_SQL(shutdown_sql_count, SQL_FILE("shutdown_backends") SQL_FILE("shutdown_sessions"));
EMBED_SQL(shutdown_sql_end_clients,
          SQL_FILE("shutdown_backends") SQL_FILE("shutdown_sessions") SQL_FILE("shutdown_clients"));
EMBED_SQL(shutdown_sql_end_control,
          SQL_FILE("shutdown_backends") SQL_TEXT(" SELECT pg_terminate_backend(pid) FROM backends"
                                                 " WHERE control AND pid <> pg_backend_pid()"));
/* clang-format on */

const char *shutdown_task_sql(enum shutdown_task task)
{
    static const char *const texts[] = {[SHUTDOWN_COUNT] = shutdown_sql_count,
                                        [SHUTDOWN_END_CLIENTS] = shutdown_sql_end_clients,
                                        [SHUTDOWN_END_CONTROL] = shutdown_sql_end_control};
    BUG_ON(task <= SHUTDOWN_NO_TASK || task > SHUTDOWN_END_CONTROL);
    return texts[task];
}

bool shutdown_sessions_known(const struct shutdown *s, const struct shutdown_sessions *sessions)
{
    return sessions->asked_at >= s->since + WAITING_MIN;
}

void shutdown_step(struct shutdown *s, bool stops, bool is_primary,
                   const struct shutdown_sessions *sessions, usec_t now)
{
    if (!stops) {
        *s = (struct shutdown){0};
        return;
    }
    if (s->state == SHUTDOWN_NONE)
        *s = (struct shutdown){.state = SHUTDOWN_WAITING, .since = now};
    if (s->state != SHUTDOWN_WAITING)
        return;
    const bool known = shutdown_sessions_known(s, sessions);
    if (known && sessions->others > 0)
        s->others_at = sessions->asked_at;
    /* A client that begins one long transaction after the other needs this time to count again. */
    const bool only_tanists = known && sessions->asked_at >= s->others_at + WAITING_MIN;
    if (!is_primary || only_tanists || sessions->drains)
        *s = (struct shutdown){.state = SHUTDOWN_DRAINING, .since = now};
}

enum shutdown_task shutdown_next_task(const struct shutdown *s, bool is_primary,
                                      const struct shutdown_sessions *sessions)
{
    BUG_ON(s->state == SHUTDOWN_NONE);
    if (s->state != SHUTDOWN_DRAINING || sessions->asked_at < s->since)
        return SHUTDOWN_COUNT;
    if (sessions->all == 0)
        return SHUTDOWN_END_CONTROL;
    return is_primary && sessions->asked_at >= s->since + DRAINING_MAX ? SHUTDOWN_END_CLIENTS
                                                                       : SHUTDOWN_COUNT;
}
