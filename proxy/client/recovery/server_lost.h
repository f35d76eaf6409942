/* The server of a client is gone: by what was under way there, the batch runs again unseen, its end is found out, or the client
 * learns what is certain. core/commit/loss.h judges. */
#ifndef TANIST_CLIENT_SERVER_LOST_H
#define TANIST_CLIENT_SERVER_LOST_H

#include "replication/base/clock.h"

struct client;
struct err;

/* The client's server connection is broken, and unlinked already. aborted: the server said FATAL before it completed anything.
 * May close the client. */
void client_on_server_lost(struct client *c, bool aborted, const char *why);

/* The client's parked connection is broken, with this error. May close the client. */
void client_on_parked_lost(struct client *c, const struct err *e);

/* After DDL, any read may run code that changes a setting, so a session-state query follows it. If
 * the server is lost in between, the client has its rows and lacks only ReadyForQuery. The next
 * catalog shows whether the read could change anything; the read itself never runs again.
 *
 * Both functions require WAIT_CATALOG. The first returns true, and asks for that catalog, until it
 * is there. The second ends the wait and the read, which fails without that catalog. */
bool server_lost_awaits_catalog(struct client *c, usec_t now);
void server_lost_end_read(struct client *c);

#endif
