/* Reduces the monitoring traffic while nothing changes, above all between sites, where bandwidth is
 * scarce and costs money. Only the manager thread may call these functions.
 *
 * A cluster is quiet when its primary is healthy, and for some seconds no node has changed and no
 * action was started on one. Then this tanist process
 *
 * - reads the slots and the configuration of the other sites' nodes less often;
 * - probes their replicas right after the primary, so that their lag needs no further query;
 * - at a standby site, learns of the other processes' lease renewals from its etcd watch, and does
 *   not read etcd for each.
 *
 * In a quiet cluster, a process that leaves all changes to the leader or to another failover
 * manager is passive. It probes every node as often as ever, and all replicas right after the
 * primary. It leaves out the details that have not changed (core/observe/details.h). */
#ifndef TANIST_CLUSTER_LINK_H
#define TANIST_CLUSTER_LINK_H

#include "cluster_state.h"

/* Decides whether the cluster is quiet, and tells the probes. Call it with each decision. */
void cluster_link_tick(struct cluster *c);
/* Returns true if this member needs no answer of etcd before its next renewal. `lease` is the end of its write lease. */
bool cluster_link_spares_etcd(const struct cluster *c, usec_t lease);

#endif
