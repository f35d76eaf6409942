/* Commands that are given to a member that does not decide (core/coordination/errand.h). Only with a council. Manager's loop. */
#ifndef TANIST_CLUSTER_ERRAND_H
#define TANIST_CLUSTER_ERRAND_H

#include "cluster_state.h"
#include "replication/core/coordination/registers.h"

struct cluster_errands *cluster_errands_new(void); /* freed by free */

/* Carried to the decider; done gets its report. */
void cluster_send_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                          void *arg);

/* The council has got this answer. */
void cluster_errands_see(struct cluster *c, const struct register_answer *a);
/* Runs what is ours to run, and tells what has ended. In a turn of its own. */
void cluster_errands_work(struct cluster *c);
/* Whoever waits gets e. */
void cluster_errands_end(struct cluster *c, const struct err *e);

#endif
