/* Homes. With backend_pid = server, a session is told the process id of a server of the primary that is its home: as long
 * as the pool has room, no other session has the same one, and the session runs there whenever that server is free. So
 * while there are no more sessions than pool_size, pids mean what they mean without tanist: in pg_locks,
 * pg_blocking_pids(), pg_terminate_backend() and notifications. A home is a preference, not a pin: it is lent to others
 * rather than let anybody wait, and a server that is closed or moves to another worker is nobody's home. A session that
 * found none keeps a number that no process has. Worker's thread. */
#ifndef TANIST_POOL_HOME_H
#define TANIST_POOL_HOME_H

#include "replication/base/attrs.h"

struct lease;
struct pool;
struct server;

/* The server, which is nobody's, becomes the home of who holds it. */
void home_make(struct server *s, struct lease *l);
/* Who had it has gone. */
void home_leave(struct lease *l);
/* Closed, or about to move to another worker. Its session still counts as one that was told a pid, so that a newcomer who
 * took the server away does not get it for good. */
void home_server_gone(struct server *s);
/* Have as many sessions been told the pid of a server as there can be servers? */
bool home_all_taken(const struct pool *p) MUST_CHECK;

/* In a pool with homes, the idle server that it shall have; NULL: none, or a new one is better. */
struct server *home_choose(struct pool *p, const struct lease *l) MUST_CHECK;
/* The idle server that another worker may have: it wants one for its own work, or one that is nobody's home. */
struct server *home_spare(const struct pool *p, bool for_home) MUST_CHECK;
/* May the server stay open? A home keeps the defaults with which its session began. */
bool home_keeps(const struct server *s) MUST_CHECK;
/* Returns true if the connection is the home of a session that waits in its pool. */
bool home_is_awaited(const struct server *s) MUST_CHECK;
/* Returns the waiter that gets the released connection, or NULL: the session whose home it is, or
 * else the first one that is not about to get its own. */
struct lease *home_first_waiter(const struct pool *p, const struct server *s) MUST_CHECK;
/* Do all that wait seek a home, or for their own to return? */
bool home_wanted_only(const struct pool *p) MUST_CHECK;

#endif
