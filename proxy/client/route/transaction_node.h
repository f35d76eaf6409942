/* Where each batch of a transaction runs: the shell of core/route/txnode.h. Worker's thread.
 *
 * A batch that may be lent is routed like a read outside of a transaction, while the connection to
 * the primary is parked. A transaction on a replica waits until that is fresh enough for each new
 * snapshot, or begins again elsewhere (client/transaction/machine.h). */
#ifndef TANIST_CLIENT_TRANSACTION_NODE_H
#define TANIST_CLIENT_TRANSACTION_NODE_H

#include <stddef.h>

#include "replication/base/clock.h"
#include "proxy/core/route/txnode.h"
#include "proxy/client/state/step.h"

struct client;
struct errresp;
struct lease;
struct server;

/* Decides about the inspected batch of a transaction that has no linked connection, and sets
 * batch.read and session.loan. Returns TXNODE_REFUSE when it has answered with an error.
 * needs_primary: no replica can serve the session. */
enum txnode txn_place_batch(struct client *c, bool needs_primary) MUST_CHECK;
/* Returns true if that batch, which begins with a BEGIN of n bytes, might use a replica only
 * without it. */
bool txn_lends_behind(struct client *c, size_t n);
/* Sets batch.gates if the inspected batch, whose connection to the primary is linked, gets a gate. */
void txn_plan_gate(struct client *c);

/* Returns true if the inspected batch can run again in a transaction that begins elsewhere. */
bool txn_may_move(const struct client *c);
/* Returns true if the transaction may then also try a backend (session/marks.h). */
bool txn_may_try(const struct client *c);

/* Looks at a further batch of a transaction on its linked connection. Returns STEP_GOES_ON if it is
 * for that one, STEP_AWAITS_REPLICA while it waits for its replica, and STEP_RESTART if the
 * connection was parked or given back. Else as client_scan. */
enum step_stop txn_check_linked(struct client *c);
/* The same for a message in the middle of a batch, whose sent part did `before` (enum class_bits,
 * and perhaps opened portals). With AMID_REFUSED it has answered with an error. */
enum { BEGIN_BEFORE_PORTALS = 1 << 30 };
enum txn_amid { AMID_STAYS = 1, AMID_WAITS, AMID_LEAVES, AMID_REFUSED };
enum txn_amid txn_check_amid(struct client *c, unsigned before);
/* Takes a cancel request for a batch in WAIT_OWN_REPLICA, and returns true. */
bool txn_cancel_wait(struct client *c);
/* A replica has refused what the primary would have done. True: the transaction must run again. */
bool txn_must_run_again(struct client *c);
/* The primary would have done it; the transaction's snapshot is a replica's. */
extern const struct errresp txn_cannot_move;

/* These are `reads_since` and `yield` of struct lease_ops. */
usec_t txn_reads_since(const struct lease *l, const struct server *s);
void txn_yield_primary(struct lease *l);

#endif
