/* Commands that are given to a member that does not decide (core/coordination/forwarded_command.h). Only with a coordination. Manager's loop. */
#ifndef TANIST_CLUSTER_FORWARDED_COMMAND_H
#define TANIST_CLUSTER_FORWARDED_COMMAND_H

#include "cluster_state.h"
#include "replication/core/coordination/kv.h"

struct cluster_forwarded_commands *cluster_forwarded_commands_new(void); /* freed by free */

/* Forwards a command to the leader. `done` receives its report. */
void cluster_send_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                          void *arg);

/* The coordination has got this answer. */
void cluster_forwarded_commands_see(struct cluster *c, const struct kv_answer *a);
/* Runs the commands that this member has taken, and reports those that have ended. It needs a loop iteration of its own. */
void cluster_forwarded_commands_work(struct cluster *c);
/* Whoever waits gets e. */
void cluster_forwarded_commands_end(struct cluster *c, const struct err *e);

#endif
