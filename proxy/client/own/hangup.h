/* A client that has closed its connection, or only its writing side. As in PostgreSQL, the requests that it sent before still run.
 * A client that can still read gets all answers. One that is gone has two seconds for requests that no server has yet.
 * While the primary runs a write that may commit, the client stays, so limits, timeouts, a pause and a switchover treat that write like
 * any other. The two seconds then count from its end.
 *
 * TCP shows the difference only to a sender, so a client that waits is sent a ParameterStatus that changes nothing. Worker's thread. */
#ifndef TANIST_CLIENT_HANGUP_H
#define TANIST_CLIENT_HANGUP_H

#include "replication/base/clock.h"

struct client;

/* The client sends nothing more, though bytes may still be unread. Closes it if nothing is left to do; `why` is for the log.
 * Not while its requests are being processed. May be called again. */
void hangup_notice(struct client *c, const char *why);

/* The next message is Terminate, and all before it was answered. Closes the client once these answers are sent. */
void hangup_on_terminate(struct client *c);

/* From the janitor, while hangup.at is set. May close the client. */
void hangup_tick(struct client *c, usec_t now);

#endif
