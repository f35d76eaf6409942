/* Terminates the sessions on a replica that block its WAL replay while writes wait for that replica
 * (core/decide/blocked_replay.h). Only the manager thread may call this. */
#ifndef TANIST_CLUSTER_READERS_H
#define TANIST_CLUSTER_READERS_H

#include "cluster_state.h"

/* Returns the nodes for whose replay writes may be waiting, or 0 if this process may not act on them. */
uint64_t cluster_readers_awaited(struct cluster *c, usec_t now);
/* Starts terminating the blocking sessions on each replica for which writes have waited too long.
 * Call it on every tick of the manager, also during a failover. */
void cluster_readers_tick(struct cluster *c);

#endif
