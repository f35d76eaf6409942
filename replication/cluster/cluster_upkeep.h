/* What is put right on nodes that serve, so that their next restart or change of the primary works: left-over recovery targets
 * (core/decide/recovery_target.h), old copies of the monitor's password (password_copy.h), streams that verify too little
 * (weak_stream.h), and overwritten WAL (restartpoint.h). Manager's loop only. */
#ifndef TANIST_CLUSTER_UPKEEP_H
#define TANIST_CLUSTER_UPKEEP_H

#include "cluster_state.h"

/* Starts what is due. Call it after each decision outside of a failover. */
void cluster_upkeep(struct cluster *c);

#endif
