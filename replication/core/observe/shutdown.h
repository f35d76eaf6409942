/* A smart shutdown refuses new sessions, and waits for the old ones. This file decides when tanist
 * ends its own sessions. Pure.
 *
 *     NONE -> WAITING -> DRAINING        A replica skips WAITING. Each state can return to NONE.
 *
 * An "other" session is one that is neither a control session nor a pooled connection that some
 * tanist can close soon. Each tanist marks such pooled connections by advisory locks, so all count
 * alike. tanist keeps using the primary while it has an "other" session: the server would stay up
 * for that session anyway, and draining would only stop the writes. Control sessions end last, once
 * nothing else is left. Until then the node answers its probes, so no failover starts while a
 * session can still write. */
#ifndef TANIST_CORE_SHUTDOWN_H
#define TANIST_CORE_SHUTDOWN_H

#include "replication/core/topology.h"

/* A pooled connection that a client has held for longer than this counts as an "other" session. */
enum { SHUTDOWN_HELD_MAX = 2 * USEC_PER_SEC };
/* The most sessions that are named. It must equal the LIMIT of shutdown_sessions.sql. */
enum { SHUTDOWN_NAMES_MAX = 3 };

/* Counts of the node's sessions, without the control sessions. Zeroed: not known. */
struct shutdown_sessions {
    /* When the query was sent. */
    usec_t asked_at;
    int all, others;
    /* The oldest few of the "other" sessions, as text for the operator. */
    char names[384];
};

/* Zeroed: the node is not shutting down. */
struct shutdown {
    enum topo_shutdown state;
    usec_t since;
};

/* The parameter is an array of the pids of this tanist's backends. The one row has `all`, `others`
 * and `names` of struct shutdown_sessions. */
extern const char SHUTDOWN_SESSIONS_SQL[];
/* Ends the control sessions of all tanists, except for the one that runs it. */
extern const char SHUTDOWN_END_SQL[];

/* Advances the state. `stops` says that the server behind the probe's connection is shutting
 * down. */
void shutdown_step(struct shutdown *s, bool stops, bool is_primary,
                   const struct shutdown_sessions *sessions, usec_t now);
/* Returns true if the sessions were counted long enough after the shutdown began to distinguish the
 * "other" sessions from those of tanists. */
bool shutdown_sessions_known(const struct shutdown *s, const struct shutdown_sessions *sessions);
/* Returns true if only control sessions keep the node from stopping. */
bool shutdown_may_end(const struct shutdown *s, const struct shutdown_sessions *sessions);

#endif
