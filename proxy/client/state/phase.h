/* The phase of a client's request. It is stored in client.phase, the request loop acts on it, and SHOW CLIENTS shows it.
 * Worker's thread. A short statement goes IDLE, READ, SENT, READ, IDLE; in a full pool with QUEUED, READ, LINKED, READ before SENT. */
#ifndef TANIST_CLIENT_PHASE_H
#define TANIST_CLIENT_PHASE_H

struct client;

enum client_phase {
    /* The client asks for nothing, perhaps within a transaction. Also its phase during login. */
    PHASE_IDLE = 0,
    /* Its input is being worked on, or is incomplete. No server has any of the batch. */
    PHASE_READ,
    /* It stands in a queue (context/wait.h): for a server connection, a primary, a WAL position. */
    PHASE_QUEUED,
    /* Its read was sent behind another client's, whose answer comes first (shared_reads.h). It still stands in a queue. */
    PHASE_SHARED,
    /* It has waited, and now has a server connection. The batch is inspected again. */
    PHASE_LINKED,
    /* The server must answer the setup before the batch is sent. */
    PHASE_PREPARING,
    /* The server has the batch, or a part of it (batch.sent). */
    PHASE_SENT,
    /* A Sync of ours ends the batch on its replica. The rest then goes to the primary. */
    PHASE_LEAVING,
    /* All but ReadyForQuery is answered. The server first tells what the session has changed. */
    PHASE_SETTLING,
    /* The outcome of a commit is being found out (commit_in_doubt.h). */
    PHASE_DOUBT,
    /* The transaction was lost with its server. tanist answers until the client ends it. */
    PHASE_LOST,
    PHASE_NR
};

/* Returns true if the client stands in a queue, which it can leave without any undoing. */
static inline bool phase_queued(enum client_phase p)
{
    return p == PHASE_QUEUED || p == PHASE_SHARED;
}

/* Returns true if something else than the client's input or the answer to its batch must come first. */
static inline bool phase_waits(enum client_phase p)
{
    return phase_queued(p) || p == PHASE_PREPARING || p == PHASE_LEAVING || p == PHASE_SETTLING ||
           p == PHASE_DOUBT;
}

/* Moves to another phase along an edge of the table in phase.c. */
void phase_move(struct client *c, enum client_phase to);

/* Ends a wait for the server: moves, and wakes the client. */
void phase_resume(struct client *c, enum client_phase to);

/* Returns to PHASE_READ, or PHASE_LOST, because the batch or its server connection is gone. A client that is idle, queued or in
 * doubt stays so. */
void phase_rewind(struct client *c);

/* Returns the name for SHOW CLIENTS: empty during login, at the console and for replication. */
const char *client_phase_name(const struct client *c);

/* Checks that the client's other state agrees with its phase and with lent_states.h. Call it after each event. A violation, like a move without an edge,
 * is logged once (client.inconsistent), which fails every end-to-end test. It does not end the daemon with all its other clients. */
void client_check(struct client *c);

#endif
