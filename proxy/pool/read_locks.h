/* Stand-ins for the ACCESS SHARE locks that transactions would hold on the primary if they had not read on a replica. All workers
 * share one table, without a lock. Tables that share an entry only cause a needless move to the primary. */
#ifndef TANIST_POOL_READ_LOCKS_H
#define TANIST_POOL_READ_LOCKS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/core/slotset.h"

enum { READ_LOCKS_NR = 4096 };

/* All zero is an empty table. All atomics are relaxed: they publish nothing else. */
struct read_locks {
    struct read_lock {
        _Atomic int32_t holders;
        /* The number of holders that were waited for in vain. */
        _Atomic int32_t overdue;
        _Atomic usec_t wanted_until;
    } entries[READ_LOCKS_NR];
};

/* In all functions, database is any hash of the database. */

/* A transaction has read these tables, which it does not hold yet. */
void read_locks_take(struct read_locks *l, uint32_t database, const struct slotset *tables);

/* It has ended, or has real locks. It must have taken each of them. */
void read_locks_release(struct read_locks *l, uint32_t database, const struct slotset *tables);

/* Asks for exclusive locks: until `until`, holders and new readers are to use the primary. True: a holder is left that is not
 * overdue. */
bool read_locks_want(struct read_locks *l, uint32_t database, const struct slotset *tables,
                     usec_t until);

/* Stops waiting for the present holders, so that the next statement of a migration does not wait for them again. */
void read_locks_give_up(struct read_locks *l, uint32_t database, const struct slotset *tables);

/* True if an exclusive lock on one of these tables is wanted at `now`. */
bool read_locks_wanted(struct read_locks *l, uint32_t database, const struct slotset *tables,
                       usec_t now);

#endif
