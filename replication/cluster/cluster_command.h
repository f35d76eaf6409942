/* Operators' commands: failovers and switchovers with their reports, drained nodes, maintenance.
 * Manager's loop only. */
#ifndef TANIST_CLUSTER_COMMAND_H
#define TANIST_CLUSTER_COMMAND_H

#include "cluster_state.h"

/* Runs cmd, or forwards it to the leader. done is called once, possibly within this call. */
void cluster_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg);
/* Answers each DRAIN and UNDRAIN that all workers have adopted or that has waited too long. With
 * e, fails all of them. */
void cluster_answer_waits(struct cluster *c, const struct err *e);
/* Takes over the switchover that an earlier process or leader has planned, if r has one. */
void cluster_plan_take(struct cluster *c, const struct journal_record *r);
/* Starts the planned switchover if its time has come. Call it at every tick. */
void cluster_plan_due(struct cluster *c);
/* Records whether everything is paused by command. No automatic failover starts during a pause. */
void cluster_paused(struct cluster *c, bool paused);
/* RESUME after a restart of tanist, which had ended the pause itself. Returns false if there is
 * nothing to resume. */
bool cluster_resume_left(struct cluster *c);

#endif
