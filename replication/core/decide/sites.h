/* Sites: groups of nodes with a slow or unreliable link between them. Pure.
 *
 * Each zone of standby_zones is a site, and all other nodes are site 0. The site of the primary is
 * the active one, and the nodes of all others are remote. No role is stored, so a switchover to a
 * remote node exchanges the roles of two sites.
 *
 * One node of each standby site, its relay, streams from the primary. The others stream from it.
 *
 * A failover only detaches the relay, and the repairs point it at the new primary. */
#ifndef TANIST_CORE_SITES_H
#define TANIST_CORE_SITES_H

#include "quorum.h"
#include "replication/base/err.h"
#include "replication/core/observe/view.h"

/* Returns the name of the site of `node` (borrowed): the zone of its first node, or "main". */
const char *sites_name(const struct view *v, int node);

/* Returns the first node of the site with that name. Returns -1 and sets e if there is none. */
int sites_find(const struct view *v, const char *name, struct err *e);

/* Returns true if the site of `node` has too few nodes ever to confirm that node's commits. */
bool sites_lacks_quorum(const struct view *v, const struct quorum_policy *p, int node);
/* Returns ERR_REFUSED if such a site must not get the primary, else 0. In an emergency it may, if the quorum may yield. */
int sites_check_quorum(const struct view *v, const struct quorum_policy *p, int node,
                       bool emergency, struct err *e);

/* Returns true if `node` is remote from `primary`, and has WAL that only a new copy removes. */
bool sites_has_own_history(const struct view *v, int primary, int node);

/* Notes the timelines that cannot be from an unknown takeover. The etcd of the `unconfirmed` nodes' site is silent. */
void sites_note_timelines(struct view *v, uint64_t unconfirmed);
/* Returns the replicas that have no commit of a takeover, and whose site shows none: no node there is a primary, is on another timeline
 * than the noted one, or was detached by a failover. The fencing lock stops an order that meets the leader of a takeover. */
uint64_t sites_without_takeover(const struct view *v, const char *detached_host);

/* Returns the relay of the site of `node`, which is remote from `primary`, or -1 if it has none. */
int sites_relay(const struct view *v, int primary, int node);

/* Returns the relay from which `node` can get a new copy without the link, or -1. */
int sites_copy_source(const struct view *v, int primary, int node);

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
