/* The messages of the extended protocol on their way to the server that is linked. Worker's thread. */
#ifndef TANIST_CLIENT_EXTENDED_PROTOCOL_H
#define TANIST_CLIENT_EXTENDED_PROTOCOL_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "proxy/client/state/step.h"

struct client;
struct frame;

/* Forwards a Parse, Bind, Describe, Close or Execute, of whose body `have` bytes are there: all, unless it is a Bind. */
struct step extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                             size_t have) MUST_CHECK;

#endif
