/* Pools that cannot move by themselves: every server connection waits for a lock, and who could release it waits for a
 * connection. Migration tools do this: all instances of an application start at once and ask for one advisory lock. Such a
 * pool may use its reserve at once.
 *
 * A worker asks while clients wait at pool_size; the manager looks at the pool's own backends on the primary, at most once a second for each pool. */
#ifndef TANIST_POOL_STUCK_H
#define TANIST_POOL_STUCK_H

#include <stdbool.h>

#include "replication/base/clock.h"

struct limit;
struct pool;

/* Worker's thread: clients wait there because the pool is full. */
void stuck_ask(const struct pool *p, usec_t now);

/* Any thread: did all of its connections wait for locks a moment ago? */
bool stuck_is(const struct limit *pool);

#endif
