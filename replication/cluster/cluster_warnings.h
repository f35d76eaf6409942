/* What status and a dry run say of a successor's configuration and of the archive. None of it
 * keeps a node from being promoted. Manager's loop only. */
#ifndef TANIST_CLUSTER_WARNINGS_H
#define TANIST_CLUSTER_WARNINGS_H

#include <stdint.h>

struct archive_backlog;
struct cluster;
struct strbuf;

/* Appends what a node has otherwise than the present or last primary.
 * Returns the number of differences. */
int cluster_warnings_differences(const struct cluster *c, int node, struct strbuf *out);
/* Returns the backlog of the present or last primary (borrowed), or NULL if it is not known. */
const struct archive_backlog *cluster_warnings_archive(const struct cluster *c);
/* Appends the lines for the report of a failover or switchover. */
void cluster_warnings_plan(const struct cluster *c, struct strbuf *out);

/* Returns the replicas on which a failover could not act, by node index (struct node_access). */
uint64_t cluster_warnings_barred(const struct cluster *c);
/* Returns why a failover would wait for a command, or NULL. */
const char *cluster_warnings_by_command(const struct cluster *c);

#endif
