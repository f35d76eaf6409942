/* Makes nodes of the addresses of names, and removes them, as core/decide/discovery.h decides. Manager's loop only. */
#ifndef TANIST_CLUSTER_DISCOVER_H
#define TANIST_CLUSTER_DISCOVER_H

#include "cluster_state.h"

/* Call before each decision. Publishes a snapshot if nodes have come or gone. The indices of found nodes may change, so a running
 * failover keeps its nodes. */
void cluster_discover(struct cluster *c);

#endif
