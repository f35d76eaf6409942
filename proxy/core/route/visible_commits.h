/* The position up to which every commit is visible on the primary, as a worker can prove it without
 * a sample of the manager. Pure.
 *
 * A position query returns a snapshot S of the primary, and its flush position P. The WAL stream
 * records where the commit of each recent transaction id ends (gate.h). Let V be the lowest of P,
 * the stream's position, and the byte before the end of the first streamed commit that S does not
 * see.
 *
 *   Every commit that ends at or below V is visible on the primary.
 *
 * The stream has brought each such commit, so S sees it, and every later snapshot does too. The age
 * of S does not matter: an old one only gives a low V. A crash can give an id that S sees to
 * another transaction, but only above P. Unlike the manager's proof
 * (replication/core/observe/visible.h), this one needs no replica while a long transaction is
 * open. */
#ifndef TANIST_CORE_VISIBLE_COMMITS_H
#define TANIST_CORE_VISIBLE_COMMITS_H

#include "gate.h"

enum visible_snapshot {
    SNAPSHOT_NONE = 0,
    /* V rises when the stream advances. */
    SNAPSHOT_CURRENT,
    /* V has reached this snapshot's limit. Only a newer snapshot can raise it. */
    SNAPSHOT_PASSED,
    /* The snapshot has too many transaction ids, or some that are older than the stream's record of
     * ids. */
    SNAPSHOT_UNUSABLE
};

/* The owner zeroes this struct whenever the primary, its postmaster incarnation or its timeline
 * changes. */
struct visible_commits {
    enum visible_snapshot state;
    /* This is the highest V so far. It need not be the end of a record. */
    lsn_t upto;
    struct gate_snapshot snapshot;
    lsn_t flushed;
};

/* Stores a new snapshot S, given as the text of pg_current_snapshot(), and the flush position P. */
void visible_commits_take(struct visible_commits *v, struct slice snapshot, lsn_t flushed);

/* Returns true if a stream that has reached `seen` may raise V above `known`. */
bool visible_commits_may_rise(const struct visible_commits *v, lsn_t seen, lsn_t known);

/* Raises V. `first_unseen` is the result of gate_first_unseen for the snapshot, which must be called
 * after `seen` was read. The state must be SNAPSHOT_CURRENT. */
void visible_commits_raise(struct visible_commits *v, lsn_t seen, lsn_t first_unseen);

#endif
