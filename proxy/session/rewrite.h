/* A client's messages of the extended protocol on their way to the linked server connection: names of prepared statements are
 * rewritten, and what the server lacks is prepared ahead. core/session/name_plan.h decides. Worker's thread. */
#ifndef TANIST_SESSION_REWRITE_H
#define TANIST_SESSION_REWRITE_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"

struct frame;
struct session;

/* What is left for the caller to do with the message. With the first three, its answer is expected already. */
enum rewrite {
    REWRITE_AS_IS = 0,  /* send it unchanged */
    REWRITE_RENAMED,    /* what had arrived is collected: send the rest as it comes */
    REWRITE_REPLACED,   /* drop it */
    REWRITE_INCOMPLETE, /* offer it again when more of it has arrived */
    REWRITE_WAITS,      /* offer it again when the server has answered */
    REWRITE_NO_ROOM     /* end the session: too many messages without a Sync, or no memory */
};

/* Takes a Parse, Bind, Describe or Close, of which `have` bytes of the body are there: all, unless it is a Bind. Collects into the
 * worker's gather, which must be aimed at the server and may refer to body.
 * unsettled: earlier batches of the transaction may have changed settings, so a new statement is not shared. */
enum rewrite session_rewrite(struct session *ss, const struct frame *f, const uint8_t *body,
                             size_t have, bool unsettled) MUST_CHECK;

/* Returns true if the batch has a DISCARD ALL or DEALLOCATE. What a name means behind that is known only once it is answered. */
bool session_names_may_vanish(const struct session *ss);

#endif
