/* A session keeps what code has left that the catalog does not describe yet. Worker's thread.
 *
 * A transaction that lacks its proof (core/route/code_proof.h) is followed by a query on its backend,
 * which compares the version of the functions with the catalog's. If they differ, a second query
 * fetches what has changed, the catalog is loaded again, and the session's whole state is read.
 *
 * A new function may also leave state that no query shows, such as that of an interpreter. If its
 * words allow that (core/sql/code_words.h), the session keeps its backend until the next catalog has
 * come. Its statements are then classified again, and pin it for good or not at all. So a migration
 * without such a function holds no backend, and one with it holds them for one load of the catalog. */
#ifndef TANIST_SESSION_NEW_CODE_H
#define TANIST_SESSION_NEW_CODE_H

#include "replication/base/str.h"
#include "proxy/core/route/code_proof.h"

struct classification;
struct server;
struct session;

/* Returns how close a statement comes to code that a migration can change. */
enum code_reach new_code_reach_of(const struct classification *k);
/* Notes a statement of the batch. sql is empty if its text is not known. */
void new_code_note(struct session *ss, const struct classification *k, struct slice sql);
/* Lets a transaction that has only read count like a write, if the catalog is known to lack code: a
 * view or a policy may have got a function. It precedes new_code_plan(). */
void new_code_note_reads(struct session *ss);

/* Takes in the end of a transaction on the linked connection. Returns true if new_code_ask()
 * must follow. may_fail: the session must not stay on this node, so its statement fails instead. */
bool new_code_plan(struct session *ss, bool may_fail);
/* Sends the planned query, and continues with session_query_state() or session_over(). */
void new_code_ask(struct session *ss);
/* Ends the wait of an idle session for the next catalog, if that has come or is overdue. */
void new_code_settle(struct session *ss);
/* Records that the session gives the connection back. is_cut: it has run statements there whose
 * transaction has not ended. */
void new_code_leave(const struct session *ss, struct server *s, bool is_cut);
/* Forgets the transaction's statements, unless they wait for the next catalog. */
void new_code_forget(struct session *ss);
/* Frees all that the session has here. */
void new_code_free(struct session *ss);

#endif
