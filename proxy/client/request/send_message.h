/* One message of a client on its way to the linked server connection. Worker's thread. */
#ifndef TANIST_CLIENT_SEND_MESSAGE_H
#define TANIST_CLIENT_SEND_MESSAGE_H

#include <stdint.h>

#include "proxy/wire/msgtype.h"
#include "proxy/client/state/step.h"

struct client;
struct frame;

/* Puts f, the message at the head of the view, into the gather, and expects its answers. It was inspected, its batch is open
 * (PHASE_SENT), and the gather is aimed. The view does not advance. Stops for input, for the server, or closes the client. */
struct step client_send_message(struct client *c, const struct frame *f);

/* Returns true if the server ignores such a message, because it skips up to a Sync after an error. */
bool client_server_skips(const struct client *c, uint8_t type);

/* Returns true for the messages that a client sends during COPY FROM STDIN. */
static inline bool msg_is_copy(uint8_t type)
{
    return type == MSG_F_COPY_DATA || type == MSG_F_COPY_DONE || type == MSG_F_COPY_FAIL;
}

/* During COPY FROM STDIN, forwards or drops the message at the head of the view. Any but data, Sync and Flush closes the client. */
struct step client_copy_forward(struct client *c, const struct frame *f);

#endif
