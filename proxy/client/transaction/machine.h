/* The transaction machine: the shell of core/route/txnode.h. It keeps a transaction's place, and
 * what is needed to begin it again elsewhere. Only this folder uses the members of state/txn.h.
 * session.deferred mirrors the place for the folders below. Worker's thread. */
#ifndef TANIST_CLIENT_MACHINE_H
#define TANIST_CLIENT_MACHINE_H

#include "replication/base/attrs.h"
#include "proxy/client/state/txn.h"

struct client;

/* -- what other folders may ask ---------------------------------------------------------------- */

/* As txn_lasts, but the default that a login has shown counts where the catalog leaves it open. */
bool txn_surely_lasts(const struct client *c);
/* Returns true if the transaction reads on replicas until it writes (transaction_reads). */
bool txn_shares_reads(const struct client *c);
/* Returns true if the transaction is on a replica or may still begin on one. */
bool txn_may_use_replica(const struct client *c);
/* Returns true if the batch begins a transaction that may write. */
bool txn_may_write(const struct client *c);
/* Returns the input of txnode_decide, without the batch. */
struct txnode_in txn_describe(const struct client *c, enum txnode_event event);

/* -- events ------------------------------------------------------------------------------------ */

/* Takes in a lone BEGIN, or a SET TRANSACTION of a deferred one. False: a server must answer it. */
bool txn_defer(struct client *c, struct slice sql) MUST_CHECK;
bool txn_defer_modes(struct client *c, struct slice sql) MUST_CHECK;
/* Takes in a BEGIN that the batch binds. */
void txn_note_begin(struct client *c, struct slice sql, const struct classification *k);
/* Collects what a newly linked server needs in front of the batch. False: no room. */
bool txn_send_begin(struct client *c) MUST_CHECK;
/* Takes in that a server has answered the batch with this status. */
void txn_settle(struct client *c, uint8_t status);
/* Takes in that a replica has answered a part of the batch. The rest goes to the primary. */
void txn_settle_part(struct client *c);
/* Makes the transaction begin again. verdict is TXNODE_REROUTE or TXNODE_MOVE. */
void txn_begin_again(struct client *c, enum txnode verdict);
/* Makes the transaction begin again if it can, because its server is lost or has refused. */
void txn_on_server_gone(struct client *c);
/* Makes the transaction begin again on the primary, with nothing but its BEGIN. */
void txn_rewind(struct client *c);
/* Begins the move of an idle transaction that has no server; and ends it, linked or given up. */
void txn_begin_idle_move(struct client *c);
void txn_end_idle_move(struct client *c);
/* Drops all that is known of the transaction. */
void txn_forget(struct client *c);

#endif
