/* Fewer statements while nothing changes, above all on the link between sites, which is narrow and paid for.
 * Manager's loop only.
 *
 * A cluster is quiet when its primary serves, and for some seconds no node has changed and no order has left. Then this tanist
 *
 *   - reads the slots and the configuration of the other sites' nodes seldom;
 *   - probes their replicas right after the primary, so that no sample is needed besides;
 *   - at a standby site, takes the other members' renewals from the watch, and does not read etcd for each.
 *
 * In a quiet cluster, a tanist that leaves all changes to a leader or to another manager is passive. It probes every node
 * as often as ever, but leaves out the details that have not changed (core/observe/details.h). */
#ifndef TANIST_CLUSTER_LINK_H
#define TANIST_CLUSTER_LINK_H

#include "cluster_state.h"

/* Decides whether the cluster is quiet, and tells the probes. Call it with each decision. */
void cluster_link_tick(struct cluster *c);
/* Returns true if this member needs no answer of etcd before its next renewal. `lease` is the end of its write lease. */
bool cluster_link_spares_etcd(const struct cluster *c, usec_t lease);

#endif
