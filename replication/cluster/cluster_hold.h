/* HOLD: no member sends anything to the primary, and the leader changes no node, until an operator ends that.
 *
 * The hold is a kind of maintenance in the leader's record, so it outlasts processes and leaders. Manager's thread. */
#ifndef TANIST_CLUSTER_HOLD_H
#define TANIST_CLUSTER_HOLD_H

#include "cluster_state.h"

/* Returns 0 if the leader may begin a hold now, or ERR_REFUSED. */
int cluster_hold_check(const struct cluster *c, struct err *e) MUST_CHECK;
/* Returns true once the start or end of a hold (a pause of all writes) is stored durably. For a
 * start, no reachable tanist process may still have a transaction on the primary either. */
bool cluster_hold_is_settled(struct cluster *c);
/* Appends the reply to the command that began a hold, once cluster_hold_is_settled() is true. The
 * reply names the tanist processes that are unreachable and so may not know of the hold. */
void cluster_hold_describe(const struct cluster *c, struct strbuf *b);
/* Returns the node against which the replicas are measured, or -1. A hold does not end that, so reads can follow its last commits. */
int cluster_hold_measured_primary(const struct cluster *c);

#endif
