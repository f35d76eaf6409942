/* Gathers the facts of one cluster for core/decide/readiness.h, and tells the workers whether to accept
 * logins. Manager's loop only. */
#ifndef TANIST_CLUSTER_READINESS_H
#define TANIST_CLUSTER_READINESS_H

#include "cluster_collations.h"
#include "cluster_dry_run.h"
#include "cluster_loss.h"
#include "cluster_preflight.h"
#include "replication/core/coordination/cut_off.h"
#include "replication/core/decide/readiness.h"
#include "replication/core/decide/sync_standbys.h"
#include "replication/core/observe/archive_backlog.h"
#include "replication/core/observe/login_refusal.h"
#include "replication/core/observe/observe_config.h"

enum write_check_kind { WRITE_CHECK_DISK = 0, WRITE_CHECK_READ_ONLY, WRITE_CHECK_NR };

struct cluster;
struct manager;

/* One check of one cluster (service/write_check.c). Zeroed at first. */
struct write_check {
    /* A query is under way for this cluster; NULL: none is. */
    struct cluster *running;
    /* The node that was queried last. */
    int node;
    bool confirmed;
    usec_t not_before;
};

/* The round of logins that is under way in one cluster (service/login_check.c). */
struct login_check {
    /* NULL: none is. */
    struct manager *manager;
    /* A name, because a reload may move the nodes. */
    char node[TOPO_NAME_MAX];
    int n_databases, next;
    char databases[OBSERVE_CONFIG_DATABASES][TOPO_NAME_MAX];
    struct login_round round;
    /* Of the first login that met a fault or damage. */
    char refused_database[TOPO_NAME_MAX], error[ERR_TEXT_MAX];
};

/* The archive of one cluster's primary (service/archive_check.c). Zeroed at first. */
struct archive_check {
    bool running;
    char node[TOPO_NAME_MAX];
    struct archive_backlog backlog;
    usec_t not_before;
};

/* What replication/service finds out besides the probes. Part of struct cluster; zeroed at first. */
struct cluster_checks {
    /* Set by status_note_failed_checks() and status_note_no_rules(). */
    bool check_fails, no_rules;
    struct write_check writes[WRITE_CHECK_NR];
    struct login_check logins;
    struct archive_check archive;
    struct collation_check collations;
    struct cluster_dry_run_check dry_run;
    struct cluster_preflight_service preflight;
};

/* What is remembered between assessments. Part of struct cluster; zeroed at first. */
struct cluster_readiness {
    /* 0: clients could write at the last assessment. */
    usec_t unwritable_since;
    /* When a failover or switchover was last seen to run; 0: never. */
    usec_t changing_at;
    struct sync_progress sync;
    struct cut_off cut_off;
    /* Of the last assessment: who could be promoted, and why the others could not. */
    struct candidate_list candidates;
    struct cluster_loss loss;
};

/* Assesses the cluster now and publishes the result for logins, so that they never contradict
 * what the caller reports. Call it after each decision, too. `stopping` changes only what is
 * returned: workers learn of a stop by themselves. */
struct readiness cluster_readiness(struct cluster *c, bool stopping);

/* Returns true if the suspicion was confirmed for the present primary. */
bool cluster_check_confirmed(const struct cluster *c, enum write_check_kind kind);

#endif
