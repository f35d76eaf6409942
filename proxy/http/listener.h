/* The listening socket of a configuration. Not pure; manager's thread. */
#ifndef TANIST_PROXY_HTTP_LISTENER_H
#define TANIST_PROXY_HTTP_LISTENER_H

#include "replication/base/err.h"
#include "proxy/conf/proxy_conf.h"

struct inherited;

/* Returns a socket that listens, or an error: one of had, if it is among them. beside: one of ours that will be closed and may have the same port, as with a change from
 * 127.0.0.1 to *; -1: none. */
int http_listener_open(const struct http_conf *c, struct inherited *had, int beside, struct err *e)
    MUST_CHECK;

#endif
