/* What status, plans and reports say about collations (cluster_collations.h). Each function appends
 * nothing if all is well. Manager's loop only. */
#ifndef TANIST_CLUSTER_COLLATIONS_TEXT_H
#define TANIST_CLUSTER_COLLATIONS_TEXT_H

#include "replication/base/str.h"

struct cluster;

/* Appends how a node differs from the primary or why it cannot be compared, and the remedy. */
void cluster_collations_node_text(const struct cluster *c, int node, struct strbuf *out);
/* Appends what must be reindexed, because the primary's versions have changed. */
void cluster_collations_reindex_text(const struct cluster *c, struct strbuf *out);
/* Appends warnings on the promotion of `next`: what must be reindexed afterwards, and which replicas
 * stop serving. */
void cluster_collations_plan(const struct cluster *c, int next, struct strbuf *out);
/* Appends the same after a failover or switchover, as far as it has come true. */
void cluster_collations_report(const struct cluster *c, struct strbuf *out);

#endif
