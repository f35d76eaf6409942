/* A client holds a server connection by its lease (lease.h). Worker's thread. */
#ifndef TANIST_CLIENT_SERVER_LEASE_H
#define TANIST_CLIENT_SERVER_LEASE_H

#include "replication/base/clock.h"
#include "proxy/pool/lease.h"
#include "proxy/pool/server.h"
#include "client.h"

/* It has its server only in case it asks for its currval(), and others may have that now; it gives it to them. */
bool client_lends(const struct client *c, usec_t now);
void client_lend(struct lease *l);

/* Returns true if what the client runs on its server may commit a write. */
bool client_may_commit(const struct client *c);

/* The client is done with its server. The second for who knows the time. */
void client_release_server(struct client *c);
void client_release_server_at(struct client *c, usec_t now);
/* Does so before anything of the batch or its transaction was sent there. A new connection stays
 * free of the session's settings, so that the session can take it again. */
void client_release_unused(struct client *c);

/* Is what a replication client has got so far whole messages? Only then may something else follow. */
static inline bool relay_between_messages(const struct server *s)
{
    return s->forward_left == 0 && s->rest == REST_PASSES;
}

#endif
