/* Applies the rule of core/decide/history.h to a cluster: it feeds the rule, journals its marks, and logs them. */
#ifndef TANIST_CLUSTER_HISTORY_H
#define TANIST_CLUSTER_HISTORY_H

#include "cluster_state.h"

/* Compares the primary with what was acknowledged. Every member calls it before each decision, also during a failover. */
void cluster_history_watch(struct cluster *c);
/* Lets the leader mark the nodes that the rule refuses. Call it right before decide(), with the same policy. */
void cluster_history_judge(struct cluster *c, const struct decide_policy *policy);
/* Call it before the leader announces node `primary` outside of a failover. If that changes the cluster's history, the other nodes
 * are protected from automatic rewinds, and the loss is logged. */
void cluster_history_announce(struct cluster *c, const struct decide_policy *policy, int primary);
/* Lets the leader detach the replicas whose WAL a refused primary would overwrite. That keeps both histories as they are, so it is
 * also done during maintenance. */
void cluster_history_detach(struct cluster *c);

/* Forgets the positions and transaction ids of a history that the primary does not have any more. */
void cluster_history_forget(struct cluster *c);
/* Journals the primary's position if it has advanced. Call it before the daemon stops. */
void cluster_history_save(struct cluster *c);
/* Stores that these positions of the primary's timeline are used again, and tells the other members. Any other range is ignored. */
void cluster_history_reuse(struct cluster *c, struct reused_lsns more);
/* Reads the minimum LSN and the reused positions of an earlier process into the view. */
void cluster_history_load(struct cluster *c);

#endif
