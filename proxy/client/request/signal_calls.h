/* pg_cancel_backend() and pg_terminate_backend() with the process id from a login, which no backend
 * has. Worker's thread.
 *
 * The Query or Bind waits until the session with that id is found (signals.h). The server then gets
 * a statement in its place that checks the caller's rights (core/sql/signal_call.h), and the signal
 * is sent when that has succeeded. Without such a session the message goes as it is. */
#ifndef TANIST_CLIENT_SIGNAL_CALLS_H
#define TANIST_CLIENT_SIGNAL_CALLS_H

#include "proxy/client/state/client.h"

struct errresp;
struct frame;

/* Returns what keeps the inspected message at the head of the view from being sent. It may be
 * called again for the same message. The client must have a server connection. */
enum step_stop signal_calls_search(struct client *c, const struct frame *f);
static inline enum step_stop signal_calls_hold(struct client *c, const struct frame *f)
{
    return UNLIKELY(c->batch->each & CLASS_UNKNOWN) ? signal_calls_search(c, f) : STEP_GOES_ON;
}

/* Returns true and sets *out if it has sent this Query, Bind or Execute as a part of such a call. */
bool signal_calls_replace(struct client *c, const struct frame *f, struct step *out) MUST_CHECK;
static inline bool signal_calls_send(struct client *c, const struct frame *f, struct step *out)
{
    return UNLIKELY(c->batch->each & CLASS_UNKNOWN) && signal_calls_replace(c, f, out);
}

/* Returns the error that the client gets in place of this ErrorResponse of the server, or NULL. */
const struct errresp *signal_calls_error(const struct server *s, struct slice error);

#endif
