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
 * session can still write.
 *
 * A primary that drains takes no writes, so that state has a deadline. When one tanist drains, all
 * do. Each closes the connections that clients hold beyond SHUTDOWN_GRACE, and whatever remains
 * after that is terminated. */
#ifndef TANIST_CORE_SHUTDOWN_H
#define TANIST_CORE_SHUTDOWN_H

#include "replication/core/topology.h"

/* A pooled connection that a client has held for longer than this counts as an "other" session. */
enum { SHUTDOWN_HELD_MAX = 2 * USEC_PER_SEC };
/* A connection to a draining primary is closed when its client has held it for this long. */
enum { SHUTDOWN_GRACE = SHUTDOWN_HELD_MAX + USEC_PER_SEC };
/* The most sessions that are named. It must equal the LIMIT of shutdown_sessions.sql. */
enum { SHUTDOWN_NAMES_MAX = 3 };

/* Counts of the node's sessions, without the control sessions. Zeroed: not known. */
struct shutdown_sessions {
    /* When the query was sent. */
    usec_t asked_at;
    int all, others;
    /* Some tanist has begun to drain the node. */
    bool drains;
    /* The oldest few of the "other" sessions, as text for the operator. */
    char names[384];
};

/* Zeroed: the node is not shutting down. */
struct shutdown {
    enum topo_shutdown state;
    /* When the state began. */
    usec_t since;
    /* When the node was last seen to have an "other" session; 0: never. */
    usec_t others_at;
};

/* What a probe does during a shutdown. */
enum shutdown_task {
    SHUTDOWN_NO_TASK = 0,
    /* Marks this tanist's backends, and counts the sessions. */
    SHUTDOWN_COUNT,
    /* The same, and terminates the clients' sessions as far as the role may. */
    SHUTDOWN_END_CLIENTS,
    /* Ends the control sessions of all tanists, except for the one that runs it. */
    SHUTDOWN_END_CONTROL
};

/* In place of its backends, a tanist that drains marks this pid. */
#define SHUTDOWN_DRAIN_MARK "{0}"

/* Returns the query of a task. Except for SHUTDOWN_END_CONTROL, its parameter is an array of the
 * pids to mark, and its one row has `all`, `others`, `names` and `drains` of struct
 * shutdown_sessions. */
const char *shutdown_task_sql(enum shutdown_task task);

/* Advances the state. `stops` says that the server behind the probe's connection is shutting
 * down. */
void shutdown_step(struct shutdown *s, bool stops, bool is_primary,
                   const struct shutdown_sessions *sessions, usec_t now);
/* Returns true if the sessions were counted long enough after the state began to distinguish the
 * "other" sessions from those of tanists. */
bool shutdown_sessions_known(const struct shutdown *s, const struct shutdown_sessions *sessions);
/* Returns the next task of the probe of a node that is shutting down. */
enum shutdown_task shutdown_next_task(const struct shutdown *s, bool is_primary,
                                      const struct shutdown_sessions *sessions);

#endif
