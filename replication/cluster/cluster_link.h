/* Less traffic on the link between sites, which is narrow and paid for. Manager's loop only.
 *
 * A cluster is quiet when its primary serves, and for some seconds no node has changed and no order has left. Then this tanist
 *
 *   - reads the slots and the configuration of the other sites' nodes seldom;
 *   - probes their replicas right after the primary, so that no sample is needed besides;
 *   - at a standby site, takes the other members' renewals from the watch, and does not read etcd for each.
 *
 * Nodes of its own site are observed as ever, and so is everything in a cluster of one site. */
#ifndef TANIST_CLUSTER_LINK_H
#define TANIST_CLUSTER_LINK_H

#include "cluster_state.h"

/* Decides whether the cluster is quiet, and tells the probes. Call it with each decision. */
void cluster_link_tick(struct cluster *c);
/* Returns true if this member needs no answer of etcd before its next renewal. `lease` is the end of its write lease. */
bool cluster_link_spares_etcd(const struct cluster *c, usec_t lease);

#endif
