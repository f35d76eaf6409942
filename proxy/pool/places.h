/* pool_size bounds the server connections that are in use, however many are open. Each linked one
 * has a *place*, apart from the backends of long readers (STUCK_LENDING). Only a client without a
 * connection waits for a place.
 *
 * A pool is *clogged* while it has no vacant place and some of its backends only sleep. Leases with
 * may_pass then run without a place, on a few connections that each worker opens and keeps for
 * itself. Worker's thread. */
#ifndef TANIST_POOL_PLACES_H
#define TANIST_POOL_PLACES_H

#include "replication/base/attrs.h"

struct lease;
struct pool;
struct server;

/* Returns how many of the pool's waiters could have a place now. */
int places_for_waiters(const struct pool *p);
/* Returns true if the pool is clogged. */
bool places_clogged(const struct pool *p);
/* Returns the first waiter that needs no place in a clogged pool, or NULL. */
struct lease *places_first_to_pass(const struct pool *p);
/* Returns true if the pool is clogged, and this worker should open a connection for those that pass. */
bool places_want_side_login(const struct pool *p);
/* Takes a place for an idle connection that is about to be linked to l. Returns false if there is none. */
bool places_take(struct server *s, const struct lease *l) MUST_CHECK;
/* Gives the connection a place even if none is free, or takes its place away. Idempotent. */
void places_set(struct server *s, bool has_place);

/* Gives a linked connection one of the pins for functions, which are fewer than the connections.
 * Returns false if none is left, unless `forced`. Both are idempotent. */
bool places_pin(struct server *s, bool forced);
void places_unpin(struct server *s);

#endif
