/* Ends the readers that keep writes waiting (core/decide/blocked_replay.h). Manager's loop only. */
#ifndef TANIST_CLUSTER_READERS_H
#define TANIST_CLUSTER_READERS_H

#include "cluster_state.h"

/* Starts what is due. Call it at every decision, also during a failover. */
void cluster_readers_tick(struct cluster *c);

#endif
