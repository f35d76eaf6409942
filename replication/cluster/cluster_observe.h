/* What comes in: probe results, samples, addresses, hints. All of it is only recorded here.
 * Manager's loop only. */
#ifndef TANIST_CLUSTER_OBSERVE_H
#define TANIST_CLUSTER_OBSERVE_H

#include "cluster_state.h"

/* Returns the callbacks by which a node reports to c. */
struct node_sink cluster_sink(struct cluster *c);
/* Probes the node now, or a little later if it has just answered: many clients or members may have the same doubt. */
void cluster_probe_soon(struct cluster *c, int node);
/* Clients have met errors on these nodes (bit i: node i): probes them now, or very soon. */
void cluster_hint(struct cluster *c, uint64_t nodes);
/* A control connection to this node has failed. If it reached another server, the node's address
 * is checked. */
void cluster_connect_failed(struct cluster *c, const char *node, const struct err *e);
/* Samples the nodes' WAL positions, as soon as `need` allows after the last round. */
void cluster_want_sample(struct cluster *c, enum sample_need need);
/* Samples the replicas that were last seen behind, but within the lag limits. Their lag grows with
 * the clock until they are asked again, and the next probe may be further away than max_lag. */
void cluster_sample_lagging(struct cluster *c);

/* Records in c->view what the primary shows, from a sample that no probe has taken. */
void cluster_observe_visible(struct cluster *c, int node, const struct visible_sample *s);
/* Records the state of a node's smart shutdown in c->view, so that the next published topology has
 * it. */
void cluster_observe_shutdown(struct cluster *c, int node, enum topo_shutdown state);
/* Records in c->view whether new connections to a node fail. */
void cluster_observe_logins(struct cluster *c, int node, bool fail);

#endif
