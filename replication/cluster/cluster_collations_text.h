/* The texts about collation versions in the status output and in the plans and reports of
 * failovers. Each function appends nothing if there is no problem. Only the manager thread may call
 * them. */
#ifndef TANIST_CLUSTER_COLLATIONS_TEXT_H
#define TANIST_CLUSTER_COLLATIONS_TEXT_H

#include "replication/base/str.h"

struct cluster;

/* Appends how a node's collation versions differ from the primary's, or why they cannot be
 * compared, and what the operator should do. */
void cluster_collations_node_text(const struct cluster *c, int node, struct strbuf *out);
/* Appends which databases must be reindexed because the primary's collation versions have
 * changed. */
void cluster_collations_reindex_text(const struct cluster *c, struct strbuf *out);
/* Appends warnings on the promotion of `next`: what must be reindexed afterwards, and which replicas
 * stop serving. */
void cluster_collations_plan(const struct cluster *c, int next, struct strbuf *out);
/* Appends warnings to the report of a finished failover or switchover: what must be reindexed, and
 * which replicas cannot serve reads because their collations differ from the new primary's. */
void cluster_collations_report(const struct cluster *c, struct strbuf *out);

#endif
