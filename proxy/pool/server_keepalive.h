/* TCP keepalive for server connections, so that each end notices when the other has vanished.
 * Worker's thread.
 *
 * The backend gets its keepalive settings in the start-up packet. So no RESET undoes them, and the
 * session-state query does not mistake them for a client's settings. They override the values of
 * the node, role and database, and must not be longer than those. The probes read the node's
 * values, and a query at login reads those of the role and the database.
 *
 * Neither end sets tcp_user_timeout, which would also end a connection whose peer merely pauses
 * reading. */
#ifndef TANIST_POOL_SERVER_KEEPALIVE_H
#define TANIST_POOL_SERVER_KEEPALIVE_H

#include <stddef.h>

#include "replication/base/clock.h"
#include "replication/core/keepalive.h"

struct err;
struct server;
struct startup_pair;

struct server_keepalive {
    /* The settings that the start-up packet had. */
    struct keepalive sent;
    /* The settings of the role and database. Until the login has read them, they are those that the
     * pool's group knows. */
    struct keepalive of_role;
    /* The login was repeated with other settings. */
    bool repeated;
    /* Since when an answer is due and nothing has arrived (0: none is due), and stream.received at
     * that time. */
    usec_t silent_since;
    uint64_t received;
};

/* Each row of this query is a name and a value for keepalive_take. The search_path must be
 * pg_catalog. */
extern const char server_keepalive_sql[];

/* Buffers for the keepalive values of a start-up packet. */
struct server_keepalive_texts {
    char values[KEEPALIVE_NR][12];
};

/* Sets the keepalive options of tanist's socket. Call it before the start-up packet is sent. */
void server_keepalive_tune(const struct server *s);
/* Writes at most KEEPALIVE_NR parameters for the start-up packet, and returns their number. Their
 * values point into `texts`. */
size_t server_keepalive_startup(struct server *s, struct server_keepalive_texts *texts,
                                struct startup_pair *pairs);
/* Returns true if the failed login should be repeated, because the node refused a keepalive
 * parameter. The pool then leaves that parameter out for a while. */
bool server_keepalive_refused(struct server *s, const struct err *e);
/* Returns true if a new login would give the backend other settings. */
bool server_keepalive_outdated(const struct server *s);
/* Returns true if a linked connection's request has been unacknowledged for so long that the
 * backend must have ended. Call it at each tick; it makes no system call until that time has
 * passed. */
bool server_keepalive_vanished(struct server *s, usec_t now);

#endif
