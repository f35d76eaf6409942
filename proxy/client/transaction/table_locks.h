/* A transaction holds the tables of its lent reads as it would on one server. Worker's thread.
 *
 * At first the transaction takes no locks, and is only counted (context/read_locks.h). It takes real locks on the
 * primary ahead of a statement that may take long, after a second, and when DDL asks for that. The DDL waits until all have done so. So
 * PostgreSQL itself handles the wait for their end, lock_timeout, NOWAIT and deadlocks.
 *
 * The tables are those that the reads name. For a read through functions or partitions, the replica lists the locked
 * tables. Until that list arrives, DDL waits for the read only if it names a table that the read may reach. */
#ifndef TANIST_CLIENT_TABLE_LOCKS_H
#define TANIST_CLIENT_TABLE_LOCKS_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/core/session/local_log.h"
#include "proxy/core/sql/locked_relations.h"
#include "proxy/core/sql/lex_syntax.h"

struct client;
struct internal;
struct server;
struct slotset;

/* Statements between the first two cannot fail the transaction, if the third one follows as a Query of its own. That undoes them after an
 * error, and else only the last savepoint. */
#define TABLE_LOCKS_BEGIN "SAVEPOINT tanist_locks;"
#define TABLE_LOCKS_END   ";RELEASE tanist_locks;SAVEPOINT tanist_locks"
#define TABLE_LOCKS_UNDO  "ROLLBACK TO tanist_locks;RELEASE tanist_locks"

/* Notes the relations of a read that is being inspected. */
void table_locks_note(struct client *c, struct slice sql, enum lex_syntax syntax);
/* Counts the transaction as a holder of those, ahead of a loan. Returns false if the read should
 * run on the primary instead. */
bool table_locks_take(struct client *c) MUST_CHECK;
/* Takes in that the batch was answered. */
void table_locks_settle(struct client *c);

/* Returns true if the session may run LOCKED_RELATIONS_SQL. */
bool table_locks_can_list(const struct client *c);
/* Takes its row for the transaction. */
void table_locks_on_list(struct server *s, const uint8_t *body, size_t n);
/* Adds the relations in a row of LOCKED_RELATIONS_SQL to *list, and stores the row's lock report.
 * If *list is NULL, it is allocated, and the caller frees it. Returns false if the list is
 * incomplete afterwards. */
bool table_locks_add_row(struct client *c, struct locked_relations **list, const uint8_t *body,
                         size_t n) MUST_CHECK;
/* Returns the stored lock report, and clears it. */
struct lock_report table_locks_take_report(struct client *c);

/* Collect the real locks that the batch needs: behind the BEGIN on a new connection, and on the
 * transaction's backend. False: no room. */
bool table_locks_send_setup(struct client *c) MUST_CHECK;
bool table_locks_precede(struct client *c) MUST_CHECK;
/* Collects a Query that fails unless it can lock all tables of read_history.h, and finds them unchanged. False: no room. */
bool table_locks_send_seen(struct client *c, const struct internal *what) MUST_CHECK;

/* Makes a READ ONLY transaction that has lasted a second take its real locks, if its backend is
 * free for that. DDL then waits for it, wherever that is sent. */
void table_locks_mature(struct client *c, usec_t now);

/* Takes in that the transaction has lost its backend, with its real locks. */
void table_locks_on_restart(struct client *c);
/* Ends the count, until the transaction next lends a read. */
void table_locks_uncount(struct client *c);
/* Also forgets the tables. */
void table_locks_release(struct client *c);

/* Returns how far the tables go that the transaction has read so far. */
struct tables_mark table_locks_mark(const struct client *c);
/* Forgets the tables behind the mark, after a lent ROLLBACK TO. */
void table_locks_roll_back(struct client *c, struct tables_mark mark);

/* Asks all transactions of the client's database, its own included, to take their real locks. Returns true if one has
 * yet to take them, or runs a read that may reach `tables`. The request expires after a moment. */
bool table_locks_want(struct client *c, const struct slotset *tables) MUST_CHECK;
/* Returns true while the client's transaction is asked for them. */
bool table_locks_wanted(const struct client *c);

#endif
