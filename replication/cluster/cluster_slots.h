/* Replication slots that tanist did not create: a new primary may lack them. Manager's loop only. */
#ifndef TANIST_CLUSTER_SLOTS_H
#define TANIST_CLUSTER_SLOTS_H

#include "cluster_state.h"

/* Appends to a report the slots that a change from `writer` to `next` would leave behind. */
void cluster_slots_plan(const struct cluster *c, int writer, int next, struct strbuf *b);
/* Remembers the slots of the primary `writer`, and logs those of the previous one that it lacks. */
void cluster_slots_look(struct cluster *c, int writer);

#endif
