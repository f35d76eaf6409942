/* Takes the pools' reports of what clients meet on replicas (cluster/cluster_faults.h). Probes cannot see a damaged table or a
 * missing line of pg_hba.conf. */
#ifndef TANIST_FAULT_CHECK_H
#define TANIST_FAULT_CHECK_H

#include <stdint.h>

#include "replication/core/topology.h"

struct cluster;
struct manager;

/* The outcome of a pool's login to a replica. */
struct fault_login {
    int cluster;
    char node[TOPO_NAME_MAX];
    /* A hash of the database and the role. */
    uint64_t login;
    /* True: pg_hba.conf has refused it, although the primary accepts it. False: it has succeeded. */
    bool refused;
};

/* Any thread: a read has failed for a file of this replica. The node's restart ends that fault. */
void fault_check_hint_file(struct manager *m, int cluster, int node);
/* Manager's loop: takes the outcome. A success ends the fault if the same login was refused last. */
void fault_check_login(struct manager *m, const struct fault_login *outcome);
/* Manager's loop, about once a second: takes the hints, and updates the view. */
void fault_check_tick(struct manager *m, struct cluster *c);

#endif
