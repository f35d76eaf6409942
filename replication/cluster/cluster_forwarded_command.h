/* Commands that are given to a member that does not decide (core/coordination/forwarded_command.h). Only with a coordination. Manager's loop. */
#ifndef TANIST_CLUSTER_FORWARDED_COMMAND_H
#define TANIST_CLUSTER_FORWARDED_COMMAND_H

#include "cluster_state.h"
#include "replication/core/coordination/registers.h"

struct cluster_forwarded_commands *cluster_forwarded_commands_new(void); /* freed by free */

/* Carried to the decider; done gets its report. */
void cluster_send_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                          void *arg);

/* The coordination has got this answer. */
void cluster_forwarded_commands_see(struct cluster *c, const struct register_answer *a);
/* Runs what is ours to run, and tells what has ended. In a turn of its own. */
void cluster_forwarded_commands_work(struct cluster *c);
/* Whoever waits gets e. */
void cluster_forwarded_commands_end(struct cluster *c, const struct err *e);

#endif
