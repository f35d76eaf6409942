/* When each table slot of a database was last written through this process: what level `acknowledged` rests on. All workers
 * share it. Only last_writes_get and last_writes_put take a lock.
 *
 * A slot is announced before a commit is sent, and gets its moment when the commit is over. In between it counts as written just
 * now. So no client can learn of a commit, by its answer or by a notification, before the slots show it. */
#ifndef TANIST_POOL_LAST_WRITES_H
#define TANIST_POOL_LAST_WRITES_H

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "proxy/core/route/route.h"
#include "proxy/core/slotset.h"

struct last_writes;
struct last_writes_registry;

/* Returns an owned registry, or NULL. Every table counts as written at `now`. */
struct last_writes_registry *last_writes_registry_new(usec_t now) MUST_CHECK;
/* Every reference must have been given back. NULL is fine. */
void last_writes_registry_free(struct last_writes_registry *r);

/* Returns a reference to the slots of a database, or NULL without memory. */
struct last_writes *last_writes_get(struct last_writes_registry *r, int cluster, const char *dbname)
    MUST_CHECK;
/* Gives a reference back. */
void last_writes_put(struct last_writes *w);

/* A commit that may write these slots is about to be sent. */
void last_writes_announce(struct last_writes *w, const struct slotset *slots);
/* The commit of announced slots is over at `now`, whatever its outcome. unflushed: it may not have waited for the disk. */
void last_writes_finish(struct last_writes *w, const struct slotset *slots, usec_t now,
                        bool unflushed);
/* Every table of the database counts as written at `now`. */
void last_writes_touch_all(struct last_writes *w, usec_t now, bool unflushed);

/* Records DDL that was committed by `now`. */
void last_writes_define(struct last_writes *w, usec_t now);
/* Returns the moment of the last DDL, or 0. A table map that is not newer may be wrong. */
usec_t last_writes_defined_at(const struct last_writes *w);
/* Records that code which sets a custom setting was committed by `now`. Returns a moment that is not
 * earlier and that no other call gets. *before receives the result of the previous call, or 0. */
usec_t last_writes_define_setter(struct last_writes *w, usec_t now, usec_t *before);
/* Returns the last result of last_writes_define_setter(), or 0. */
usec_t last_writes_setter_at(const struct last_writes *w);

/* Returns what a replica must have for a read of these slots that began at `began`. */
struct route_need last_writes_need(const struct last_writes *w, const struct slotset *reads,
                                   usec_t began);
/* Returns the slot that was written last among those on which such a read depends. */
unsigned last_writes_newest_slot(const struct last_writes *w, const struct slotset *reads);

#endif
