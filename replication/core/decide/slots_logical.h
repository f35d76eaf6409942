/* What replicas need so that they keep logical failover slots (PostgreSQL 17 and later). Pure.
 *
 * A subscriber that is ahead of the promoted replica has rows that the new primary lacks, and skips those that are committed
 * there before its position. So synchronized_standby_slots names the slots of the replicas that may be promoted. A replica has
 * its value before it is promoted.
 *
 * tanist adds and removes only its own elements of that list: names with its prefix, and names in capitals. It writes a
 * replica's slot of another name in capitals, which PostgreSQL folds. That mark is in the value itself, so it lasts over
 * restarts, rewinds and copies. */
#ifndef TANIST_CORE_SLOTS_LOGICAL_H
#define TANIST_CORE_SLOTS_LOGICAL_H

#include "slots.h"

/* Subscribers wait for this long for a replica that has stopped streaming, if another one streams. */
#define SLOTS_AWAY_FOR (5 * USEC_PER_SEC)

/* Returns the promotable replicas that use their slot on the primary, or did a moment ago: bit i is node i. There must be a primary. */
uint64_t slots_standbys(const struct slots_look *l);
/* Returns true if synchronized_standby_slots of the node has to change; `out` has the new value then. The operator's elements
 * always stay. Nothing is added without manage_slots, or where the value is empty and no node has sync_replication_slots. */
bool slots_standby_names(const struct slots_look *l, int node, char out[OBSERVE_STANDBY_SLOTS_MAX]);
/* Returns true if the primary's value names a slot that is missing or unused, and that tanist will not take out.
 * slots_known() must hold for the primary. */
bool slots_standby_is_absent(const struct slots_look *l);
/* Returns true if the node shall synchronize slots and has not begun with one. After an error, as a leftover causes it, the postmaster
 * starts the worker again only when something wakes it, which may take a minute. Source: ServerLoop in postmaster.c. */
bool slots_sync_is_late(const struct slots_look *l, int node);
/* Returns the replicas that stream from the primary without a slot, by another node's slot of ours, or without the dbname
 * that their synchronization needs, and that can be pointed at it again now without a long pause. */
uint64_t slots_unattached(const struct slots_look *l);

#endif
