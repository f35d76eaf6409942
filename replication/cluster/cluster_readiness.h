/* Gathers the facts of one cluster for core/decide/readiness.h, and tells the workers whether to accept
 * logins. Manager's loop only. */
#ifndef TANIST_CLUSTER_READINESS_H
#define TANIST_CLUSTER_READINESS_H

#include "replication/core/decide/readiness.h"
#include "replication/core/decide/sync_standbys.h"
#include "replication/service/write_check.h"

struct cluster;

/* What is remembered between assessments. Part of struct cluster; zeroed at first. */
struct cluster_readiness {
    /* 0: clients could write at the last assessment. */
    usec_t unwritable_since;
    /* When a failover or switchover was last seen to run; 0: never. */
    usec_t changing_at;
    struct sync_progress sync;
    /* Of the last assessment: who could be promoted, and why the others could not. */
    struct candidate_list candidates;
    /* Set by status_note_failed_checks(). */
    bool check_fails;
    struct write_check checks[WRITE_CHECK_NR];
};

/* Assesses the cluster now and publishes the result for logins, so that they never contradict
 * what the caller reports. Call it after each decision, too. `stopping` changes only what is
 * returned: workers learn of a stop by themselves. */
struct readiness cluster_readiness(struct cluster *c, bool stopping);

/* Returns the index of the node that was announced as the primary last, or -1. */
int cluster_last_primary(const struct cluster *c);

#endif
