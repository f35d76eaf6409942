/* The answers that a server connection owes, and who gets them. Worker's thread.
 *
 * Each request has an entry in the connection's pipeline, and the entry carries the callbacks of
 * its sender. So the readers of a connection need not know why a request was sent.
 *
 * No callback outlives its client: a session that leaves a connection ends all its entries first,
 * by answer_abandon or answer_drop. */
#ifndef TANIST_POOL_ANSWER_H
#define TANIST_POOL_ANSWER_H

#include <stddef.h>

#include "proxy/core/session/pipeline.h"

struct err;
struct errresp;
struct frame;
struct server;

/* What the error of a request means for the client. */
enum answer_error {
    /* The error of an internal Query goes to `then`. One that skips to Sync is the client's. */
    ANSWER_ERROR_BY_KIND = 0,
    /* The client's request must not run (session/setup.h). */
    ANSWER_ERROR_FAILS_SETUP,
    /* The same holds only after a cancel request or a timeout. */
    ANSWER_ERROR_MAY_FAIL_SETUP,
    /* The client gets the error in place of the answers to its batch. */
    ANSWER_ERROR_FAILS_BATCH
};

/* Every member is optional. All callbacks but `then` run while received bytes are being scanned,
 * so they must neither send anything nor release the connection. */
struct answer_ops {
    /* Takes the body of a DataRow or FunctionCallResponse. n is 0 if it is too long to buffer. */
    void (*row)(struct server *s, const uint8_t *body, size_t n);
    /* Takes the body of each message in pieces. type is 0 for all but its first piece. */
    void (*piece)(struct server *s, void *ref, uint8_t type, const uint8_t *p, size_t n);
    /* Takes the whole ErrorResponse, on a linked connection. n is 0 if it is too long to buffer. */
    void (*failed)(struct server *s, void *ref, const uint8_t *msg, size_t n);
    /* The server has not waited for its replicas at the commit of this request. */
    void (*unsynced)(struct server *s);
    /* Runs exactly once, and releases e->ref. With PL_SKIPPED the session may be gone. */
    void (*ended)(struct server *s, const struct pl_entry *e);
    /* Continues a session that waits for this ReadyForQuery, unless it has left the connection.
     * refused is the last error of an internal Query during the wait, or NULL. */
    void (*then)(struct server *s, const struct err *refused);
    enum answer_error error;
    /* The client gets this error in place of the server's. */
    const struct errresp *own_error;
    /* The ref is the struct named whose name an error must show. */
    bool names_statement;
    /* The client gets the notices, even if the request is an internal one. */
    bool passes_notices;
    /* The request follows the client's Query, and its ReadyForQuery stands for both. */
    bool ends_batch;
};

/* Adds the entry of a request, and takes ref. ops may be NULL. Returns false, having ended the
 * entry as skipped, if the pipeline cannot grow. */
bool answer_expect(struct server *s, enum pl_kind kind, void *ref, const struct answer_ops *ops)
    MUST_CHECK;
/* Returns the callbacks of the oldest entry, or empty ones. */
const struct answer_ops *answer_next(const struct server *s);
/* Returns true if the next message, which has this type, goes to a `row` callback. */
bool answer_is_row(const struct server *s, uint8_t type);

/* Takes the first n bytes of the body of a message, and sets s->forward_left and s->rest. The
 * message before must be complete. The types E, Z, N, A and S do not come here. */
enum pl_verdict answer_take(struct server *s, const struct frame *f, const uint8_t *body, size_t n);
/* Takes the next n bytes of any message, at most s->forward_left. */
void answer_take_rest(struct server *s, const uint8_t *p, size_t n);
/* Takes the body of a ReadyForQuery. Unless the result is PL_BROKEN, *done is its entry. */
enum pl_verdict answer_take_ready(struct server *s, const uint8_t *body, size_t n,
                                  struct pl_entry *done);
/* Ends the entries that the server skips after an error. */
void answer_skip(struct server *s);
/* Ends an entry that the caller has taken out of the pipeline. */
static inline void answer_end(struct server *s, const struct pl_entry *e)
{
    if (e->ops && e->ops->ended)
        e->ops->ended(s, e);
}
/* Lets the session wait for the only entry, an internal Query, which gets these callbacks. */
void answer_await(struct server *s, const struct answer_ops *ops);
/* Calls ops->then after the scan that has ended its entry. That may close the connection. */
void answer_continue(struct server *s, const struct answer_ops *ops);

/* Ends all entries as skipped, but leaves them in the pipeline without callbacks. Returns true if
 * one had a ref, so that the server's prepared statements are unknown. */
bool answer_abandon(struct server *s);
/* Ends and removes all entries of a connection that is about to be closed. */
void answer_drop(struct server *s);

#endif
