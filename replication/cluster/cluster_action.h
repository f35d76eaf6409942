/* Actions on nodes: those of a failover, and the repairs between failovers. Manager's loop only. */
#ifndef TANIST_CLUSTER_ACTION_H
#define TANIST_CLUSTER_ACTION_H

#include "cluster_state.h"

/* Starts an action on `node`; `to` is the node that it refers to, or -1. Returns 0 if it is under
 * way. Its result goes to the failover machine, unless it is a `repair`. proof.h may refuse it. */
int cluster_action(struct cluster *c, enum failover_effect_kind kind, int node, int to,
                   usec_t timeout, bool repair);
/* Starts the fixes that core/decide/node_need.h asks for. Call it after a decision, and not during
 * a failover or maintenance. */
void cluster_repair(struct cluster *c);
/* Points a replica at the primary, which the last decision has kept. No fix may be working on it. */
void cluster_point_at_primary(struct cluster *c, int node);
/* Suspends the repairs of the replicas at the primary's site for a few seconds. */
void cluster_pause_repairs(struct cluster *c, usec_t now);

#endif
