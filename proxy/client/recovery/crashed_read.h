/* The log event and the error for a read under which two servers have crashed
 * (core/commit/crashes.h). Worker's thread. */
#ifndef TANIST_CLIENT_CRASHED_READ_H
#define TANIST_CLIENT_CRASHED_READ_H

struct client;

/* Logs the ids of the batch's statements. Call it before the session drops the batch's prepared statements. */
void crashed_read_log(struct client *c);
/* Sends the error to the client, with an SQLSTATE that drivers do not retry. */
void crashed_read_say(struct client *c);

#endif
