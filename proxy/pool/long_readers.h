/* A pool that may not grow gets the backends of long READ ONLY transactions, oldest first, from all
 * pools and workers below the limit that stops it. Such a transaction goes on without a backend, and
 * loses only its now(). Worker's thread. */
#ifndef TANIST_POOL_LONG_READERS_H
#define TANIST_POOL_LONG_READERS_H

#include "replication/base/clock.h"

struct pool;

/* A pool's present shortage of connections: when it began or was last eased, when it was last seen, and when the pool last
 * asked for backends. */
struct shortage {
    usec_t since, seen_at, asked_at;
    /* The largest share of the node's connections that this process has had during the shortage. */
    int share;
};

/* Returns true if a transaction that began then is a long one. */
bool long_readers_include(usec_t began, usec_t now);
/* Takes in that the pool lacks `wanted` connections at the limit of its claim. Backends come free
 * later, never within this call. Returns true if the call should be repeated soon. */
bool long_readers_ask(struct pool *p, int wanted, usec_t now);

#endif
