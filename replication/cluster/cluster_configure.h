/* What a cluster takes from the configuration: policies and nodes. Manager's loop only. */
#ifndef TANIST_CLUSTER_CONFIGURE_H
#define TANIST_CLUSTER_CONFIGURE_H

#include "cluster_state.h"

/* Derives all policies from conf and from c->conf, which must be set. */
void cluster_set_policies(struct cluster *c, const struct repl_conf *conf);
/* Creates the nodes of a new cluster. */
void cluster_add_nodes(struct cluster *c, const struct repl_conf *conf);
/* Appends a node, for which there must be a place. Returns its index. */
int cluster_add_node(struct cluster *c, const struct node_conf *conf);
/* Closes and frees n. The caller takes it out of c->nodes and the view. */
void cluster_drop_node(struct cluster *c, struct node *n);
/* Ends the lookups of all sections with discover = on. */
void cluster_drop_names(struct cluster *c);
/* Applies a new configuration: nodes may come, go and change. Not during a failover. */
void cluster_reload(struct cluster *c, const struct repl_conf *conf);

#endif
