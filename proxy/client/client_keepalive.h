/* The keepalive options of a client's socket. Worker's thread.
 *
 * They are the options that a direct connection to the primary would have: the session's settings,
 * else those of its role or database, else the node's. A shorter value in section [tanist]
 * overrides each of them. */
#ifndef TANIST_CLIENT_CLIENT_KEEPALIVE_H
#define TANIST_CLIENT_CLIENT_KEEPALIVE_H

struct client;

/* Updates the socket's options. The client must not be closed. Makes a system call only if an
 * option has changed. */
void client_keepalive_tick(struct client *c);

#endif
