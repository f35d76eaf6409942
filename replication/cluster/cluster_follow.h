/* Another manager: noticing it, and following what Patroni says (core/observe/patroni.h).
 * Manager's loop only. */
#ifndef TANIST_CLUSTER_FOLLOW_H
#define TANIST_CLUSTER_FOLLOW_H

#include "cluster_state.h"

/* Changes to follow mode if n shows a sign of another manager, because two managers would promote
 * two nodes. That lasts until a reload at which no node shows one. */
void cluster_respect_manager(struct cluster *c, const struct view_node *n,
                             const struct node_conf *conf);
/* Changes to follow mode if the primary is a found node, which a failover could not fence. That lasts until a reload. */
void cluster_respect_found_primary(struct cluster *c);
/* Starts the requests to Patroni, and the lookups and checks of addresses, that are due. Call it at
 * every tick. */
void cluster_follow_tick(struct cluster *c);
/* Puts the mode and Patroni's verdicts into the view. Call it before each decision. */
void cluster_judge_patroni(struct cluster *c);

#endif
