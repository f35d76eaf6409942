/* Remembers the last failover that lost commits, or may have (core/decide/lost_commits.h): over restarts in a
 * file beside the journal, and among members in the leader lease. Older releases read neither.
 * Manager's loop only. */
#ifndef TANIST_CLUSTER_LOSS_H
#define TANIST_CLUSTER_LOSS_H

#include "replication/core/decide/lost_commits.h"

struct cluster;

/* Part of struct cluster_readiness; zeroed at first. */
struct cluster_loss {
    struct lost_commits last;
    bool loaded;
    /* cluster_run.detected_at of the failover that was taken last. */
    usec_t run;
};

/* Records that a new primary lacks the WAL between two positions. If they are equal, it may lack commits after them. */
void cluster_loss_record(struct cluster *c, lsn_t from, lsn_t to);
/* Takes the loss of a failover that has just promoted, or a newer one from the leader. Call it after
 * each decision. */
void cluster_loss_update(struct cluster *c);

#endif
