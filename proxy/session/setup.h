/* Setup: the statements that tanist sends ahead of a client's request, so that the server connection has the session's state.
 * Worker's thread.
 *
 * The request must not run if its setup failed. There are two ways to send setup:
 *
 * - Pipelined: as Parse, Bind and Execute, without a Sync. After an error in such a message PostgreSQL discards
 *   everything up to the next Sync, a simple Query too. So the request can follow in the same packet.
 * - As a Query (internal_setup). A Query protects nothing behind it, so the request waits for its answer (client/recovery/await_setup.h). */
#ifndef TANIST_SESSION_SETUP_H
#define TANIST_SESSION_SETUP_H

#include "proxy/pool/internal.h"

struct session;

/* Pipelined setup is sent as one of these, on a newly linked connection. A transaction
 * that they begin, even an implicit one, stays open for the request; only setup_committed ends its
 * own, so that a rollback of the request does not undo it. */
extern const struct internal setup_pipelined, setup_committed, setup_messages;

/* Other pipelined setup must call this from its callback `ended`. */
void setup_on_ended(struct server *s, const struct pl_entry *e);

/* Setup on the linked connection failed with this SQLSTATE. True: the caller is to close the connection and try another one.
 * pipelined: as in struct setup_failure. */
bool setup_may_retry(const struct session *ss, struct slice sqlstate, bool pipelined);

/* Counts a connection on which the setup of the current request failed; and ends that count, when the request is given up. */
void setup_count_failure(struct session *ss);
void setup_give_up(struct session *ss);

/* Takes in that setup failed on a connection that the session keeps, and that all of it is answered: the status is the server's,
 * and the next request gets its setup anew. */
void setup_on_failed(struct session *ss);

#endif
