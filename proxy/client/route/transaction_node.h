/* Which node a transaction runs on: the shell of core/route/txnode.h and core/route/txkinds.h. Worker's thread.
 *
 * A transaction that has only read may run on a replica. Each of its batches is routed like a read outside of a transaction. If the
 * replica is no longer fresh enough, or the batch needs the primary, the transaction is rolled back there and begins again
 * (deferred_begin.h). On the primary it stays. */
#ifndef TANIST_CLIENT_TRANSACTION_NODE_H
#define TANIST_CLIENT_TRANSACTION_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/client/state/step.h"

struct client;
struct errresp;

/* May the batch that begins the transaction run on a replica? */
bool client_begin_reads(const struct client *c);

/* Inspects a further batch of a transaction on a replica. Returns STEP_GOES_ON if it is for the linked server connection, and
 * STEP_RESTART if that was given back: the transaction begins again, or was refused. Else as client_scan. */
enum step_stop client_begin_look(struct client *c);
/* In the middle of a batch, a part of which was sent (that did `before`, enum class_bits, and perhaps opened portals): must
 * the rest go elsewhere? */
enum { BEGIN_BEFORE_PORTALS = 1 << 30 };
bool client_begin_must_leave(struct client *c, unsigned before);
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
