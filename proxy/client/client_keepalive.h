/* The keepalive options of a client's socket. Worker's thread.
 *
 * They are those of a direct connection to the primary: the session's, else those of its role or
 * database, else the node's. A shorter value in section [tanist] replaces each. */
#ifndef TANIST_CLIENT_CLIENT_KEEPALIVE_H
#define TANIST_CLIENT_CLIENT_KEEPALIVE_H

struct client;

/* Brings them up to date, for a client that is not closed. Makes a system call only for a change. */
void client_keepalive_tick(struct client *c);

#endif
