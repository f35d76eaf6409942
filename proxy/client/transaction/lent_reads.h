/* A read that a transaction lends to a replica (core/route/txnode.h): its own short transaction
 * there, and the parked connection to the primary meanwhile. Worker's thread.
 *
 * A lent read takes the path of a read outside of a transaction. The connection to the primary
 * is parked meanwhile, so the session has none for routing, waits, shared reads and retries. The
 * transaction's present local settings go ahead of the read (local_statements.h). An error makes
 * the read run again on the primary. If a part of its answer was sent, a statement of tanist's
 * fails the transaction there instead.
 *
 * A lent read with a row limit is followed by an Execute for one more row, and its answer is
 * held as a whole. Without such a row the portal is finished, and lent_portals.h can make it
 * again. Otherwise the read runs on the primary.
 *
 * state/lent_states.h has the table of valid states. */
#ifndef TANIST_CLIENT_LENT_READS_H
#define TANIST_CLIENT_LENT_READS_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"

struct client;
struct lendable;

/* This statement fails an open transaction. Its text is for the server's log. */
#define TXN_FAILS_SQL "ROLLBACK TO SAVEPOINT \"tanist: the transaction has failed\""

/* Returns true if the form of the inspected batch allows a loan. It begins at `from` in the view.
 * *l then describes it. */
bool lent_reads_possible(const struct client *c, size_t from, struct lendable *l);
/* Lends a batch that lent_reads_possible() has accepted to a replica, by setting session.loan. The
 * batch then sees data as fresh as a read outside of a transaction does. Returns false, and lends
 * nothing, if the primary can run the batch and either its locks cost too much or DDL waits for
 * them. */
bool lent_reads_begin(struct client *c) MUST_CHECK;

/* Returns the value of batch.lists_locks for a batch that has got its connection. */
bool lent_reads_lists_locks(const struct client *c);
/* Collect what goes behind an Execute of the lent batch, and behind its last message. False: no
 * room. */
bool lent_reads_probe(struct client *c, const uint8_t *body, size_t n) MUST_CHECK;
bool lent_reads_follow(struct client *c) MUST_CHECK;
/* Returns the status for the client, when the replica has answered the batch with `status`. */
uint8_t lent_reads_status(const struct client *c, uint8_t status);
/* Takes in the end of the batch. Its connection is still linked. */
void lent_reads_settle(struct client *c, uint8_t status);

/* Keeps the backend on the primary from looking idle for long while its transaction lends reads, so
 * that jobs which end idle transactions spare it. Called by the janitor. */
void lent_reads_show_activity(struct client *c, usec_t now);

/* The following functions need a parked connection. */

/* Keeps its backend from taking the loans for idle time. session_timeouts.h applies that limit. */
void lent_reads_stop_timer(struct client *c);
/* Fails its transaction, whose client has got an error from elsewhere. */
void lent_reads_fail_parked(struct client *c);
/* Ends its transaction, which has written nothing, and gives it back. */
void lent_reads_end_parked(struct client *c);

#endif
