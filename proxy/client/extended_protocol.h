/* The messages of the extended protocol on their way to the server that is linked. Worker's thread. */
#ifndef TANIST_CLIENT_EXTENDED_PROTOCOL_H
#define TANIST_CLIENT_EXTENDED_PROTOCOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "proxy/core/session/pipeline.h"
#include "step.h"

struct client;
struct frame;

/* Forwards a Parse, Bind, Describe, Close or Execute, of whose body `have` bytes are there: all, unless it is a Bind. */
struct step extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                             size_t have) MUST_CHECK;
size_t client_extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                               size_t have);

/* The message as it is; what has not arrived follows as it comes. */
size_t client_pass(struct client *c, const struct frame *f);
size_t client_pass_expecting(struct client *c, const struct frame *f, enum pl_kind kind);
/* Too many messages without a Sync: the client is told and closed. */
size_t client_no_room(struct client *c);

#endif
