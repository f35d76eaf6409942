/* Process-wide admission: how many servers there may be, whatever the number of workers. A pool (node, database, user) has
 * a limit, and above it those of the user on that node, of the database on that node, and of the node. A token is one in
 * all four. Counts are atomics. A reference to any entry of a node keeps all entries of that node, and so does a token. Those
 * of a node without references are freed when another node gets its entry.
 *
 * Who finds a shared limit full leaves a claim there. While there are claims, a token goes to the oldest: a younger one is
 * refused even if there is room. Any thread. */
#ifndef TANIST_POOL_LIMITS_H
#define TANIST_POOL_LIMITS_H

#include <stdatomic.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "replication/base/list.h"
#include "proxy/core/poolpolicy.h"

struct limits;

enum { LIMIT_USER = 0, LIMIT_DB, LIMIT_NODE, LIMIT_SHARED_NR };

/* A set of workers is one 64-bit word. */
enum { LIMIT_WORKERS_MAX = 64 };

struct limit {
    _Atomic int servers; /* relaxed; taken before a login, given back after the close */
    _Atomic int max; /* relaxed; reload and probes change it; 0: no limit; of a pool: not used */
    _Atomic int
        homes; /* relaxed; of a pool: sessions that were told the pid of a server (home.h) */
    _Atomic uint64_t
        wanted; /* bit w: worker w has clients that wait and no server; of a node: and no place */
    /* Of a pool. Bit w: worker w may have an idle connection. pool_handover.c explains the
     * memory order of this and of `wanted`. */
    _Atomic uint64_t idle;
    _Atomic bool sequences; /* relaxed; of a pool: somebody has asked for currval() or lastval() */
    _Atomic int stuck[STUCK_NR]; /* relaxed; of a pool, and their sums of a node: stuck.h */
    /* Relaxed; of a pool, and their sums of a shared one. Connections that a function has pinned. */
    _Atomic int pins;
    _Atomic int in_flight, places; /* relaxed; of a node with max_in_flight (spread.h) */
    /* Relaxed; of a pool. The last tick before which a client had released a connection. */
    _Atomic usec_t released_at;
    /* Relaxed, and written under the mutex. A pool has its clients and its poolpolicy_need, and a
     * shared limit has the sum of its pools' needs. */
    _Atomic int clients, need;
    /* Relaxed; of a node. What other processes leave to this one (shares.h); 0: all. */
    _Atomic int share;
    /* Relaxed; of a shared one. The primary has refused more connections than this, which holds
     * until that time; 0: it has not. */
    _Atomic int refused_above;
    _Atomic usec_t refused_until;
    /* Relaxed; of a node. Server connections in use, and clients that wait for this limit. */
    _Atomic int demand;
    /* Relaxed; of a node. This many of `servers` are control connections of workers. */
    _Atomic int controls;
    /* Relaxed; of a node. This many of `servers` are still logging in. */
    _Atomic int logins;
    /* Of a node. It rises from 0 only under the mutex; limit_unref() releases, the sweep acquires. */
    _Atomic int refs;
    /* The entry of the node, which may be this one; NULL for rules and for counts of clients. */
    struct limit *node;
    struct limits *of;
    struct limit *shared[LIMIT_SHARED_NR]; /* of a pool; else NULL */
    struct list claims;                    /* of a shared one; under the mutex */
    /* Relaxed; of a pool. Since when the first client of each worker in `wanted` has waited. */
    _Atomic usec_t wanted_since[LIMIT_WORKERS_MAX];
    /* Relaxed; of a pool. The places that are taken (places.h). Every request writes this, so it
     * lies apart from what every request reads. */
    _Atomic int in_use;
};

/* That a pool of a worker waits for a token of a shared limit. The pool embeds it; of its own thread except where noted. */
struct limit_claim {
    struct list_node node; /* under the mutex */
    struct limit *
        at; /* where it stands in the queue, NULL: nowhere; under the mutex, read by its owner without */
    struct limit *pool;
    usec_t since; /* since when its first client waits; under the mutex */
    void *owner;  /* the pool; compared, and lent to the callback of limits_oldest */
};

struct limits *limits_new(void);
void limits_free(struct limits *l);

struct limit_key {
    const char *node, *database, *user;
    const char *group; /* tells pools apart */
};
/* Returns a reference to the entry for a pool, with the shared ones above it; NULL without memory. */
struct limit *limits_get(struct limits *l, const struct limit_key *k) MUST_CHECK;
/* Returns a reference to the entry of a node; NULL without memory. */
struct limit *limits_node(struct limits *l, const char *node) MUST_CHECK;
/* The entry of a routing rule (rule_state.h), which is never freed. */
struct limit *limits_rule(struct limits *l, const char *rule) MUST_CHECK;

/* Returns l with one more reference. The caller has a reference to an entry of the same node. */
struct limit *limit_ref(struct limit *l);
/* Ends a reference; l may be NULL. */
void limit_unref(struct limit *l);

static inline void limit_set_max(struct limit *l, int max)
{
    atomic_store_explicit(&l->max, max, memory_order_relaxed);
}
static inline int limit_servers(const struct limit *l)
{
    return atomic_load_explicit(&l->servers, memory_order_relaxed);
}
static inline void limit_set_share(struct limit *l, int share)
{
    atomic_store_explicit(&l->share, share, memory_order_relaxed);
}
/* Returns max (0: no limit), or the share of l if that is less. */
static inline int limit_within_share(const struct limit *l, int max)
{
    const int share = atomic_load_explicit(&l->share, memory_order_relaxed);
    return share > 0 && (max == 0 || share < max) ? share : max;
}
/* Returns how many connections may stay open (0: any number). A refusal by the node does not lower
 * that, because no connection that is closed then can be opened again. */
static inline int limit_max_kept(const struct limit *l)
{
    return limit_within_share(l, atomic_load_explicit(&l->max, memory_order_relaxed));
}
/* Returns up to how many connections may be opened (0: any number). */
static inline int limit_max(const struct limit *l)
{
    const int max = limit_max_kept(l);
    const int refused = atomic_load_explicit(&l->refused_above, memory_order_relaxed);
    return refused > 0 && (max == 0 || refused < max) ? refused : max;
}

/* Makes a shared limit count as full with the connections that it has, until limit_expire_refusal is
 * called after `until`. Returns false, and does not, if it has none. */
bool limit_note_refusal(struct limit *l, usec_t until);
void limit_expire_refusal(struct limit *l, usec_t now);

/* A token for a pool that may have `capacity` servers and whose first client has waited since then. NULL: taken; else the
 * limit that stands in the way (l itself: the pool's own). */
struct limit *limit_take(struct limit *l, int capacity, usec_t since) MUST_CHECK;
void limit_give(struct limit *l);

/* Adds to the clients of a pool of this size, and updates its need. Locks only for a change. */
void limit_update_need(struct limit *l, int size, int more_clients);
/* Returns what a pool that exceeds this size leaves to other pools of its limit shared[which]. */
int limit_left_to_others(const struct limit *l, int size, int which);
/* Returns poolpolicy_size.ceiling for a pool of this size, which keeps so many for its own reads. */
int limit_ceiling(const struct limit *l, int size, int kept);

/* Counts a connection of a pool as pinned for a function, until limit_give_pin, whatever the result.
 * Returns false if that leaves other clients too little. `max` is the most connections that the pool
 * itself may have, or 0. */
bool limit_add_pin(struct limit *l, int size, int max) MUST_CHECK;
void limit_give_pin(struct limit *l);

/* Counts a worker's control connection against the entry of a node that allows `max` connections, and
 * takes a reference. The count may then exceed max, until the pools have closed an idle connection.
 * Returns false if clients need the room, or if such connections have a quarter of it. */
bool limit_take_control(struct limit *node, int max) MUST_CHECK;
/* Returns true if clients use or await more connections than those control connections leave. */
bool limit_wants_controls(const struct limit *node, int max);
void limit_give_control(struct limit *node);

/* Are there any claims at all? One relaxed load, for the hot path. */
bool limits_claimed(const struct limit *l);
/* Puts c into the queue of the shared limit `at` (or moves it, or only its moment). */
void limit_claim(struct limit_claim *c, struct limit *at, usec_t since);
void limit_unclaim(struct limit_claim *c);
/* The oldest claim on a shared limit that is not of pool `but` (NULL: of any): calls fn with it under the mutex, which
 * must only copy. false: there is none. */
bool limit_oldest(struct limit *at, const struct limit *but,
                  void (*fn)(const struct limit_claim *c, void *arg), void *arg);

/* Clients, over all workers. One comes: LIMIT_USER or LIMIT_DB if there are max
 * already (0: no limit); LIMIT_NODE: it is counted until it goes. */
int limits_client_comes(struct limits *l, const char *database, const char *user,
                        const int max[LIMIT_NODE]) MUST_CHECK;
void limits_client_goes(struct limits *l, const char *database, const char *user);
/* Returns the database's or the user's number of clients, whichever is less. user may be NULL. */
int limits_clients_of(struct limits *l, const char *database, const char *user);

/* Of all databases. */
int limits_clients(struct limits *l);

/* Servers of a database on all nodes; of everything if it is NULL. */
int limits_servers(struct limits *l, const char *database);

#endif
