/* The position query asks a node for its WAL position, on the worker's own loop. It serves all reads
 * that arrived before it was sent. A few may be under way to a node.
 *
 * The control connection is opened on demand and closed when idle. While there is none, the
 * manager's samples take the query's place. Worker's thread.
 *
 * The query is a prepared statement that every role may run, and leaves at the end of the loop's
 * turn. Up to four queries are under way in libpq's pipeline mode, so that a read waits for one
 * round trip and not for two. A replica that lacks a read's commit is asked every millisecond,
 * or less often if it is usually slow.
 *
 * The primary's answer also has its snapshot, which tells which commits are visible there
 * (core/route/visible_commits.h), and where the visible ones end (core/route/shown_bound.h).
 *
 * Answers, the manager's samples and the positions that reads get themselves enter one history for
 * each node (core/route/positions.h), which a new postmaster incarnation, timeline or role empties.
 * The primary's positions count only within the write lease. A new connection is used after the next
 * sample, which proves that it reaches the postmaster incarnation that the snapshot names.
 *
 * A position enters the history only when the snapshot's settings_version has every reload of that
 * node from before the position was asked for. On the primary, the rename of a database counts as one. */
#ifndef TANIST_POOL_POSITION_QUERY_H
#define TANIST_POOL_POSITION_QUERY_H

#include "proxy/core/route/positions.h"

struct reader;
struct worker;

/* Returns the histories of the cluster's nodes, by their indexes in the worker's snapshot, which
 * must exist. They include the snapshot's own positions. The result is borrowed for this event. */
const struct positions *position_query_known(const struct worker *w, int cluster);

/* Requests a position of the node that is asked for after the moment, unless one is known or under
 * way. The answer has the waits for positions checked. The moment must not lie in the future. */
void position_query_after(struct worker *w, int cluster, int node, usec_t moment);

/* Returns the next value of a pooled connection's row as an LSN, or 0 if it is none. */
lsn_t position_query_next_lsn(struct reader *row);
/* Adds a position that a pooled connection has got from a replica. The caller must have proven what the
 * header says of reloads and of the postmaster incarnation. No wait is checked. */
void position_query_take(struct worker *w, int cluster, int node, usec_t asked_at, lsn_t replayed);

/* Returns true if no position of the primary from after the moment is known, and the control
 * connection can bring one. */
bool position_query_is_awaited(const struct worker *w, int cluster, usec_t moment);

/* Requests one more position of a node on which a commit is not visible yet, after a pause. `delay`
 * is how long that node usually takes for a commit. */
void position_query_poll(struct worker *w, int cluster, int node, usec_t delay);

/* Returns the WAL stream's position, or 0 unless the stream is from the present primary and
 * timeline. The worker must have a snapshot. */
lsn_t position_query_streamed(const struct worker *w, int cluster);

/* Returns a position up to which every commit is visible on the primary, as proven by position
 * queries or the manager's samples, or 0. After a new answer, the call takes the lock of the WAL
 * stream. */
lsn_t position_query_visible(const struct worker *w, int cluster);
/* Returns true if a further query to the primary, together with the WAL stream, can raise the
 * result of position_query_visible. */
bool position_query_tells_visible(const struct worker *w, int cluster);

/* Has the waits for positions checked when the WAL stream has reached `lsn`, or has ended. */
void position_query_await_stream(struct worker *w, int cluster, lsn_t lsn);
/* Has all waits for positions of the cluster checked, when the present event is over. */
void position_query_wake(struct worker *w, int cluster);

/* Follows a new snapshot. `old` is the one that it replaces, or NULL. */
void position_query_adopt(struct worker *w, int cluster, const struct topology *old);
/* Closes the connections that are idle, or whose node is full. The janitor calls it. */
void position_query_tick(struct worker *w, usec_t now);
/* Closes all connections, when the worker stops. */
void position_query_stop(struct worker *w);
/* Frees the histories, after the worker's loop has ended. */
void position_query_fini(struct worker *w);

#endif
