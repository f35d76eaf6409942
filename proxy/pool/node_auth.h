/* The use of TLS and channel binding, and the answers to a node's authentication requests, for the logins of pools and for password checks. Worker's thread. */
#ifndef TANIST_POOL_NODE_AUTH_H
#define TANIST_POOL_NODE_AUTH_H

#include "replication/base/err.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/creds.h"

struct msg_auth;
struct stream;

/* Nodes are asked for protocol 3.0, as libpq does by default. A pooler before a node may refuse a
 * later version instead of negotiating. */
enum { NODE_AUTH_MINOR = 0 };

/* Does the first connection of a login ask for TLS, or the one that tries the other way? */
bool node_auth_wants_tls(enum tls_mode mode, bool other_way);
/* May a failure on the first connection, st, be tried the other way, as libpq does? */
bool node_auth_has_other_way(enum tls_mode mode, const struct stream *st);

/* Should a login that ended with e be tried again with BINDING_DISABLE? scram may be NULL. A node behind a proxy that ends TLS and
 * encrypts again refuses every binding, and prefer must not lock it out. */
bool node_auth_may_unbind(enum channel_binding setting, const struct scram_client *scram,
                          const struct err *e);

/* One login, as it is at the moment of a request. Nothing of it is kept. */
struct node_auth {
    struct stream *st;
    const char *user;
    const struct creds *creds;
    enum channel_binding binding;
    /* The password may go in clear to another machine without TLS. */
    bool any_connection;
    /* The caller's place for the SCRAM exchange, NULL at first. The caller ends it by node_auth_end(). */
    struct scram_client **scram;
};

/* Sends the answer, if the request needs one. The caller has checked the order of the requests. Returns 0, or an error with an
 * SQLSTATE: ERR_AUTH with 28P01 if the credentials do not fit the node. */
int node_auth_answer(const struct node_auth *a, const struct msg_auth *request, struct err *e)
    MUST_CHECK;

/* Wipes and frees *scram, which may be NULL, and leaves NULL. */
void node_auth_end(struct scram_client **scram);

#endif
