/* The keepalive options of a client's socket. Worker's thread.
 *
 * They are the options that a direct connection to the primary would have: the session's settings,
 * else those of its role or database, else the node's. A shorter value in section [tanist]
 * overrides each of them. A proxy that speaks for a client is probed as a node probes tanist, because
 * its host may vanish with many sessions. */
#ifndef TANIST_CLIENT_CLIENT_KEEPALIVE_H
#define TANIST_CLIENT_CLIENT_KEEPALIVE_H

#include "replication/base/clock.h"

struct client;

/* Updates the socket's options, and closes a client whose proxy is lost. The client must not be
 * closed. Makes a system call only if an option has changed, or a proxy's client has been silent
 * for long with a server connection. */
void client_keepalive_tick(struct client *c, usec_t now);

#endif
