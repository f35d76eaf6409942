/* This process's part of the connections of each node, while other tanist processes use the node,
 * too: always with [coordination], and during a restart. The rule is core/node_share.h.
 *
 * The node itself carries the claims, so etcd is not needed. Each process keeps one control
 * connection to it, whose query begins with the claim and reads the queries of the others from
 * pg_stat_activity. A claim ends with its connection, or when it is not renewed.
 *
 * Owner: struct proxy. Manager's thread. */
#ifndef TANIST_POOL_SHARES_H
#define TANIST_POOL_SHARES_H

#include "replication/base/attrs.h"

struct proxy;
struct shares;
struct table;

/* Returns owned, or NULL without memory. The loop, limits and publish of p must exist. */
struct shares *shares_new(struct proxy *p) MUST_CHECK;
/* Tells whether the other process of a restart runs beside this one. */
void shares_set_restarting(struct shares *s, bool restarting);
/* Returns an owned table (cluster, node, server_limit), or NULL without memory. */
struct table *shares_table(const struct shares *s) MUST_CHECK;
/* Closes the connections and the timer, while the loop runs. */
void shares_close(struct shares *s);
/* Frees s, which may be NULL, after the loop has ended. */
void shares_free(struct shares *s);

#endif
