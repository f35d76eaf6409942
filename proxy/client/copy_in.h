/* Messages of a client whose server copies in (COPY FROM STDIN). Worker's thread. */
#ifndef TANIST_CLIENT_COPY_IN_H
#define TANIST_CLIENT_COPY_IN_H

#include <stdbool.h>
#include <stddef.h>

#include "proxy/pool/server.h"
#include "client.h"

struct frame;

/* Does the server wait for data, and for nothing else? */
static inline bool client_copies_in(const struct client *c)
{
    return c->session.server && c->session.server->copy == COPY_IN;
}

/* Bytes used of the view; 0: more are needed, or the client is gone. */
size_t client_copy_forward(struct client *c, const struct frame *f);

#endif
