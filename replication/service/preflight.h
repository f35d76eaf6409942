/* Runs the queries of cluster/cluster_preflight.h, each in a new session. Manager's loop only. */
#ifndef TANIST_PREFLIGHT_H
#define TANIST_PREFLIGHT_H

struct cluster;
struct manager;

/* Makes this the cluster's service. A request ends with its last query, which the query service bounds and cancels. */
void preflight_attach(struct manager *m, struct cluster *c);

#endif
