/* What a pool does while its node is in a smart shutdown (replication/core/observe/shutdown.h).
 * Worker's thread. */
#ifndef TANIST_POOL_SHUTDOWN_H
#define TANIST_POOL_SHUTDOWN_H

#include "replication/base/clock.h"

struct pool;

/* While the shutdown waits, reports the pool's backends to the manager. Once the node drains, marks
 * the busy connections for closing and returns true; the caller then closes the idle ones. On the
 * primary, it also breaks those that clients hold for too long. */
bool pool_shutdown_tick(struct pool *p, usec_t now);

#endif
