/* The server of a client is gone: by what was under way there, the batch runs again unseen, its end is found out, or the client
 * learns what is certain. core/commit/loss.h judges. */
#ifndef TANIST_CLIENT_SERVER_LOST_H
#define TANIST_CLIENT_SERVER_LOST_H

#include <stdbool.h>

struct client;

/* The client's server connection is broken, and unlinked already. aborted: the server said FATAL before it completed anything.
 * May close the client. */
void client_on_server_lost(struct client *c, bool aborted, const char *why);

#endif
