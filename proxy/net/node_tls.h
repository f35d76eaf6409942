/* TLS of tanist's own protocol towards the nodes: that of pools, password checks and cancel
 * requests. For each cluster it is [server_tls], raised to what `monitor` demands.
 *
 * It is refcounted and never changes; a reload makes a new one. Any thread. */
#ifndef TANIST_PROXY_NODE_TLS_H
#define TANIST_PROXY_NODE_TLS_H

#include "replication/base/err.h"
#include "proxy/conf/proxy_conf.h"

struct node_tls;
struct tls_ctx;

/* Reads the files of [server_tls] and of each `monitor`. *out is owned, or NULL after an error,
 * whose text names the section. */
int node_tls_new(const struct config *conf, struct node_tls **out, struct err *e) MUST_CHECK;
void node_tls_ref(struct node_tls *t);
/* t may be NULL. */
void node_tls_unref(struct node_tls *t);

/* Returns the mode of connections to this host of the cluster. A Unix socket has no TLS. */
enum tls_mode node_tls_mode(const struct node_tls *t, int cluster, const char *host);
/* Returns the cluster's context, borrowed; NULL if TLS is off. */
struct tls_ctx *node_tls_context(const struct node_tls *t, int cluster);

#endif
