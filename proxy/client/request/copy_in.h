/* The client's messages of COPY FROM STDIN. Worker's thread, within the request loop.
 *
 * A server can end a COPY at any moment, and tanist may then send a query of its own or give the
 * connection to another client. So the server never gets a part of such a message. CopyData that
 * arrives in pieces is sent as several messages, whose boundaries mean nothing to a COPY. */
#ifndef TANIST_CLIENT_COPY_IN_H
#define TANIST_CLIENT_COPY_IN_H

#include <stdint.h>

#include "proxy/wire/msgtype.h"
#include "proxy/client/state/step.h"

struct client;
struct frame;

/* Returns true for the messages that a client sends during COPY FROM STDIN. */
static inline bool msg_is_copy(uint8_t type)
{
    return type == MSG_F_COPY_DATA || type == MSG_F_COPY_DONE || type == MSG_F_COPY_FAIL;
}

/* Takes f, the message at the head of the view, while the server waits for data. Sync and Flush are
 * dropped. Any other message that is not one of COPY closes the client. */
struct step copy_in_step(struct client *c, const struct frame *f);

/* Puts f, a message of COPY at the head of the view, into the aimed gather. Only CopyData may be
 * incomplete; its body is then left to copy_in_send_piece(). */
struct step copy_in_send(struct client *c, const struct frame *f);

/* Sends the first n bytes of the view as one CopyData, or nothing if their batch has ended. */
void copy_in_send_piece(struct client *c, uint32_t n);

/* Drops f, a message of a COPY that has ended, with what is still to come of it. The client does
 * not count as idle while it sends such messages. */
struct step copy_in_drop(struct client *c, const struct frame *f);

#endif
