/* A smart shutdown refuses new sessions, and waits for the old ones. This decides when tanist ends
 * its own. Pure.
 *
 *     NONE -> WAITING -> DRAINING        A replica skips WAITING. Each state can return to NONE.
 *
 * The primary serves while it has an *other* session, because it would stay up for that one, and
 * take no writes. A session is not another one if it is a control session, or a pooled connection
 * that some tanist can close soon. Each tanist marks those by advisory locks, so all see the same.
 * Control sessions end last, once nothing else is left. Until then the node answers its probes, so
 * no failover starts beside a session that can still write. */
#ifndef TANIST_CORE_SHUTDOWN_H
#define TANIST_CORE_SHUTDOWN_H

#include <stdbool.h>

#include "replication/core/topology.h"

/* A pooled connection that a client has held for longer counts as another session. */
enum { SHUTDOWN_HELD_MAX = 2 * USEC_PER_SEC };
/* This is the LIMIT of shutdown_sessions.sql. */
enum { SHUTDOWN_NAMES_MAX = 3 };

/* The node's sessions besides the control sessions. Zeroed: not known. */
struct shutdown_sessions {
    /* When the query was sent. */
    usec_t asked_at;
    int all, others;
    /* The oldest few of the others, for people. */
    char names[384];
};

/* Zeroed: the node does not stop. */
struct shutdown {
    enum topo_shutdown state;
    usec_t since;
};

/* The parameter is an array of this tanist's backends. The one row has the members of struct
 * shutdown_sessions, from `all` on. */
extern const char SHUTDOWN_SESSIONS_SQL[];
/* Ends the control sessions of all tanists, except for the one that runs it. */
extern const char SHUTDOWN_END_SQL[];

/* Moves the state. `stops` says that the server behind the probe's connection is shutting down. */
void shutdown_step(struct shutdown *s, bool stops, bool is_primary,
                   const struct shutdown_sessions *sessions, usec_t now);
/* Returns true if the count is late enough to tell the other sessions from those of tanists. */
bool shutdown_sessions_known(const struct shutdown *s, const struct shutdown_sessions *sessions);
/* Returns true if only control sessions keep the node from stopping. */
bool shutdown_may_end(const struct shutdown *s, const struct shutdown_sessions *sessions);

#endif
