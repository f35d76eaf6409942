/* A session and its home (home.h): how it finds one at its login, and what it means when an administrator ends that. Worker's
 * thread. */
#ifndef TANIST_CLIENT_HOME_SERVER_H
#define TANIST_CLIENT_HOME_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include "../../replication/base/attrs.h"
#include "../../replication/base/clock.h"
#include "../../replication/base/list.h"

struct client;
struct server;

/* At login. true: go on (with or without a home); false: a server logs in, client_on_server or client_on_refused follows. */
bool home_seek(struct client *c) MUST_CHECK;
/* The client that sought was linked: the server becomes its home, if it is nobody's, and goes back to its pool. */
void home_found(struct client *c);

/* A home says that an administrator has ended it. That is the end of its session, as pg_terminate_backend() means it; but
 * PostgreSQL says the same to everybody when it stops, and a session outlives that. So the session waits until the primary has
 * answered the manager later than this (terminated), or has gone. */
enum home_lost {
    HOME_KEPT = 0, /* nothing was under way there */
    HOME_LOST,
    HOME_ABORTED /* the server had done nothing of it: client_on_server_lost */
};
struct home_end {
    usec_t at; /* 0: it does not wait */
    int64_t incarnation;
    int node;
    enum home_lost lost;
};

void home_terminated(struct server *s);
/* The client has lost its server: true if it waits as above, and client_on_server_lost comes again if the session goes on. */
bool home_awaits(struct client *c, bool aborted) MUST_CHECK;
/* From the janitor, for a client with home_end.at: may close it. */
void home_tick(struct client *c, usec_t now);

void home_client_gone(struct client *c);

#endif
