/* Frees a replica from a restore_command that hangs while writes wait for that replica (core/decide/hung_restore.h). Manager's loop
 * only. */
#ifndef TANIST_CLUSTER_RESTORE_H
#define TANIST_CLUSTER_RESTORE_H

#include "cluster_state.h"

/* Takes the steps that are due. Call it on every tick, also during a failover. */
void cluster_restore_tick(struct cluster *c);
/* Returns true if this action is to empty the node's restore_command (FX_STOP_RECEIVER), or to leave it empty (FX_REPOINT to `to`). */
bool cluster_restore_cuts_off(struct cluster *c, enum failover_effect_kind kind, int node, int to);
/* Returns the replicas that are to get their restore_command back by another repointing: bit i is node i. */
uint64_t cluster_restore_due(const struct cluster *c);

#endif
