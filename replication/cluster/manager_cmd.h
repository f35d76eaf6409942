/* An operator's command to a cluster, and the callback that reports its end. */
#ifndef TANIST_CLUSTER_MANAGER_CMD_H
#define TANIST_CLUSTER_MANAGER_CMD_H

#include "replication/base/clock.h"
#include "replication/base/err.h"
#include "replication/core/topology.h"

/* Operator commands. cluster -1 means the only one (else ERR_INVALID). The callback comes once, on the manager thread,
 * when the command ended: e->code 0 done, ERR_REFUSED with the reason, ERR_TIMEOUT, ... ; text is a report for people
 * (plan and measured pause), may be multi-line. */
typedef void (*manager_done_cb)(void *arg, const struct err *e, const char *text);

struct manager_cmd {
    enum manager_cmd_kind {
        MANAGER_SWITCHOVER = 1,
        MANAGER_FAILOVER,
        MANAGER_ROLL,   /* restart all nodes, one after the other */
        MANAGER_CANCEL, /* of a planned switchover, or of a run that has not promoted yet */
        MANAGER_ADOPT,  /* node is the primary of a cluster that was made anew */
        MANAGER_DRAIN,
        MANAGER_UNDRAIN,
        MANAGER_MAINTENANCE_ON,
        MANAGER_MAINTENANCE_OFF,
        MANAGER_REBUILD,      /* node gets a new copy; the command ends at once */
        MANAGER_REBUILD_WAIT, /* ends when that has advanced */
        MANAGER_FORGET,       /* node is the name of a member */
        MANAGER_TAKEOVER,     /* node is the name of a site */
        MANAGER_SITE_START,   /* likewise */
        MANAGER_SITE_RELEASE, /* likewise */
        MANAGER_HOLD_ON,
        MANAGER_HOLD_OFF,
        MANAGER_REINDEXED,
    } kind;
    int cluster;
    char node[TOPO_NAME_MAX]; /* target; empty: choose */
    /* Unless this is empty, the command is refused if the present or last primary is another node. */
    char from[TOPO_NAME_MAX];
    bool dry_run;
    bool accept_data_loss;
    bool force;    /* FAILOVER, only with accept_data_loss (struct failover_request) */
    bool in_place; /* REBUILD: remove the old data before the copy */
    usec_t delay;  /* SWITCHOVER: begin so much later; the command ends at once */
    /* Not 0: it repeats a SWITCHOVER, FAILOVER or ROLL that was given on this timeline, and runs on no other one. A refusal that may
     * pass is ERR_AGAIN then. */
    uint32_t repeats_on;
};

#endif
