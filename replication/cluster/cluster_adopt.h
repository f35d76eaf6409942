/* The command ADOPT: the shell of core/decide/adopt.h. Manager's loop only. */
#ifndef TANIST_CLUSTER_ADOPT_H
#define TANIST_CLUSTER_ADOPT_H

#include "cluster_state.h"

/* Accepts `node` as the primary of a re-created cluster. Calls done before it returns. */
void cluster_adopt(struct cluster *c, const struct manager_cmd *cmd, int node, manager_done_cb done,
                   void *arg);

#endif
