/* FATAL 57P01 from a server. After pg_terminate_backend() it ends the session, as on one server. PostgreSQL sends the same error
 * when it shuts down, and so does a fence; a session outlives those. The session therefore waits until the node has answered the
 * manager again, or has stopped serving. Worker's thread. */
#ifndef TANIST_CLIENT_TERMINATION_H
#define TANIST_CLIENT_TERMINATION_H

#include "replication/base/attrs.h"

struct client;
struct server;

/* The server connection that runs the client's request or transaction was terminated. began: the backend has provably worked for
 * this client. */
void termination_of_server(struct client *c, bool began);

/* So was its parked connection. The client goes on until the janitor has decided. */
void termination_of_parked(struct client *c);

/* s was terminated; this concerns the session whose dedicated backend it is (home.h), if any. */
void termination_of_backend(struct server *s);

/* The client has lost its server connection. True: it waits for the decision, and client_on_server_lost follows if it goes on. */
bool termination_awaits(struct client *c, bool aborted) MUST_CHECK;

/* Decides if that is possible by now. Call it while termination.event.at is set. May close the client. */
void termination_check(struct client *c);

#endif
