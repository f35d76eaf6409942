/* Which tables DDL is about to lock, and how many transactions of a database have read tables on a
 * replica that they have not locked on the primary. All workers share one table, without a lock.
 * What shares an entry only causes needless work on the primary. */
#ifndef TANIST_CONTEXT_READ_LOCKS_H
#define TANIST_CONTEXT_READ_LOCKS_H

#include <stdatomic.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/core/slotset.h"

enum { READ_LOCKS_NR = 4096, READ_HOLDERS_NR = 256 };

struct exclusion {
    /* The number of open transactions whose DDL names the table. */
    _Atomic int32_t announced;
    /* Until then a session is known to wait for it behind a stand-in lock. */
    _Atomic usec_t queued_until;
};

struct reader_count {
    _Atomic int32_t count;
    /* The number of readers within `count` for which DDL has given up waiting. */
    _Atomic int32_t overdue;
};

/* All zero is an empty table. The atomics publish nothing else. */
struct read_locks {
    /* A reader raises a count and reads wanted_until, and DDL does the reverse. Both are sequentially
     * consistent, so one of them sees the other. */
    struct read_holders {
        struct reader_count transactions;
        _Atomic usec_t wanted_until;
    } holders[READ_HOLDERS_NR];
    /* For each table, the number of running reads that may reach it through a function or as a
     * partition. */
    struct reader_count reaching[READ_LOCKS_NR];
    struct exclusion entries[READ_LOCKS_NR];
    /* The sum of all entries. */
    struct exclusion any;
};

/* Returns the hash that all other functions take as `database`. */
uint32_t read_locks_database(int cluster, const char *dbname);

/* Counts a transaction whose DDL names these tables (by = 1), or its end (by = -1). */
void read_locks_announce(struct read_locks *l, uint32_t database, const struct slotset *tables,
                         int by);

/* Records that a session waits for these tables. Only the manager's thread calls it. */
void read_locks_queue(struct read_locks *l, uint32_t database, const struct slotset *tables,
                      usec_t until);

/* True if one of these tables is announced or waited for at `now`. */
bool read_locks_excluded(struct read_locks *l, uint32_t database, const struct slotset *tables,
                         usec_t now);

/* True if no table of any database is announced, or was waited for after `since`. */
bool read_locks_quiet(struct read_locks *l, usec_t since);

/* Counts a transaction that reads tables without their locks; and its end, or its real locks. */
void read_locks_take(struct read_locks *l, uint32_t database);
void read_locks_release(struct read_locks *l, uint32_t database);

/* Counts a running read whose locks are not known yet, for each table that it may reach: by = 1 at
 * its start, and by = -1 at its end. Its transaction must be counted as a holder before that
 * end. */
void read_locks_reach(struct read_locks *l, uint32_t database, const struct slotset *tables,
                      int by);

/* Asks the holders to take real locks, and new readers to use the primary until `until`. Returns
 * true if DDL must still wait: for a holder that is not overdue, or for a running read that may
 * reach one of the tables. */
bool read_locks_want(struct read_locks *l, uint32_t database, const struct slotset *tables,
                     usec_t until);

/* Marks the present holders and running reads as overdue, so that the next statement of a migration does not wait for
 * them again. */
void read_locks_give_up(struct read_locks *l, uint32_t database, const struct slotset *tables);

/* Returns true if that is asked at `now`. */
bool read_locks_wanted(struct read_locks *l, uint32_t database, usec_t now);

#endif
