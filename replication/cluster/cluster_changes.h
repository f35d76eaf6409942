/* Keeps a cluster's list of core/decide/primary_changes.h. Manager's loop only.
 *
 * The note `.changes` has the list. It is not written while writes are held, so it delays no
 * failover. The leader's lease carries its latest record for a minute, which tells all members that
 * run. A member that was away learns the rest at the next SHOW CHANGES. */
#ifndef TANIST_CLUSTER_CHANGES_H
#define TANIST_CLUSTER_CHANGES_H

#include "replication/core/decide/primary_changes.h"

struct cluster;

struct cluster_changes {
    struct primary_changes list;
    /* The change that this process runs; `began` is 0 if there is none. */
    struct primary_change own;
    /* When `own` began, and when this process last wrote a record, by the monotonic clock. */
    usec_t own_since, written_at;
    /* The primary of the last tick that had one. */
    char primary[TOPO_NAME_MAX];
    /* A loss that belongs to the change that ends next. */
    struct lost_commits loss;
    bool unsaved;
};

/* Reads the note. The cluster's memory must be that of the journal. */
void cluster_changes_load(struct cluster *c);
/* Records that this process begins a change of the primary `from`, or goes on from its preparation. */
void cluster_changes_begin(struct cluster *c, enum primary_change_kind kind, const char *from);
/* Ends that change, if there is one. It is done if `why_not` is NULL, and then c->run has its facts. */
void cluster_changes_end(struct cluster *c, const char *why_not);
/* Takes a record of another member. A malformed one is ignored. */
void cluster_changes_learn(struct cluster *c, struct slice record);
/* Brings the list up to date, tells the other members, and saves it. Call it after each decision. */
void cluster_changes_tick(struct cluster *c);

#endif
