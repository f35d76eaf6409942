/* A control connection is a session of the monitoring role on a node. This module alone opens such
 * sessions, spaces the attempts, and notices a reload or another server. The owner's loop only.
 *
 * The owner embeds the struct and names the present target whenever it has work, or at its own tick.
 * There is no timer here, so the owner may free the struct right after pgcontrol_close, also within a
 * callback. No callback comes from within a call.
 *
 *     CLOSED -> CONNECTING -> IDLE <-> BUSY        Each state can return to CLOSED.
 *
 * Control connections run probes, actions, queries, locks, LISTEN, the query for peers, position
 * queries and the WAL stream. A struct pgcontrol_kind has the timeouts and callbacks of each.
 * The control connection connects, pauses after a failure, and ends a session that reaches
 * another server or has outdated settings. A new target ends the pause, so no failover waits for
 * one. make lint-calls refuses other callers of pgconn_new.
 *
 * A session that must not have a gap gets a successor after a reload, and its owner chooses the
 * moment to switch. For LISTEN both sessions receive a marker notification: the old one delivers
 * what comes before it, and the new one what follows. */
#ifndef TANIST_PGCONTROL_H
#define TANIST_PGCONTROL_H

#include "replication/core/topology.h"
#include "pgconn.h"

enum pgcontrol_state { PGCONTROL_CLOSED = 0, PGCONTROL_CONNECTING, PGCONTROL_IDLE, PGCONTROL_BUSY };

/* What one kind of owner supplies. Each callback may be NULL. */
struct pgcontrol_kind {
    usec_t connect_timeout;
    /* The pause after a failure doubles from the first value to the second. It ends when the target
     * changes, so it never delays a failover. */
    usec_t pause_min, pause_max;
    /* The state is IDLE. */
    void (*on_connected)(void *arg);
    /* An attempt to connect has failed, and the state is CLOSED. */
    pgconn_connect_cb on_failed;
    /* An idle session has ended, and the state is CLOSED. */
    void (*on_lost)(void *arg, const struct err *e);
    pgconn_notify_cb on_notify;
};

struct pgcontrol {
    /* The owner sets these, and zeroes the rest. */
    const struct pgcontrol_kind *kind;
    uv_loop_t *loop;
    const struct clock *clock;
    void *arg;
    /* A session that has a successor survives a reload. The successor is opened with the new
     * settings, and the owner calls pgcontrol_move when nothing can be lost. NULL: it has none. */
    struct pgcontrol *successor;

    /* The owner may read these. The node and the peer stay until the next attempt. */
    enum pgcontrol_state state;
    char node[TOPO_NAME_MAX];
    struct pgconn_peer peer;
    /* The number of unanswered runs of the query. It is 0 unless the state is BUSY. */
    int unanswered;
    /* When the server last ended a session on purpose, as a fast shutdown does and no crash; 0: never. */
    usec_t terminated_at;

    struct pgconn *conn;
    pgconn_query_cb on_answer;
    /* These are hashes, because the conninfo may hold a password. */
    uint64_t settings, attempted;
    usec_t pause, retry_at;
};

/* Returns the target for a node of a snapshot. It borrows from both arguments. */
struct pgconn_target pgcontrol_target(const struct topo_node *node, const char *monitor);

/* Returns true if there is a session or an attempt, and it belongs to that node and its server. */
bool pgcontrol_reaches(const struct pgcontrol *c, const struct pgconn_target *to);
/* Closes a session that does not reach the target, or that is idle and has outdated settings and no
 * successor. Any state. */
void pgcontrol_check(struct pgcontrol *c, const struct pgconn_target *to);
/* Does pgcontrol_check, and then connects if that is needed, the address is known, and the pause is
 * over. Returns true if the state is IDLE. Any state. */
bool pgcontrol_ensure(struct pgcontrol *c, const struct pgconn_target *to);
/* Connects at once, for an owner with a deadline of its own. The state must be CLOSED, and stays so
 * without memory. */
void pgcontrol_connect(struct pgcontrol *c, const struct pgconn_target *to, usec_t timeout);

/* Sends a query. The state must be IDLE. In the callback it is IDLE or CLOSED. */
void pgcontrol_query(struct pgcontrol *c, const struct pgconn_query *q, pgconn_query_cb cb);
/* Does pgconn_repeat, unless the target has changed. The state must be BUSY, and stays so in the
 * callbacks of all runs but the last. */
bool pgcontrol_repeat(struct pgcontrol *c, const struct pgconn_target *to) MUST_CHECK;
/* Does pgconn_copy_send. The state must be BUSY. */
void pgcontrol_copy_send(struct pgcontrol *c, const void *data, size_t n);

/* Replaces the session of c by that of `from`, which must be IDLE and becomes CLOSED. */
void pgcontrol_move(struct pgcontrol *c, struct pgcontrol *from);
/* Closes the session and its successor, without any callback, and ends the pause. Any state. */
void pgcontrol_close(struct pgcontrol *c);
/* Closes likewise a session that has proved useless, and begins a pause. Any state. */
void pgcontrol_fail(struct pgcontrol *c);

/* Returns true if a callback is outstanding. */
static inline bool pgcontrol_pending(const struct pgcontrol *c)
{
    return c->state == PGCONTROL_CONNECTING || c->state == PGCONTROL_BUSY;
}

#endif
