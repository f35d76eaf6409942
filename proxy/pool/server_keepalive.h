/* Each end of a server connection notices when the other has vanished. Worker's thread.
 *
 * The backend gets its settings in the start-up packet, so no RESET undoes them, and the
 * session-state query does not take them for a client's. They hide the values that the backend would
 * have otherwise, and must not be longer than those. The probes show the node's values, and the
 * login's query shows those of the role and the database.
 *
 * Neither end has a user timeout, because that also ends a connection whose reader only pauses. */
#ifndef TANIST_POOL_SERVER_KEEPALIVE_H
#define TANIST_POOL_SERVER_KEEPALIVE_H

#include <stdbool.h>
#include <stddef.h>

#include "replication/base/clock.h"
#include "replication/core/keepalive.h"

struct err;
struct server;
struct startup_pair;

struct server_keepalive {
    /* The settings of its start-up packet. */
    struct keepalive sent;
    /* Those of its role and database. Until its login has shown them, they are the group's. */
    struct keepalive of_role;
    /* It has logged in again for other settings. */
    bool repeated;
    /* An answer has been due since then, while stream.received had this value. 0: none is. */
    usec_t silent_since;
    uint64_t received;
};

/* The rows are those for keepalive_take. The search_path must be pg_catalog. */
extern const char server_keepalive_sql[];

/* The room for the values of a start-up packet. */
struct server_keepalive_texts {
    char values[KEEPALIVE_NR][12];
};

/* Sets the options of tanist's end, which is about to send its start-up packet. */
void server_keepalive_tune(const struct server *s);
/* Writes at most KEEPALIVE_NR parameters for that packet, and returns their number. They borrow
 * from texts. */
size_t server_keepalive_startup(struct server *s, struct server_keepalive_texts *texts,
                                struct startup_pair *pairs);
/* Returns true if the failed login should be repeated, because a parameter was refused. The pool
 * then does without it for a while. */
bool server_keepalive_refused(struct server *s, const struct err *e);
/* Returns true if a new login would give the backend other settings. */
bool server_keepalive_outdated(const struct server *s);
/* Returns true if a linked connection has not acknowledged its request for so long that its backend
 * has ended. It must be called at each tick, and makes no system call before that time. */
bool server_keepalive_vanished(struct server *s, usec_t now);

#endif
