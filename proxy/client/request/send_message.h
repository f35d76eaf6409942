/* One message of a client on its way to the linked server connection. Worker's thread. */
#ifndef TANIST_CLIENT_SEND_MESSAGE_H
#define TANIST_CLIENT_SEND_MESSAGE_H

#include <stdint.h>

#include "proxy/client/state/step.h"

struct client;
struct frame;

/* Puts f, the message at the head of the view, into the gather, and expects its answers. It was inspected, its batch is open
 * (PHASE_SENT), and the gather is aimed. The view does not advance. Stops for input, for the server, or closes the client. */
struct step client_send_message(struct client *c, const struct frame *f);

/* Returns true if the server ignores such a message, because it skips up to a Sync after an error. */
bool client_server_skips(const struct client *c, uint8_t type);

#endif
