/* Which node a transaction runs on: the shell of core/route/txnode.h and core/route/txkinds.h. Worker's thread.
 *
 * A transaction that has only read may run on a replica. Each of its batches is routed like a read outside of a transaction. If the
 * replica is no longer fresh enough, or the batch needs the primary, the transaction is rolled back there and begins again
 * (client/transaction/machine.h). A READ ONLY transaction first waits for its replica. On the primary it stays. */
#ifndef TANIST_CLIENT_TRANSACTION_NODE_H
#define TANIST_CLIENT_TRANSACTION_NODE_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "proxy/core/route/txnode.h"
#include "proxy/client/state/step.h"

struct client;
struct errresp;

/* May the batch that begins the transaction run on a replica? */
bool client_begin_reads(const struct client *c);

/* Refuses the batch of a transaction that has moved and has no server yet, if it asks for now().
 * Returns true if it did. */
bool txn_refuses_unlinked(struct client *c);

/* Inspects a further batch of a transaction that is on a replica or has lost its now(). Returns
 * STEP_GOES_ON if it is for the linked connection, STEP_AWAITS_WRITE_LEASE while it waits for the
 * replica, and STEP_RESTART if the connection was given back. Else as client_scan. */
enum step_stop client_begin_check(struct client *c);
/* The same for a message in the middle of a batch, whose sent part did `before` (enum class_bits,
 * and perhaps opened portals). Returns TXNODE_STAY, TXNODE_WAIT, TXNODE_MOVE, or TXNODE_REFUSE when
 * it has answered with an error. */
enum { BEGIN_BEFORE_PORTALS = 1 << 30 };
enum txnode txn_check_amid(struct client *c, unsigned before);
/* Takes a cancel request for a batch in WAIT_OWN_REPLICA, and returns true. */
bool txn_cancel_wait(struct client *c);
/* A replica has refused what the primary would have done. True: the transaction must run again. */
bool client_begin_strands(struct client *c);
/* The primary would have done it; the transaction's snapshot is a replica's. */
extern const struct errresp client_begin_stranded;

/* Gives back the replica connection of a transaction that has been idle for a second, unless it is READ ONLY. Its locks would
 * stall the replay of schema changes. Called by the janitor. */
void txn_release_idle(struct client *c, usec_t now);
/* The same, however briefly it has been idle. */
void txn_release_replica(struct client *c);

#endif
