/* Keeps a switchover, failover or roll waiting through a change of the leader (core/decide/interrupted.h). Manager's loop only. */
#ifndef TANIST_CLUSTER_RESUME_H
#define TANIST_CLUSTER_RESUME_H

#include "cluster_state.h"

/* Like cluster_command(), for a command that was given on this member. It passes other kinds on, and applies CANCEL to its own. */
void cluster_resume_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                            void *arg);
/* Answers or repeats the interrupted commands. Call it after each decision, and when the cluster closes. */
void cluster_resume_tick(struct cluster *c);

#endif
