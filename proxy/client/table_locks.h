/* A table is not altered under a transaction that has read it on a replica and may still write: the client's side of
 * pool/read_locks.h. Worker's thread.
 *
 * ALTER TABLE and the like wait for such transactions, at most table_lock_wait, since PostgreSQL cannot see a deadlock with them.
 * Meanwhile new transactions read the table on the primary, where they take real locks. */
#ifndef TANIST_CLIENT_TABLE_LOCKS_H
#define TANIST_CLIENT_TABLE_LOCKS_H

#include <stdbool.h>

#include "../../replication/base/attrs.h"

struct client;

/* The batch runs on a replica: its transaction holds the tables that it reads. */
void table_locks_take(struct client *c);

/* The transaction has ended. */
void table_locks_release(struct client *c);

/* True if the batch must read on the primary, because one of its tables is about to be altered. */
bool table_locks_wanted(const struct client *c);

/* Called with a linked server before the first message of a batch. If the batch must wait, a short sleep is collected as a Query
 * of ours, and await_setup calls again after its answer. That way a cancel, a time-out and a lost server need no code of their own.
 * False: no memory. */
bool table_locks_await(struct client *c) MUST_CHECK;

#endif
