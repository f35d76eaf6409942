/* A transaction that has read a table on a replica and may still write holds that table as it would on one server. Worker's thread.
 *
 * While it is on replicas, it is only counted (context/read_locks.h). When it begins again on the primary, it takes real locks there.
 * ALTER TABLE and the like ask the counted transactions to do that at once, wait until they have, and are then sent. So the waiting
 * for their end, lock_timeout, NOWAIT and deadlocks are PostgreSQL's. A transaction cannot move in the middle of a statement;
 * table_lock_wait bounds the wait for that. */
#ifndef TANIST_CLIENT_TABLE_LOCKS_H
#define TANIST_CLIENT_TABLE_LOCKS_H

#include <stdbool.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct client;

/* Notes the relations of a read that is being inspected. */
void table_locks_note(struct client *c, struct slice sql, bool backslash);

/* The batch runs on a replica: its transaction holds the tables that it reads. */
void table_locks_take(struct client *c);

/* Collects the real locks as setup, behind the BEGIN on the primary. False: no memory. */
bool table_locks_send(struct client *c) MUST_CHECK;

/* The setup of the linked server connection has succeeded. On the primary, the transaction is no longer counted. */
void table_locks_on_setup(struct client *c);

/* The transaction is no longer waited for, until it next reads on a replica. */
void table_locks_uncount(struct client *c);

/* The transaction has ended. */
void table_locks_release(struct client *c);

/* True if the transaction must go on on the primary, because a table that it holds or that its batch reads is about to be altered. */
bool table_locks_wanted(const struct client *c);

/* True if such a change waits for a table that the transaction holds. */
bool table_locks_waited_for(const struct client *c);

/* Renews the request of a running ALTER TABLE (BATCH_LOCKS). */
void table_locks_renew(const struct client *c);

/* Called with a linked server before the first message of a batch. If the batch must wait, a short sleep is collected as a Query
 * of ours, and await_setup calls again after its answer. That way a cancel, a time-out and a lost server need no code of their own.
 * False: no memory. */
bool table_locks_await(struct client *c) MUST_CHECK;

#endif
