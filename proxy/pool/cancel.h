/* Cancel requests to nodes. A server with a cancel under way is not given to anybody else before that ended, so that it can only
 * hit the query it was meant for. Worker's thread.
 *
 * A cancel request ends a commit's wait for replicas, and the primary then shows a commit that a failover could lose. So if the
 * primary has synchronous standbys, a backend that may commit is looked up first, and the request is deferred while it commits.
 * A commit that begins between the lookup and the signal is left to replication/core/observe/exposed.h.
 *
 *     CANCEL_ASKING -> CANCEL_SENT
 *          ^  `------> CANCEL_DEFERRED -> (dropped when the backend has finished)
 *          `-----------------' */
#ifndef TANIST_POOL_CANCEL_H
#define TANIST_POOL_CANCEL_H

#include "replication/base/clock.h"

struct server;
struct worker;

/* What a cancel request may hit. */
enum cancel_target {
    CANCEL_NO_COMMIT = 0,
    /* The request is dropped if the lookup fails. */
    CANCEL_MAY_COMMIT,
    /* The client has asked for it, so it is sent if the lookup fails. */
    CANCEL_MAY_COMMIT_FOR_CLIENT
};

/* Sends a CancelRequest to the server's node (also for clients that went away). */
void cancel_server(struct server *s, enum cancel_target target);
/* Repeats or drops the worker's deferred requests. Call it at each tick. */
void cancel_tick(struct worker *w, usec_t now);
/* The server is being closed: requests under way for it end by themselves. */
void cancel_forget(struct server *s);
/* At the end of the worker. */
void cancel_end_all(struct worker *w);

#endif
