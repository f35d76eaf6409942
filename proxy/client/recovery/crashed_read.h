/* A read that has lost two servers: the wait for evidence that they have crashed, the log event and
 * the error (core/commit/crashes.h). Worker's thread. */
#ifndef TANIST_CLIENT_CRASHED_READ_H
#define TANIST_CLIENT_CRASHED_READ_H

#include "replication/base/attrs.h"

struct client;

/* Call this when the client has lost its server connection. Returns true if it waits in WAIT_CRASH
 * for what the probes find; client_on_server_lost follows then. */
bool crashed_read_awaits(struct client *c) MUST_CHECK;
/* Ends that wait if both crashes are proven, or its time is over. May close the client. */
void crashed_read_check(struct client *c);

/* Logs the ids of the batch's statements. Call it before the session drops the batch's prepared statements. */
void crashed_read_log(struct client *c);
/* Sends the error to the client, with an SQLSTATE that drivers do not retry. */
void crashed_read_say(struct client *c);

#endif
