/* Transaction ids of commits, learned before they are sent: with them one can find out later what became of a commit whose
 * answer was lost (commit_in_doubt.h). Worker's thread. Only with commit_resolution.
 *
 * In a transaction block, a function call of ours follows each write in the same packet until one returns an id. The client gets
 * ReadyForQuery only behind that answer, so the id is known before the COMMIT is sent. Unlike a query, the call leaves the unnamed
 * statement, the unnamed portal and pg_stat_activity.query alone. A COMMIT whose id is still unknown has the call in front of it; the
 * answer, which is flushed, comes before the commit begins.
 *
 * A write outside of a transaction commits at its Sync: our question, which each server prepares once, goes in front of that, with a Flush. A
 * Query would commit before its answer is flushed, so an INSERT, UPDATE, DELETE or MERGE outside of a transaction is sent as
 * extended requests instead, if it returns no rows. Its CommandComplete is held until ReadyForQuery, because it says nothing of the commit.
 *
 * The Query stays as it is if the database has rules that return rows, or a deferred trigger
 * that may read the query. */
#ifndef TANIST_CLIENT_COMMIT_XID_H
#define TANIST_CLIENT_COMMIT_XID_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"

struct client;
struct frame;

/* In front of the first message of a batch. False: no room. */
bool client_xid_precede(struct client *c) MUST_CHECK;
/* Behind a Query that was forwarded. False: no room. */
bool client_xid_follow_query(struct client *c, const struct frame *f) MUST_CHECK;
/* Forgets the id of the transaction block: the client has a new backend, or the block may have ended. */
void client_xid_forget(struct client *c);
/* In front of a Sync. False: no room. */
bool client_xid_before_sync(struct client *c) MUST_CHECK;
/* May the Query go as extended requests? */
bool client_xid_converts(const struct client *c, const struct frame *f);
/* Sends it so. False: no room. */
bool client_xid_convert(struct client *c, const struct frame *f) MUST_CHECK;
/* Nothing can be changed about the outcome any more, and a cancel request could only hide it. */
bool client_xid_commits(const struct client *c);

#endif
