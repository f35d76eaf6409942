/* The local statements (core/sql/txlocal.h) that a transaction has run on a replica. They are kept as messages and sent again after
 * its BEGIN when it moves to another server. Worker's thread.
 *
 * A statement is noted when its batch is inspected, and is kept once the server has completed it. For routing it counts as a
 * statement that reads no table. What does not fit is not noted, keeps its class, and so moves the transaction to the primary. */
#ifndef TANIST_CLIENT_LOCAL_STATEMENTS_H
#define TANIST_CLIENT_LOCAL_STATEMENTS_H

#include <stdbool.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct classification;
struct client;
struct pstmt;

/* Inspects a Query of class k. Returns k, or *copy with the class for routing if all its statements were noted. */
const struct classification *local_note_query(struct client *c, struct slice sql,
                                              const struct classification *k,
                                              struct classification *copy);

/* The same for a Bind of st, whose complete body lies in the client's view. */
const struct classification *local_note_bind(struct client *c, const struct pstmt *st,
                                             struct slice body, struct classification *copy);

/* Keeps the noted statements that the server has completed. Called when a replica has answered the batch. */
void local_settle(struct client *c);

/* True if the transaction has kept any. */
bool local_any(const struct client *c);

/* Collects the kept statements as setup for the newly linked server, behind the BEGIN. False: no memory. */
bool local_send(struct client *c) MUST_CHECK;

/* Drops them all. */
void local_forget(struct client *c);

#endif
