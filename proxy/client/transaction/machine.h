/* The transaction machine: the shell of core/route/txnode.h. It keeps a transaction's place, and
 * what is needed to begin it on another connection. Only this folder uses the members of
 * state/txn.h. session.deferred mirrors the place for the folders below. Worker's thread. */
#ifndef TANIST_CLIENT_MACHINE_H
#define TANIST_CLIENT_MACHINE_H

#include "replication/base/attrs.h"
#include "proxy/client/state/txn.h"

struct client;

/* -- what other folders may ask ---------------------------------------------------------------- */

/* As txn_lasts, but false while the default isolation is not known. */
bool txn_surely_lasts(const struct client *c);
/* Returns true if only the role's default makes the transaction REPEATABLE READ. A session with
 * route = replica may meet another default there, so its BEGIN must name the level. */
bool txn_lasts_by_role(const struct client *c);
/* Returns which reads the transaction can lend now. */
enum txn_lending txn_lending(const struct client *c);
/* Returns true if the transaction is on a replica, may begin on one, or lends all its reads. */
bool txn_may_use_replica(const struct client *c);
/* Returns true if the batch begins a transaction that may write. */
bool txn_may_write(const struct client *c);
/* Returns true if the transaction's backend on the primary, or else a new one, takes statements. */
bool txn_has_primary(const struct client *c);
/* Returns true if a new backend there would take them, or lacks only a free connection. */
bool txn_may_queue_for_primary(const struct client *c);
/* Returns true while there is no primary because of a HOLD, or for at most client_hold of a planned switchover.
 * Transactions then end on the old primary, or wait for the new one. */
bool txn_in_switchover(const struct client *c);
/* Returns true if the transaction should begin on the primary before its first statement. */
bool txn_starts_at_once(const struct client *c);
/* Returns true if the transaction could give up its backend now, and go on. */
bool txn_can_restart(const struct client *c);
/* Returns the input of txnode_decide, without the batch and has_primary. */
struct txnode_in txn_describe(const struct client *c);

/* -- events ------------------------------------------------------------------------------------ */

/* Takes in a BEGIN that tanist answers, or such a SET TRANSACTION of a transaction whose backend
 * has run nothing. False: a server must answer it. */
bool txn_defer(struct client *c, struct slice sql) MUST_CHECK;
bool txn_defer_modes(struct client *c, struct slice sql) MUST_CHECK;
/* Gives a lost transaction a deferred BEGIN again, with the modes that AND CHAIN would inherit from
 * it. Its next batch then goes to a server. Returns false if there is no memory. */
bool txn_defer_lost(struct client *c) MUST_CHECK;
/* Takes in a BEGIN that the batch binds. */
void txn_note_begin(struct client *c, struct slice sql, const struct classification *k);
/* Collects what a newly linked server needs in front of the batch. False: no room. */
bool txn_send_begin(struct client *c) MUST_CHECK;
/* Collects what the transaction's backend needs in front of any batch. False: no room. */
bool txn_precede(struct client *c) MUST_CHECK;
/* Takes in that a server has answered the batch with this status. */
void txn_settle(struct client *c, uint8_t status);
/* Takes in that a replica has answered a part of the batch. The rest goes to the primary. */
void txn_settle_part(struct client *c);
/* Records what has become of the current request. */
void txn_set_request(struct client *c, enum txn_request request);

/* Makes a deferred transaction begin on the primary. The client gets `answer`, which may be empty,
 * at txn_end_start: then the transaction has its backend if one is linked, or else is deferred. */
void txn_start(struct client *c, enum txn_start why, struct slice answer);
void txn_end_start(struct client *c);
/* Takes in that the linked connection to the primary has answered the BEGIN and a gate. */
void txn_on_gate(struct client *c);
/* Sets the connection to the primary aside, and links it again. */
void txn_park(struct client *c);
void txn_unpark(struct client *c);

/* Makes the open transaction fail, if there is one. Its backend keeps the savepoints; without a
 * backend they are lost. No server may have a part of the batch. */
void txn_abort(struct client *c);

/* Makes the transaction begin again. The caller gives up the linked connection, and this function
 * gives back a parked one. */
void txn_begin_again(struct client *c);
/* Makes the transaction begin again if it can, because its server is lost or has refused. */
void txn_on_server_gone(struct client *c);
/* Closes the parked connection, which is broken. A lent read goes on. */
void txn_on_parked_lost(struct client *c, const char *why);
/* Makes the transaction begin again on the primary, with nothing but its BEGIN. */
void txn_rewind(struct client *c);
/* Drops all that is known of the transaction, and gives back a parked connection. */
void txn_forget(struct client *c);

#endif
