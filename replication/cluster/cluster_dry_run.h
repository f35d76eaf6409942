/* What a dry run adds to the choice of a candidate. Manager's loop only. */
#ifndef TANIST_CLUSTER_DRY_RUN_H
#define TANIST_CLUSTER_DRY_RUN_H

#include "manager_cmd.h"

struct cluster;
struct failover_request;
struct strbuf;

/* A dry run that nothing has refused so far. */
struct cluster_dry_run {
    bool switchover, accept_data_loss;
    /* The present or last primary, and the node to promote; -1: none. */
    int primary, next;
    /* The report until now, lent for the call. */
    const char *text;
    manager_done_cb done;
    void *arg;
};

/* Asks the nodes, adds what they say, and calls plan->done once (service/dry_run_check.h). */
struct cluster_dry_run_check {
    /* NULL: the cluster has no services. */
    void (*start)(void *arg, struct cluster *c, const struct cluster_dry_run *plan);
    void *arg;
};

/* Appends what commits would lose, or wait for, after the promotion of `next`, which may be -1. */
void cluster_dry_run_warn(const struct cluster *c, const struct failover_request *r, int next,
                          struct strbuf *out);
/* Completes the dry run and answers it, perhaps from within this call. */
void cluster_dry_run_finish(struct cluster *c, const struct cluster_dry_run *plan);

#endif
