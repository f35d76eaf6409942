/* A batch waits until the replica of its transaction is fresh enough. The client keeps its server
 * connection, and so its now() and its locks. Each new snapshot and each tick wakes it, and the
 * request loop decides again. Worker's thread. */
#ifndef TANIST_CLIENT_REPLICA_WAIT_H
#define TANIST_CLIENT_REPLICA_WAIT_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "proxy/core/route/txnode.h"

struct client;
struct worker;

/* Begins or continues the wait of a batch that arrived at asked_at. The BEGIN must be kept. */
void replica_wait(struct client *c, usec_t asked_at);
/* Ends the wait, if there is one. */
void replica_wait_end(struct client *c);
/* Returns when the waiting batch arrived; 0: none waits. */
usec_t replica_wait_since(const struct client *c);
/* Returns which limit the wait has reached. */
enum txnode_waited replica_wait_judge(const struct client *c, usec_t now);
/* Wakes the worker's waiting clients. */
void replica_wait_wake(struct worker *w);

#endif
