/* The end of a batch: what it leaves in the session and the counters, and whether its connection goes back. Worker's thread. */
#ifndef TANIST_CLIENT_BATCH_END_H
#define TANIST_CLIENT_BATCH_END_H

#include <stdint.h>

struct client;
struct session;

/* Ends the batch, whose ReadyForQuery with this status has gone to the client. May close the client. */
void client_on_ready(struct client *c, uint8_t status);

/* session_ops.looked: sends the ReadyForQuery that PHASE_SETTLING has kept back, and ends the batch. */
void client_on_state_read(struct session *ss);

/* Its database is another one since a reload, or the daemon stops: it is disconnected, unless it is in the middle of something. */
bool client_leaves_moved(struct client *c);

#endif
