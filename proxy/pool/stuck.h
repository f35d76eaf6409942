/* Server connections that are in use but give their node no work. They do not count against
 * pool_size (core/poolpolicy.h), so they cannot starve the other clients of their pool.
 *
 * A client that is idle is known to the worker. A wait for a lock, or a sleep, is known
 * only to the node, so the manager asks it about slow requests: those of a full pool, and those on
 * a replica, where the lease may prefer another node. Worker's thread. */
#ifndef TANIST_POOL_STUCK_H
#define TANIST_POOL_STUCK_H

#include "replication/base/clock.h"

struct pool;

/* Counts the pool's stuck connections and its clients into its limit, and asks its node if that is due. */
void stuck_tick(struct pool *p, usec_t now);

/* Returns true if the pool's queue has stood still for so long that a client which can do without a
 * connection should leave it. */
bool stuck_queue_stalls(struct pool *p, usec_t now);
/* Takes the counts of a pool that ends out of its limit. */
void stuck_forget(struct pool *p);

#endif
