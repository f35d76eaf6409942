/* Another process of this machine takes over. This one first stops deciding, and then releases the
 * lock of the files in state_dir, so two never decide at once. Manager's loop only. */
#ifndef TANIST_CLUSTER_RETIRE_H
#define TANIST_CLUSTER_RETIRE_H

#include "cluster_state.h"

/* Stops deciding, but goes on observing for the remaining clients. ERR_AGAIN: an action on a node
 * is under way. ERR_STATE: a failover is. */
int cluster_retire(struct cluster *c, struct err *e) MUST_CHECK;
/* Decides again, after the other process has failed. ERR_STATE: it still has the lock. */
int cluster_unretire(struct cluster *c, struct err *e) MUST_CHECK;

#endif
