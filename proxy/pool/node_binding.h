/* Channel binding in a login to a node, by [server_tls] channel_binding. Any thread; nothing is kept here. */
#ifndef TANIST_POOL_NODE_BINDING_H
#define TANIST_POOL_NODE_BINDING_H

#include <stdbool.h>

#include "replication/base/err.h"
#include "proxy/conf/proxy_conf.h"

struct msg_auth;
struct scram_client;
struct tls;

/* Checks each authentication request of the node before it is answered, AuthenticationOk included. scram is the exchange on this
 * connection, or NULL. With require, anything but a complete bound exchange is ERR_AUTH. */
int node_binding_check(enum channel_binding setting, const struct msg_auth *request,
                       const struct scram_client *scram, struct err *e) MUST_CHECK;

/* Binds a new exchange if the setting, the node's offer and the connection allow it; tls may be NULL. Returns ERR_AUTH if they do
 * not and the setting is require. */
int node_binding_choose(enum channel_binding setting, const struct msg_auth *offer,
                        const struct tls *tls, struct scram_client *scram, struct err *e)
    MUST_CHECK;

/* Should a login that ended with e be tried again with BINDING_DISABLE? scram may be NULL. A node behind a proxy that ends TLS and
 * encrypts again refuses every binding, and prefer must not lock it out. */
bool node_binding_may_drop(enum channel_binding setting, const struct scram_client *scram,
                           const struct err *e);

#endif
