/* The shell of `tanist roll` (core/decide/roll.h). Manager's loop only. */
#ifndef TANIST_CLUSTER_ROLL_H
#define TANIST_CLUSTER_ROLL_H

#include "cluster_state.h"

/* Reads the nodes' settings and makes the plan; then shows it (a dry run) or runs it. `done` comes
 * once, perhaps from within this call. */
void cluster_roll_start(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                        void *arg);
/* Advances the roll, and undrains what an interrupted one has left. Call it after each decision. */
void cluster_roll_tick(struct cluster *c);
/* Ends the roll when no restart is under way any more. Returns false if there is none. */
bool cluster_roll_cancel(struct cluster *c);
/* Ends the roll now, if there is one, and answers its command with `why`. */
void cluster_roll_end(struct cluster *c, const char *why);

/* Returns true while clients shall wait for the primary's restart. */
bool cluster_roll_holds(const struct cluster *c);
/* Returns true while the primary is away for that restart, which is no failure. */
bool cluster_roll_restarts_primary(const struct cluster *c);

#endif
