/* What leaves a decision: first the journal, then the snapshot. Manager's loop only. */
#ifndef TANIST_CLUSTER_PUBLISH_H
#define TANIST_CLUSTER_PUBLISH_H

#include "cluster_state.h"

/* Locks the cluster's files and reads the journal into r, which stays zeroed if there is none. */
int cluster_read_journal(struct cluster *c, struct journal_record *r, struct err *e);
/* Takes over the journal of an earlier process, except for its planned switchover. */
void cluster_take_record(struct cluster *c, const struct journal_record *r);
/* Marks exactly those nodes as drained that r names. */
void cluster_take_drained(struct cluster *c, const struct journal_record *r);
/* Writes m, drained nodes and maintenance to the journal; the leader also starts to write them to
 * etcd. Returns 0 also without state_dir. A step that needs its intent stored (quorum mode) checks
 * the result, and cluster_recorded(). */
int cluster_journal(struct cluster *c, const struct decide_memory *m, struct err *e);
/* Writes the present memory to the journal, but not to etcd. A failure is logged. */
void cluster_journal_now(struct cluster *c);
/* Does so once a second after a failure, because rewinds wait for the record. */
void cluster_journal_retry(struct cluster *c);
/* Publishes a snapshot if anything differs from the last one. A new epoch is journaled first. With
 * etcd, the shared state overrides the arguments. Clients wait for a primary that proof.h refuses. */
void cluster_publish(struct cluster *c, int primary, bool holding, uint64_t epoch_min);
/* Chooses the primary (-1: none). It is published as soon as all members can know it. */
void cluster_assign(struct cluster *c, int primary, bool holding, uint64_t epoch_min);

#endif
