/* Applies the rule of core/session/backend_marks.h to a session: notes the marks that its statements
 * make, ranks the connections of a pool for it, and records what it leaves there. Worker's thread.
 *
 * Nobody knows what a transaction will go on to read, so its backend must fit from the start. But a
 * session's first transaction has yet to show which settings it makes. It may *try* any backend for its
 * BEGIN and SET LOCAL, and is judged before its first query. It then begins again if it must. */
#ifndef TANIST_SESSION_MARKS_H
#define TANIST_SESSION_MARKS_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/core/session/backend_marks.h"

struct classification;
struct server;
struct session;

/* Notes a text of the batch, with its own classification. values is its Bind behind the names, as
 * far as that has arrived, or {0}. */
void marks_note(struct session *ss, const struct classification *k, struct slice sql,
                struct slice values);
/* Notes a statement that the batch has only parsed. Its Bind will be noted with its values. */
void marks_note_parsed(struct session *ss, const struct classification *k, struct slice sql);

enum marks_fit {
    MARKS_UNFIT = 0,
    /* The backend may serve, but would suit fewer sessions afterwards, or may have to be left. */
    MARKS_SECOND_CHOICE,
    MARKS_FIT
};

/* Judges s for the inspected batch. may_try: the batch leaves its transaction free to move. */
enum marks_fit marks_fit(const struct session *ss, const struct server *s, bool may_try);
/* Returns true if the inspected batch may run on s between the reads of other sessions. */
bool marks_allow_sharing(const struct session *ss);

/* Comes before anything is sent on a newly linked connection. With TYPES_ASK it has sent a query,
 * which ends with session_ops.matched, and must then be called again. With TYPES_STALE the connection
 * is closed when it is released. login_at: the client has connected then. */
enum types_verdict marks_link(struct session *ss, usec_t login_at, bool may_try) MUST_CHECK;
/* Returns true, and ends the try, if the linked connection fits the inspected batch. */
bool marks_end_try(struct session *ss) MUST_CHECK;
/* Records that a transaction block has ended. No later one tries a backend. */
void marks_block_ends(struct session *ss);
/* Returns true if the inspected batch must fail: its session has changed the search_path, or hidden a
 * table, since the link, and would get another session's types. The backend then ends with its lease,
 * and the group's later transactions get backends without such types. */
bool marks_refuse_types(struct session *ss) MUST_CHECK;

/* The linked connection has run code that may have set names which its group does not know yet. */
void marks_add_unlisted(const struct session *ss, struct server *s);
/* Records a name that the session-state query has found without a value. */
void marks_see_name(struct session *ss, struct slice name);
/* Records what the answered batch has left on the linked connection. */
void marks_batch_ends(struct session *ss);
/* Records what the session leaves on a connection that it gives back. cut: no session-state query
 * has followed its last statements. */
void marks_leave(struct session *ss, struct server *s, bool cut);
void marks_free(struct session *ss);

#endif
