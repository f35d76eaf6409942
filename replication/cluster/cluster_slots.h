/* The replication slots of a cluster: applies the plans of core/decide/slots_plan.h, and reports. Manager's loop only. */
#ifndef TANIST_CLUSTER_SLOTS_H
#define TANIST_CLUSTER_SLOTS_H

#include "cluster_state.h"
#include "replication/core/decide/slots_plan.h"

/* Fills *l for the present or last primary. It points into c. */
void cluster_slots_look(const struct cluster *c, struct slots_look *l);
/* Takes a node's list of slots: ranks the replicas by it, and logs the slots of the previous primary that a new one lacks. */
void cluster_slots_take(struct cluster *c, int node, const struct observe_slots *answer);
/* Returns who advances the slots. l is from cluster_slots_look(). */
enum slots_keeper cluster_slots_keeper(const struct cluster *c, const struct slots_look *l);
/* Starts what has to be done on the nodes whose lists are new. A member that is not the leader only advances slots, and only
 * while it sees none. Not during a failover. */
void cluster_slots_keep(struct cluster *c);
/* Returns the replicas that shall be pointed at the primary again, for a slot or a dbname: bit i is node i. */
uint64_t cluster_slots_unattached(const struct cluster *c);
/* Sets the slot and the dbname of an action that lets `node` stream from `upstream`. */
void cluster_slots_choose(struct cluster *c, int node, int upstream, struct action *a);
/* Appends to a report the slots that a change from `primary` to `next` would leave behind. */
void cluster_slots_plan(const struct cluster *c, int primary, int next, struct strbuf *b);

#endif
