/* The shell of the failover machine: executes its effects, feeds the results back, and logs the
 * progress. A run is one failover or switchover. Manager's loop only. */
#ifndef TANIST_CLUSTER_FAILOVER_H
#define TANIST_CLUSTER_FAILOVER_H

#include "cluster_state.h"

/* Starts the failover that the last decision asks for. A refusal is logged. */
void cluster_failover_start(struct cluster *c);
/* Returns 0 if a run could start now; else ERR_REFUSED and why. */
int cluster_run_check(struct cluster *c, const struct failover_request *r, struct err *e);
/* Starts a run. If that returns 0, the end of the run answers the command. */
int cluster_run_command(struct cluster *c, const struct failover_request *r,
                        const struct cluster_command *command, struct err *e);
/* Advances the run that is under way, after a tick or a change of the view. */
void cluster_failover_tick(struct cluster *c);
/* Gives the machine the result of one of its actions. */
void cluster_action_ended(struct cluster *c, const struct failover_effect *fx, const struct err *e);
/* Continues a run that waits for etcd, if its step is stored there by now. */
void cluster_run_recorded(struct cluster *c);
/* Aborts the run. Returns false if there is none, or if it is too late for that. */
bool cluster_failover_cancel(struct cluster *c);
/* Forgets the run, if there is one, and fails its command: another member has taken over. */
void cluster_run_drop(struct cluster *c);

#endif
