/* A control connection is a session of the monitoring role on a node. This module alone opens such
 * sessions, spaces the attempts, and notices a reload or another server. Manager's loop only.
 *
 * The owner embeds the struct and names the present target whenever it has work, or at its own tick.
 * There is no timer here, so the owner may free the struct right after control_close, also within a
 * callback. No callback comes from within a call.
 *
 *     CLOSED -> CONNECTING -> IDLE <-> BUSY        Each state can return to CLOSED. */
#ifndef TANIST_PG_CONTROL_H
#define TANIST_PG_CONTROL_H

#include "replication/core/topology.h"
#include "pgconn.h"

enum control_state { CONTROL_CLOSED = 0, CONTROL_CONNECTING, CONTROL_IDLE, CONTROL_BUSY };

/* What one kind of owner supplies. Each callback may be NULL. */
struct control_kind {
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

struct control {
    /* The owner sets these, and zeroes the rest. */
    const struct control_kind *kind;
    uv_loop_t *loop;
    const struct clock *clock;
    void *arg;
    /* A session that has a successor survives a reload. The successor is opened with the new
     * settings, and the owner calls control_move when nothing can be lost. NULL: it has none. */
    struct control *successor;

    /* The owner may read these. The node and the peer stay until the next attempt. */
    enum control_state state;
    char node[TOPO_NAME_MAX];
    struct pgconn_peer peer;

    struct pgconn *conn;
    pgconn_query_cb on_answer;
    /* These are hashes, because the conninfo may hold a password. */
    uint64_t settings, attempted;
    usec_t pause, retry_at;
};

/* Returns the target for a node of a snapshot. It borrows from both arguments. */
struct pgconn_target control_target(const struct topo_node *node, const char *monitor);

/* Returns true if there is a session or an attempt, and it belongs to that node and its server. */
bool control_reaches(const struct control *c, const struct pgconn_target *to);
/* Closes a session that does not reach the target, or that is idle and has outdated settings and no
 * successor. Any state. */
void control_check(struct control *c, const struct pgconn_target *to);
/* Does control_check, and then connects if that is needed, the address is known, and the pause is
 * over. Returns true if the state is IDLE. Any state. */
bool control_ensure(struct control *c, const struct pgconn_target *to);
/* Connects at once, for an owner with a deadline of its own. The state must be CLOSED, and stays so
 * without memory. */
void control_connect(struct control *c, const struct pgconn_target *to, usec_t timeout);

/* Sends a query. The state must be IDLE. In the callback it is IDLE or CLOSED. */
void control_query(struct control *c, const struct pgconn_query *q, pgconn_query_cb cb);

/* Replaces the session of c by that of `from`, which must be IDLE and becomes CLOSED. */
void control_move(struct control *c, struct control *from);
/* Closes the session and its successor, without any callback, and ends the pause. Any state. */
void control_close(struct control *c);
/* Closes likewise a session that has proved useless, and begins a pause. Any state. */
void control_fail(struct control *c);

/* Returns true if a callback is outstanding. */
static inline bool control_pending(const struct control *c)
{
    return c->state == CONTROL_CONNECTING || c->state == CONTROL_BUSY;
}

#endif
