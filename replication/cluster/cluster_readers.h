/* Terminates the sessions on a replica that block its WAL replay while writes wait for that replica
 * (core/decide/blocked_replay.h). Only the manager thread may call this. */
#ifndef TANIST_CLUSTER_READERS_H
#define TANIST_CLUSTER_READERS_H

#include "cluster_state.h"

/* Starts terminating the blocking sessions on each replica for which writes have waited too long.
 * Call it on every tick of the manager, also during a failover. */
void cluster_readers_tick(struct cluster *c);

#endif
