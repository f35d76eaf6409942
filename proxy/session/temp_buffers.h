/* A backend that has used a temporary table takes no other temp_buffers (check_temp_buffers() in
 * PostgreSQL), and no DISCARD helps. Worker's thread.
 *
 * Any transaction can go on to set it. So a request that may do so (session_may_change_backend) gets
 * such a backend only if one server would refuse it too: its session has used temporary buffers of
 * the same size.
 *
 * A CREATE TEMP TABLE is such a request: it pins its session, which may set the size before the first row.
 *
 * A connection is first marked for the one session that may have used a table there. The server's
 * answers then lift the mark, or widen it to a size. */
#ifndef TANIST_SESSION_TEMP_BUFFERS_H
#define TANIST_SESSION_TEMP_BUFFERS_H

#include "replication/base/attrs.h"

struct server;
struct session;

/* Comes ahead of the session-state query, and may send a Query. */
void temp_buffers_note(struct session *ss);
/* Comes behind its answer. Returns true if it has sent a Query, which leads to session_finish. */
bool temp_buffers_query_size(struct session *ss) MUST_CHECK;
/* Records what the session leaves on a connection that it gives back. */
void temp_buffers_leave(struct session *ss, struct server *s);
/* Returns true if s, which must be marked, suits the inspected batch. */
bool temp_buffers_suit(const struct session *ss, const struct server *s);

#endif
