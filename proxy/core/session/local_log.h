/* The local statements that make a transaction's present savepoints and settings again. What was
 * released, rolled back or overwritten leaves the log. Pure; the storage is the caller's.
 *
 * The log is a row of entries, each an unaligned struct local_entry and then its messages. */
#ifndef TANIST_CORE_SESSION_LOCAL_LOG_H
#define TANIST_CORE_SESSION_LOCAL_LOG_H

#include "replication/base/clock.h"
#include "proxy/core/sql/local_step.h"

/* The ends of a transaction's lists of tables at some moment (client/transaction/table_locks.h). */
struct tables_mark {
    uint32_t generation;
    uint16_t names, listed;
};

struct local_entry {
    struct local_step step;
    /* What had been read before this statement. */
    struct tables_mark tables;
    /* The statement_timeout that it sets, 0 if that is not known, or -1 if it sets none. */
    usec_t timeout;
    /* The bytes of its messages. */
    uint32_t size;
    enum local_fate {
        LOCAL_IN_FORCE = 0,
        /* A later entry sets the same, but a rollback to a savepoint would undo that one. */
        LOCAL_HIDDEN,
        /* It was rolled back, and has left the name of a custom setting. It must be rolled back
         * again when it is repeated. */
        LOCAL_UNDONE
    } fate;
};

struct local_log {
    uint8_t *p;
    size_t n;
};

/* Reads the entry at *at, and moves on. *messages borrows from the log. Returns false at the end. */
bool local_log_next(const struct local_log *log, size_t *at, struct local_entry *entry,
                    struct slice *messages);
/* Applies the entry of a completed statement, which lies at offset `from` of the same storage, not
 * below log->n. Bytes behind that entry stay. Returns false if its savepoint is not known. */
bool local_log_apply(struct local_log *log, size_t from) MUST_CHECK;

/* Returns true if a read needs the entry, although it will not roll back to a savepoint. */
static inline bool local_entry_matters(const struct local_entry *e)
{
    return e->step.verb == LOCAL_SETS && e->fate != LOCAL_HIDDEN;
}

#endif
