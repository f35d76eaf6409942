/* The options and the state by which the kernel notices that the peer of a socket has vanished.
 * Any thread. The functions do nothing on a Unix socket. */
#ifndef TANIST_PROXY_TCP_KEEPALIVE_H
#define TANIST_PROXY_TCP_KEEPALIVE_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "replication/core/keepalive.h"

/* Sets the options in which `want` differs from `have`, which the socket got last. A value that
 * the kernel refuses is ignored, as PostgreSQL does. */
void tcp_keepalive_apply(int fd, const struct keepalive *have, const struct keepalive *want);

/* Returns true if the kernel is retransmitting, and has had no acknowledgement for that long. A peer
 * that only does not read still acknowledges. */
bool tcp_keepalive_unacknowledged(int fd, usec_t time);

#endif
