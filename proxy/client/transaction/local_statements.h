/* The local statements (core/sql/txlocal.h) of a transaction. They are kept as messages
 * (core/session/local_log.h). A lent read gets the settings, and a new backend the savepoints too.
 * Worker's thread.
 *
 * A statement is noted when its batch is inspected, and is kept once a server has completed it. Where
 * a replica may run it, it counts as a statement that reads no table. What does not fit is not
 * noted, and so ends the lending. */
#ifndef TANIST_CLIENT_LOCAL_STATEMENTS_H
#define TANIST_CLIENT_LOCAL_STATEMENTS_H

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"

struct classification;
struct client;
struct pstmt;

/* Inspects a Query of class k. Returns k, or *copy with the class for routing. All of its statements are noted, or none. */
const struct classification *local_note_query(struct client *c, struct slice sql,
                                              const struct classification *k,
                                              struct classification *copy);

/* The same for a Bind of st, whose complete body lies in the client's view. */
const struct classification *local_note_bind(struct client *c, const struct pstmt *st,
                                             struct slice body, struct classification *copy);

/* Returns true if one of the batch's noted statements is a ROLLBACK TO. */
bool local_rolls_back(const struct client *c);

/* Keeps the noted statements that the server has completed. A lent ROLLBACK TO also drops the tables that were read since its savepoint.
 * Returns false if that is not known. */
bool local_settle(struct client *c) MUST_CHECK;

/* True if the transaction has completed any. */
bool local_any(const struct client *c);
/* Returns what a lent read needs ahead of it: nothing, calls of set_config(), or also a BEGIN. */
enum local_setup { LOCAL_SETUP_NONE = 0, LOCAL_SETUP_CALLS, LOCAL_SETUP_BLOCK };
enum local_setup local_setup_of_read(const struct client *c);
/* Returns the statement_timeout that they set, or `otherwise`. An unknown value counts as 0. */
usec_t local_timeout(const struct client *c, usec_t otherwise);

/* Collects the kept statements as setup for the newly linked server, behind the BEGIN. False: no memory. */
bool local_send(struct client *c) MUST_CHECK;

/* Drops them all. */
void local_forget(struct client *c);

#endif
