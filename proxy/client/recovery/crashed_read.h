/* The end of a read that has lost two servers (core/commit/crashes.h). Worker's thread. */
#ifndef TANIST_CLIENT_CRASHED_READ_H
#define TANIST_CLIENT_CRASHED_READ_H

struct client;

/* Logs the ids of the batch's statements. The session must still have the batch's prepared statements. */
void crashed_read_log(struct client *c);
/* Sends the error. Its SQLSTATE is none that drivers retry. */
void crashed_read_say(struct client *c);

#endif
