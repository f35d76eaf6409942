/* How a session finds its dedicated backend (home.h) at its login. Worker's thread. */
#ifndef TANIST_CLIENT_HOME_SERVER_H
#define TANIST_CLIENT_HOME_SERVER_H

#include <stdbool.h>

#include "replication/base/attrs.h"

struct client;

/* Returns true if the login may go on, with or without one. Otherwise the client is woken when a connection is open. */
bool dedicated_seek(struct client *c) MUST_CHECK;
/* Dedicates the linked connection to the client, unless another session has it, and returns it to its pool. */
void dedicated_found(struct client *c);

#endif
