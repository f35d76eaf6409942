/* DDL meets the readers on replicas as it would on one server. Worker's thread.
 *
 * The statement is held back until transactions have locked the tables of their lent reads
 * (table_locks.h), and the primary has stand-ins for the locks on replicas (pool/standins.h).
 * Later reads of its tables run on the primary until its transaction ends, and queue there. */
#ifndef TANIST_CLIENT_REPLICA_LOCKS_H
#define TANIST_CLIENT_REPLICA_LOCKS_H

#include "replication/base/str.h"
#include "proxy/pool/standins.h"
#include "proxy/core/sql/lex_syntax.h"

struct classification;
struct client;
struct lease;

/* Notes a text that the batch runs. It makes client.lock_request if the text may lock a table. */
void replica_locks_note(struct client *c, struct slice sql, const struct classification *k,
                        enum lex_syntax syntax);

/* Returns true if the inspected batch must not begin on a replica, because it might overtake DDL. */
bool replica_locks_divert(const struct client *c);

/* The operation `standins_part` of a client's lease. */
struct standins_part replica_locks_part(const struct lease *l);

/* The following functions need client.lock_request. */

/* Returns true if the next message may go to the linked connection. Else the client waits. */
bool replica_locks_admit(struct client *c);

/* Lets a batch in WAIT_STANDINS look again whether transactions have taken their locks. */
void replica_locks_check(struct client *c);

/* Returns true if it has taken a cancel request for a batch in WAIT_STANDINS. */
bool replica_locks_cancel(struct client *c);

/* Ends WAIT_STANDINS at its deadline. The statement is sent anyway, so there is no error. */
void replica_locks_expire(struct client *c, int error);

/* Takes in the end of a batch. The end of the transaction frees the request. */
void replica_locks_settle(struct client *c, bool transaction_ends);

#endif
