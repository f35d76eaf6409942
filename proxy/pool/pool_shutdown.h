/* What a pool does while its node is in a smart shutdown (replication/core/observe/shutdown.h).
 * Worker's thread. */
#ifndef TANIST_POOL_SHUTDOWN_H
#define TANIST_POOL_SHUTDOWN_H

#include <stdbool.h>

#include "replication/base/clock.h"

struct pool;

/* Returns true if the node still serves, but no connection to it can be replaced. */
bool pool_shutdown_waits(const struct pool *p);
/* Reports the pool's backends while the node waits. Once it drains, marks the busy connections to be
 * closed, and returns true: the caller closes the idle ones. */
bool pool_shutdown_tick(struct pool *p, usec_t now);

#endif
