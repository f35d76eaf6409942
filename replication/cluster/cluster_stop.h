/* The shell of a switchover that stops the old primary by node_command (core/failover/failover_stop.c). Manager's loop only. */
#ifndef TANIST_CLUSTER_STOP_H
#define TANIST_CLUSTER_STOP_H

#include "cluster_state.h"

/* Receives the result of an effect; fx->lsn_to is the shutdown checkpoint of a stop, or 0. */
typedef void (*cluster_stop_cb)(struct cluster *c, const struct failover_effect *fx,
                                const struct err *e);

/* Executes FX_STOP or FX_START of the run under way. `ended` comes once, perhaps from within this
 * call; not at all if the run is over by then, nor for the start as a replica. */
void cluster_stop_effect(struct cluster *c, const struct failover_effect *fx,
                         cluster_stop_cb ended);

#endif
