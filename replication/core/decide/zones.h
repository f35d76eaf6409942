/* Which zones may be lost as a whole. Pure.
 *
 * A zone may be lost if no acknowledged commit is lost with it and the cluster keeps a primary, or gets one by a failover. A node
 * without a zone is taken to be lost with every zone. */
#ifndef TANIST_CORE_ZONES_H
#define TANIST_CORE_ZONES_H

#include "candidate.h"
#include "quorum.h"

struct zones_facts {
    const struct view *view;
    /* The node that gets the writes, or TOPO_NO_WRITER. */
    int primary;
    const struct quorum_policy *policy;
    const struct quorum_record *record;
    enum quorum_reason safe;
    const struct candidate_list *candidates;
    /* Replicas that a failover could not detach. */
    uint64_t barred;
};

/* Bit i stands for the zone of node i, which is the first node of that zone. */
struct zones_loss {
    uint64_t all, losable;
    /* Losable zones without which commits would wait for replicas, and the quorum would not yield. */
    uint64_t blocking;
};

/* Returns the primary after the loss of these nodes, by a failover if need be, or -1. f->safe is not
 * looked at. f->primary must be a node. */
int zones_primary_without(const struct zones_facts *f, uint64_t lost);
/* Returns true if the commits of `primary` would then wait for the quorum, which would not yield. A successor stands for all
 * candidates of its merit, because the last WAL that they receive decides between them. */
bool zones_commits_wait(const struct zones_facts *f, int primary, uint64_t lost);
/* Judges the loss of each zone by itself, from the cluster as it is now. */
struct zones_loss zones_judge(const struct zones_facts *f);

#endif
