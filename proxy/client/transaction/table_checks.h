/* A reader gets 40001 if a table has changed in a way that one server would have kept from it.
 * Worker's thread.
 *
 * The primary knows neither the snapshots nor the locks of readers on replicas, so it lets DDL go
 * ahead that would wait for them. Therefore a *check* follows the read on its own backend, while
 * the read still has its locks. PostgreSQL compares the locked relations
 *
 * - with the reader's snapshot, if that can be older than its plans: at REPEATABLE READ, and in a
 *   statement whose functions read tables. A new file, index or missing partition fails the read.
 * - with what the earlier reads of a READ ONLY transaction at READ COMMITTED have found. A table
 *   that was emptied, rewritten or replaced fails the read.
 *
 * A check needs neither the WAL stream nor a round trip. It is a prepared statement, which goes
 * among the client's extended messages, or behind its Query. Where the locks end with the Query or
 * within it, the check is an EXECUTE in its text. Its error is the statement's, so a read that has
 * sent nothing runs again.
 *
 * A batch that cannot take its checks runs on the primary (check_choice_needs_primary). There all
 * tables of the transaction's earlier reads are locked and checked ahead of it. */
#ifndef TANIST_CLIENT_TABLE_CHECKS_H
#define TANIST_CLIENT_TABLE_CHECKS_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct client;
struct errresp;
struct frame;
struct msg_error;
struct server;

/* The client gets this error when a check fails. */
extern const struct errresp table_checks_error;

/* -- requests ---------------------------------------------------------------------------------- */

/* Collects the check that goes ahead of a batch on the primary, if none can follow it. Its answer
 * must be awaited. False: no room. */
bool table_checks_send_ahead(struct client *c) MUST_CHECK;

/* Collects the checks of earlier reads that go ahead of the message f, which is at the head of the view.
 * False: no room. */
bool table_checks_precede(struct client *c, const struct frame *f) MUST_CHECK;

/* Collects the Query or FunctionCall f with its checks and expects its answer, or does nothing. If it
 * must not run, a Query that fails takes its place; only then may f be incomplete in the view. */
enum checked_query { QUERY_UNCHECKED = 0, QUERY_COLLECTED, QUERY_NO_ROOM };
enum checked_query table_checks_send_query(struct client *c, const struct frame *f) MUST_CHECK;

/* Decides which checks the request in client.in has in a shared send. Returns false if s has not
 * prepared them. */
bool table_checks_plan_shared(struct client *c, struct server *s) MUST_CHECK;
/* Collects that request from offset `from` on, with its checks. */
void table_checks_add_shared(struct client *c, struct server *s, size_t from);

/* -- answers ----------------------------------------------------------------------------------- */

/* Takes a message that answers a Query with checks, and returns true if it is a check's. n is 0 if
 * the body is incomplete. */
bool table_checks_take(struct client *c, uint8_t type, const uint8_t *body, size_t n) MUST_CHECK;
/* Takes in an error of the linked server, before its pipeline does. If a check has raised it, returns
 * the client's error, drops the statement's CommandComplete, and gives *m the SQLSTATE 40001. After
 * a check has lacked a right, the pool's reads that need one use the primary for a while. */
const struct errresp *table_checks_failed(struct client *c, struct msg_error *m) MUST_CHECK;
/* Returns true if the server's next answer is that of checks behind a Query that has failed. */
bool table_checks_are_moot(const struct client *c);

#endif
