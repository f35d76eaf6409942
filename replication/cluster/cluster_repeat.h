/* Gives an operator's command again if a change of the leader has ended it, and a second run does no harm. Manager's loop only. */
#ifndef TANIST_CLUSTER_REPEAT_H
#define TANIST_CLUSTER_REPEAT_H

#include "cluster_state.h"

/* Like cluster_command(), for a command that was given on this member. */
void cluster_repeat_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                            void *arg);

#endif
