#include "shutdown.h"

#include "replication/base/embed_sql.h"

/* After this time, a connection that a client has held since the shutdown began counts as an
 * "other" session (shutdown.h). The margin allows for the workers' report, which may be a second
 * old. */
static const usec_t WAITING_MIN = SHUTDOWN_HELD_MAX + 2 * USEC_PER_SEC;

EMBED_SQL(SHUTDOWN_SESSIONS_SQL, SQL_FILE("shutdown_backends") SQL_FILE("shutdown_sessions"));
EMBED_SQL(SHUTDOWN_END_SQL,
          SQL_FILE("shutdown_backends") SQL_TEXT(" SELECT pg_terminate_backend(pid) FROM backends"
                                                 " WHERE control AND pid <> pg_backend_pid()"));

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
    if (!is_primary || (shutdown_sessions_known(s, sessions) && sessions->others == 0))
        s->state = SHUTDOWN_DRAINING;
}

bool shutdown_may_end(const struct shutdown *s, const struct shutdown_sessions *sessions)
{
    return s->state == SHUTDOWN_DRAINING && sessions->asked_at >= s->since && sessions->all == 0;
}
