/* What the files of the pool share: pool_group.c, pool.c, pool_wait.c (who gets a server), pool_handover.c (between workers and
 * pools), pool_janitor.c (time), pool_facts.c. Worker's thread. */
#ifndef TANIST_POOL_POOL_PRIVATE_H
#define TANIST_POOL_POOL_PRIVATE_H

#include "proxy/core/poolpolicy.h"
#include "pool.h"

/* Sets the shared limits above a pool from the settings and from what its node reports. */
void pool_set_limits(struct pool *p, const struct config *c);

/* Replaces the pool's part of the demand in the limit of its node. */
void pool_set_demand(struct pool *p, int demand);

/* Returns true if a client logs in, or a connection can be replaced only after a login has succeeded. */
bool pool_needs_welcome(const struct pool *p);
/* How many clients wait for a server of it, and since when the first of them does (now: nobody does). */
size_t pool_demand(const struct pool *p);
usec_t pool_demand_since(const struct pool *p, usec_t now);
struct poolpolicy_size pool_sizes(const struct pool *p);
/* Returns the state of a smart shutdown of the pool's node. */
enum topo_shutdown pool_node_shutdown(const struct pool *p);
/* Returns true if the node's shutdown is waiting: its connections still work, but no new one can be
 * opened. */
bool pool_shutdown_waits(const struct pool *p);

/* How many could use a server of it now: those who wait here, else 1 if somebody does elsewhere. */
size_t pool_wanted(const struct pool *p);
/* Of the sessions that keep a server for their currval() only (session_lends), the one that has asked for nothing for longest
 * gives it back. False: there is none. */
bool pool_take_back(struct pool *p);

/* Logs in as often as clients wait and limits allow; else stands in the queue of the limit, and asks around. */
void pool_grow(struct pool *p);
/* Everybody in the list chooses again (e NULL) or hears of the error. */
void pool_refuse_all(struct list *queue, const struct err *e);
/* May it be used, or is it too old, of a node that changed, or not wanted any more? */
bool pool_keeps(const struct server *s, usec_t now);

/* Shall nobody keep it, because it is to be closed or its database is paused? */
bool pool_recalls(const struct server *s);

/* More servers than the settings allow now: they were lowered. */
bool pool_too_many(const struct pool *p);

/* All tokens are taken, and not all by us: which other worker has an idle server of this pool? */
void pool_ask_others(struct pool *p);
/* Returns since when a client of any worker has waited at a limit, or now if none does. */
usec_t pool_waits_since(const struct pool *p, usec_t now);
/* Tells the other workers that the first client has left the queue. */
void pool_queue_advanced(struct pool *p);
/* Tells the other workers whether this one can spare a connection, and that it wants none if nobody
 * waits. It must be called when a connection has become idle. */
void pool_announce(struct pool *p);
/* Another worker starves for this pool: it gets the server, unless our own clients wait and it is not its turn. */
bool pool_offer_away(struct pool *p, struct server *s);
/* Returns true if `at` is one of the shared limits above the pool. */
bool pool_shares(const struct pool *p, const struct limit *at);
/* A shared limit is full: an idle server of another pool below it is closed, here or on another worker. */
void pool_make_room(struct pool *p);
/* The same when descriptors are short: the idle server may be of any other pool. */
void pool_free_descriptor(struct pool *p);
/* A token came free: those that have waited longest for it are told. */
void pool_wake_claimants(struct pool *p);
/* Clients of another pool that have waited longer for a shared limit get the place of this server. */
bool pool_yields(struct pool *p, const struct server *s);

#endif
