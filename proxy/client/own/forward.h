/* Puts a client's messages into the worker's gather, for its linked server connection. Worker's thread, within the request loop. */
#ifndef TANIST_CLIENT_FORWARD_H
#define TANIST_CLIENT_FORWARD_H

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/pool/server.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/wire/frame.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"
#include "proxy/client/state/step.h"

/* Makes the gather collect for the client's server connection. It must not hold bytes for another one. */
static inline void client_aim(struct client *c)
{
    if (gather_empty(&c->w->gather))
        gather_begin(&c->w->gather, &c->session.server->st);
    BUG_ON(c->w->gather.to != &c->session.server->st);
}

/* Does the server wait for data, and for nothing else? */
static inline bool client_copies_in(const struct client *c)
{
    return c->session.server && c->session.server->copy == COPY_IN;
}

/* Forwards the message at the head of the view unchanged, by reference. What has not arrived follows as it comes. */
static inline struct step forward_message(struct client *c, const struct frame *f)
{
    const size_t n = f->total < c->input.view_n ? f->total : c->input.view_n;
    gather_ref(&c->w->gather, c->input.view, n);
    input_forward_rest(&c->input, f->total - (uint32_t)n);
    return step_used(n);
}

/* Closes the client, because the pipeline of its server connection cannot take another entry. */
static inline struct step forward_no_room(struct client *c)
{
    client_breaks_protocol(c, "too many messages without a Sync");
    return step_stops(STEP_CLOSED);
}

/* Forwards the message and expects an answer of this kind. */
static inline struct step forward_expecting(struct client *c, const struct frame *f,
                                            enum pl_kind kind)
{
    return answer_expect(c->session.server, kind, NULL, NULL) ? forward_message(c, f)
                                                              : forward_no_room(c);
}

/* Drops the Query, FunctionCall or Bind at the head of the view, and asks in its place for a prepared
 * statement that does not exist. The server's error has that name, and fails the transaction. */
struct step forward_failure(struct client *c, const struct frame *f, const char *name);

/* Adds a Flush of tanist's own. */
void forward_flush(struct client *c);

/* Sends the synthesized responses that are due now, before anything else of the server's. */
void client_send_synthesized(struct client *c, struct server *s);

#endif
