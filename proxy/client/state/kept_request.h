/* What a client needs only while it asks for something or has a server. Worker's thread.
 *
 * In between, client.batch and session.sql point into an empty request that is shared and read-only. */
#ifndef TANIST_CLIENT_KEPT_REQUEST_H
#define TANIST_CLIENT_KEPT_REQUEST_H

#include "proxy/core/commit/doubt.h"
#include "client.h"

enum { RETAINED_MAX = 64 * 1024 };

struct kept_request {
    struct inbuf retained; /* the batch as it came, while it may run again */
    struct batch_names sql;
    struct doubt_owed owed; /* the answers that a lost server still owed */
    struct batch batch;
};

/* A commit whose outcome is being found out (commit_in_doubt.h). */
struct doubt {
    struct doubt_case fact;
    struct doubt_owed owed;
    usec_t deadline;
    bool whole;     /* the client waits for ReadyForQuery */
    bool on_server; /* its own server lives, and is asked */
    bool unsynced;  /* our own commit was not waited for either */
    uint8_t held_n;
    uint8_t held[BATCH_HELD_MAX];
};

static inline struct kept_request *client_request(const struct client *c)
{
    return CONTAINER_OF(c->batch, struct kept_request, batch);
}

/* A new client has the empty one. */
void client_request_init(struct client *c);
/* It has one of its own. False: no memory. */
bool client_request_take(struct client *c) MUST_CHECK;
/* It has the empty one again: if nothing is under way, or in any case. */
void client_request_rest(struct client *c);
void client_request_end(struct client *c);

/* The account of a batch begins anew. retry: the next one goes to the primary. */
void client_batch_reset(struct client *c, bool retry);

/* The given number of bytes of the view are the batch, which may run again. False: they are too many, or there is no memory. */
bool client_retain(struct client *c, size_t n);
/* The same for all of client.in, which becomes empty. Returns the bytes, borrowed. Outside of the request loop only. */
struct inbuf client_retain_input(struct client *c);
/* Gives client.in one of the worker's spare buffers, for input that will be retained in that way. */
void client_input_reserve(struct client *c);
/* It may not any more. The worker has the buffer for the next one. */
void client_retain_end(struct client *c);

#endif
