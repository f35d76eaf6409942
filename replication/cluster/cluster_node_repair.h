/* The shell of core/decide/node_repair.h: runs its actions and logs the progress. Manager's loop only. */
#ifndef TANIST_CLUSTER_NODE_REPAIR_H
#define TANIST_CLUSTER_NODE_REPAIR_H

#include "cluster_state.h"

/* Decides about every node. Outside of a run, c->decision must be of this moment.
 * No action begins unless the last decision is `recorded`. */
void cluster_node_repair_tick(struct cluster *c, bool recorded);
/* Returns the facts for the decision. They point into c. */
struct node_repair_facts cluster_node_repair_facts(const struct cluster *c);
/* Returns 0, or ERR_REFUSED if such a run must not begin: a failover while the primary is being
 * started, or a switchover while a node copies from the primary. e may be NULL. */
int cluster_node_repair_may_run(const struct cluster *c, enum failover_kind kind, struct err *e)
    MUST_CHECK;
/* Returns the progress of the node's copy from 0 to 100, or -1 if none is being made. */
int cluster_node_repair_percent(const struct cluster *c, int node);
/* Returns true if node_command has work for which the leader should keep its term. Tries that keep failing do not count, unless one is
 * replacing data. */
bool cluster_node_repair_progresses(const struct cluster *c);
/* Returns 0 if another process may take over. ERR_AGAIN: a short action runs; ERR_STATE: a copy. */
int cluster_node_repair_may_retire(const struct cluster *c, struct err *e) MUST_CHECK;

#endif
