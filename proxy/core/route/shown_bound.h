/* The WAL stream lowers the bound of the commits that the primary shows (replication/core/shown.h). Pure.
 *
 * After any commit, a position query can bound the shown commits only by the insert position. On a busy
 * primary that lies in WAL which open transactions have written, and which nobody has flushed. But the
 * snapshots tell which transactions have ended:
 *
 *   If the stream has brought the commit of each transaction that has ended since an earlier snapshot,
 *   the last of these commits and the earlier bound together bound the later snapshot.
 *
 * An asynchronous commit that is not flushed, a rollback or a subtransaction leaves the insert position. */
#ifndef TANIST_CORE_SHOWN_BOUND_H
#define TANIST_CORE_SHOWN_BOUND_H

#include "gate.h"

struct bounded_snapshot {
    struct shown shown;
    struct gate_snapshot ids;
};

/* The owner zeroes this struct whenever the primary, its postmaster incarnation or its timeline changes. */
struct shown_bound {
    /* The bound of `earlier` is final. */
    struct bounded_snapshot earlier, later;
    /* The flush position that came with `later`, or 0 if the stream can tell nothing about that snapshot. */
    lsn_t awaited;
};

/* Takes the newest answer of the primary: its position, and the text of pg_current_snapshot(). */
void shown_bound_take(struct shown_bound *b, const struct position *p, struct slice snapshot);

/* Takes the stream's position, or 0 without a stream, and then the result of gate_last_added for the two
 * snapshots. b->awaited must be set. It stays so while the stream may yet bring a missing commit. */
void shown_bound_settle(struct shown_bound *b, lsn_t seen, lsn_t last_added);

/* Lowers the bounds of the primary's recent positions whose snapshots show no more than `earlier`. */
void shown_bound_apply(const struct shown_bound *b, struct positions *primary);

#endif
