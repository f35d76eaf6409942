/* The socket options and TCP state by which the kernel notices that a socket's peer has vanished.
 * Any thread. The functions do nothing on a Unix socket. */
#ifndef TANIST_PROXY_TCP_KEEPALIVE_H
#define TANIST_PROXY_TCP_KEEPALIVE_H

#include "replication/base/clock.h"
#include "replication/core/keepalive.h"

/* Sets the options in which `want` differs from `have`, the socket's present options. A value that
 * the kernel refuses is ignored, as in PostgreSQL. */
void tcp_keepalive_apply(int fd, const struct keepalive *have, const struct keepalive *want);

/* Returns true if the kernel is retransmitting, and has received no acknowledgement for `time`. A
 * peer that has merely stopped reading still acknowledges. */
bool tcp_keepalive_unacknowledged(int fd, usec_t time);

#endif
