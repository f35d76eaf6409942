/* A session and its home (home.h): how it finds one at its login. Worker's thread. */
#ifndef TANIST_CLIENT_HOME_SERVER_H
#define TANIST_CLIENT_HOME_SERVER_H

#include <stdbool.h>

#include "replication/base/attrs.h"

struct client;

/* At login. true: go on (with or without a home); false: a server logs in, the client is woken afterwards. */
bool home_seek(struct client *c) MUST_CHECK;
/* The client that sought was linked: the server becomes its home, if it is nobody's, and goes back to its pool. */
void home_found(struct client *c);

#endif
