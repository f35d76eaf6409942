/* An unconfirmed read is sent before it is known that its node has all that it must see, so that it
 * overlaps with the position query. Worker's thread.
 *
 *     BATCH_UNCONFIRMED -> BATCH_CONFIRMED    The answer, which was held, goes to the client.
 *     BATCH_UNCONFIRMED -> BATCH_REFUTED      The answer is discarded, and the read runs again.
 *
 * The client is in WAIT_UNCONFIRMED from the send on, so a slow read is refuted before it ends.
 * The wait ends early if only the statement of route/position_ahead.h is unanswered.
 * At most one buffer of the answer is held. The rest stays in the socket.
 *
 * The answer of a lent read behind a gate, or with a row limit, is held as a whole (batch.held_whole).
 * It is also refuted by an error, a further row or its size, and then runs on the primary.
 *
 * A read is judged by a position that its node had before it ran the read. Without a verdict in
 * time it counts as refuted. Errors and notices are held with the answer. A refuted run that
 * goes on for 50 ms more is cancelled.
 *
 * Only a read that could run again is sent that way. Other batches ask first: those on a
 * transaction's own backend, with a Flush or a Close, or longer than 64 kB. */
#ifndef TANIST_CLIENT_UNCONFIRMED_H
#define TANIST_CLIENT_UNCONFIRMED_H

#include "replication/base/clock.h"
#include "proxy/client/route/inspect.h"

/* Returns true if the inspected batch could run again without a trace. Others must ask first. */
bool unconfirmed_allows(const struct client *c, struct scanned scanned);
/* The same for a batch that begins a transaction by setting custom settings, such as its tenant. */
bool unconfirmed_allows_locals(const struct client *c, struct scanned scanned);

/* Begins the wait of a linked client whose batch is BATCH_UNCONFIRMED, unless it waits already. */
void unconfirmed_await(struct client *c);
/* Takes the n bytes that the server has sent for such a batch, and returns true; the client may then
 * have lost its server. Returns false if the read is confirmed by now. */
bool unconfirmed_holds(struct client *c, const uint8_t *p, size_t n) MUST_CHECK;

/* Takes all n bytes that have come of an answer that is held as a whole. With WHOLE_IS_HELD the
 * caller must hand them to server_hold. */
enum whole_answer { WHOLE_NEEDS_MORE = 1, WHOLE_IS_HELD, WHOLE_PASSES };
enum whole_answer unconfirmed_take_whole(struct client *c, const uint8_t *p, size_t n) MUST_CHECK;

/* These three are the row of WAIT_UNCONFIRMED (request/wait_reasons.c). */
usec_t unconfirmed_deadline(const struct client *c);
void unconfirmed_check(struct client *c);
bool unconfirmed_cancel(struct client *c);

#endif
