/* Replication connections (start-up parameter "replication"): one server for one client, from login to end, bytes unread in both
 * directions, because what follows START_REPLICATION is a stream of its own. Worker's thread.
 *
 * The client is authenticated as everybody is, and its server logs in with its key and its start-up parameters. The server is
 * of a group of its own, so it never meets other clients; it ends when its node is no longer what it was. */
#ifndef TANIST_CLIENT_REPLICATION_RELAY_H
#define TANIST_CLIENT_REPLICATION_RELAY_H

struct client;

/* The client is authenticated: it waits for a server of its own, or hears why there is none. */
void relay_begin(struct client *c);
void relay_on_client(struct client *c);

#endif
