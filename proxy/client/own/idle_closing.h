/* PostgreSQL refuses DROP DATABASE and its like (core/sql/dbcommand.h) while sessions are in the database, and waits five seconds for
 * them to end. The servers that wait in our pools for nobody are such sessions. As long as a client's command runs, its worker
 * asks all workers in turn whether clients are in that database; if there are none, they close its servers. Logins that come later
 * wait within PostgreSQL for the command. Worker's thread. */
#ifndef TANIST_PROXY_IDLE_CLOSING_H
#define TANIST_PROXY_IDLE_CLOSING_H

#include "replication/base/clock.h"
#include "replication/base/str.h"

struct client;
struct worker;

/* A text that the classifier calls DEFINES_DATABASE is about to be sent. */
void idle_closing_begin(struct client *c, struct slice sql);
/* It is over. */
void idle_closing_end(struct client *c, bool done);
/* From the janitor. */
void idle_closing_tick(struct worker *w, usec_t now);
void idle_closing_fini(struct worker *w);

#endif
