/* The requests of one cluster to etcd, one at a time. The answers go to cluster_coord.c and
 * cluster_forwarded_command.c. Manager's loop only. */
#ifndef TANIST_CLUSTER_ETCD_H
#define TANIST_CLUSTER_ETCD_H

#include "cluster_state.h"

/* Sends the next request that is due, if none is under way: the coordination's, else one for a
 * forwarded command. With a slow etcd they take turns. The cluster must have a coordination. */
void cluster_etcd_send(struct cluster *c);
/* Returns true if the shared state in etcd contains m, or there is no etcd. Otherwise the write is
 * started when it can be: call again after the next answer. */
bool cluster_recorded(struct cluster *c, const struct decide_memory *m);
/* Starts to write `primary` (-1: none) into the shared state, unless it is there or on its way. The
 * cluster must have a coordination. */
void cluster_propose_primary(struct cluster *c, int primary, bool holding);

#endif
