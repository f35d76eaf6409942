/* One cluster's membership among several daemons: the shell of core/coordination/coord.h. It
 * takes over the shared state from etcd, and gains and loses the leadership. Without [coordination]
 * there is no coordination, and these functions do nothing. Manager's loop only. */
#ifndef TANIST_CLUSTER_COORD_H
#define TANIST_CLUSTER_COORD_H

#include "cluster_state.h"

/* Creates the coordination at the first call; gives it the settings at the start and at a reload. */
void cluster_coord_configure(struct cluster *c, const struct repl_conf *conf);
/* Updates the leadership and the write lease, and sends the request that is due. Call it before
 * each decision. */
void cluster_coord_tick(struct cluster *c);
/* Tells every node the present leader term, for its fencing lock. */
void cluster_claim_nodes(struct cluster *c);
/* Gives up the leadership, and stands for it no more: a planned stop begins. */
void cluster_coord_resign(struct cluster *c);
/* Tells the other members that this one leaves, so that they do not wait for it. Returns false
 * while that is under way, for a second at most: call again. */
bool cluster_coord_part(struct cluster *c);

#endif
