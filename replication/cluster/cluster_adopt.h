/* Accepts a cluster that was made anew, or another history of the same one (core/decide/adopt.h).
 * Manager's loop only. */
#ifndef TANIST_CLUSTER_ADOPT_H
#define TANIST_CLUSTER_ADOPT_H

#include "cluster_state.h"

/* Runs ADOPT for this node, and calls done before it returns. */
void cluster_adopt_command(struct cluster *c, const struct manager_cmd *cmd, int node,
                           manager_done_cb done, void *arg);
/* In follow mode, accepts a cluster that its manager has made anew, once no node of the former one
 * runs. Call it before each decision. */
void cluster_adopt_tick(struct cluster *c);

#endif
