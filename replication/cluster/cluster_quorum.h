/* Quorum mode between failovers: changes the synchronous standby set step by step, each with its
 * intent in the journal first. Manager's loop only. */
#ifndef TANIST_CLUSTER_QUORUM_H
#define TANIST_CLUSTER_QUORUM_H

#include "cluster_state.h"
#include "replication/core/decide/zones.h"

/* Returns the facts that say which zones may be lost now. They point into c, and have the candidates of the last cluster_readiness(). */
struct zones_facts cluster_quorum_facts(const struct cluster *c);
/* Takes the next steps that are due. Not during a failover. */
void cluster_quorum(struct cluster *c);
/* Returns QUORUM_OK if a failover would lose nothing now, else why it might. */
enum quorum_reason cluster_quorum_safe(const struct cluster *c);
/* Returns the number of commits with synchronous_commit below `on` that the quorum may lack. */
uint64_t cluster_quorum_weak(const struct cluster *c);
/* Returns true if this member has acknowledged one so lately that the quorum cannot count as safe. */
bool cluster_quorum_weak_lately(const struct cluster *c);
/* A new primary was announced: logs those commits if they may be lost, and resets their count. */
void cluster_quorum_weak_gone(struct cluster *c);
/* The checkpoint that quorum mode waits for has ended with e. */
void cluster_quorum_confirmed(struct cluster *c, const struct err *e, usec_t started_at);
/* The primary's list of synchronous standbys was cleared: forgets the quorum. */
void cluster_quorum_cleared(struct cluster *c);

#endif
