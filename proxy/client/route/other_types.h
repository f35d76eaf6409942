/* A backend is chosen for the search_path that its session has at the link (session/marks.h). If the
 * session then changes that, a PL/pgSQL function may still have the types of another session. Its
 * call fails in its transaction like any statement. Worker's thread. */
#ifndef TANIST_CLIENT_OTHER_TYPES_H
#define TANIST_CLIENT_OTHER_TYPES_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/client/state/step.h"

struct client;
struct errresp;
struct frame;

/* For a Query or Bind of a batch with FOOTPRINT_DECLARES_TYPES that is about to be forwarded. Returns
 * true, and the step that was taken in its place, if it is refused. */
bool other_types_refuse(struct client *c, const struct frame *f, struct step *out) MUST_CHECK;
/* Returns the error for the client if the server's error stands for that refusal, or else NULL. */
const struct errresp *other_types_error(struct slice error);

#endif
