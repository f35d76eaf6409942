/* Sites: groups of nodes with a slow or unreliable link between them. Pure.
 *
 * Each zone of standby_zones is a site, and all other nodes are site 0. The site of the primary is
 * the active one, and the nodes of all others are remote. No role is stored, so a switchover to a
 * remote node exchanges the roles of two sites.
 *
 * One node of each standby site, its relay, streams from the primary. The others stream from it. */
#ifndef TANIST_CORE_SITES_H
#define TANIST_CORE_SITES_H

#include "replication/core/observe/view.h"

/* Returns the relay of the site of `node`, which is remote from `primary`, or -1 if it has none. */
int sites_relay(const struct view *v, int primary, int node);

/* Returns the node from which `node` shall stream, or -1 if it is to stay as it is for now.
 * overdue: its site has been without a relay for long, so every node tries the primary. */
int sites_upstream(const struct view *v, int primary, int node, bool overdue);

/* What is lost if the active site is, and the best node of another site is promoted. */
struct sites_loss {
    /* That node, or -1 if none is known to have the primary's history. */
    int node;
    /* Both are as of the last probes, and -1 if they are not known. */
    int64_t bytes;
    usec_t time;
};

/* Returns the loss for the site of `node`, which is remote from `primary`. */
struct sites_loss sites_loss(const struct view *v, int primary, int node, usec_t now);

#endif
