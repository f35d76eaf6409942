/* The gate: the rule by which a replica's answer counts as that of a transaction on the primary.
 * Pure.
 *
 * The primary takes the read's locks and a snapshot S, and then reports its insert position P. The
 * replica reports a position B from before its own snapshot, and a position A from after it. Let Q
 * be P, or just below the first commit that S does not see, if that is lower.
 *
 *   Once the WAL stream has reached P and A, the answer counts if the last commit to the tables that
 *   were read ends at or below both B and Q.
 *
 * A commit that S sees ends at or below P, and one that the replica sees at or below A. So the
 * stream has brought each commit to these tables that either side sees, and none ends above the
 * last one. That one is at most Q, so S sees them all, and at most B, so the replica does too. */
#ifndef TANIST_CORE_GATE_H
#define TANIST_CORE_GATE_H

#include "replication/base/str.h"
#include "positions.h"
#include "table_commits.h"

enum { GATE_RUNNING_MAX = 256, GATE_COMMITS_MAX = 16384 };

/* A snapshot of the primary. The ids have no epoch, as in the WAL. */
struct gate_snapshot {
    uint32_t xmin, xmax, n_running;
    uint32_t running[GATE_RUNNING_MAX];
    /* Transaction xmax - 1 is known to have rolled back, as tanist's heartbeats do. */
    bool last_aborted;
};

/* Reads the text of pg_current_snapshot(). Returns false if it is malformed or has too many ids. */
bool gate_snapshot_parse(struct slice text, struct gate_snapshot *out) MUST_CHECK;
/* Returns true if both snapshots see the same commits. */
bool gate_snapshot_equal(const struct gate_snapshot *a, const struct gate_snapshot *b);

/* Where the commits of recent transactions end. It has each streamed commit of an id from `horizon`
 * up to `next`. A horizon of 0 means that nothing is known. */
struct gate_commits {
    uint32_t horizon, next;
    /* The commits that it lacks end here or before. */
    lsn_t forgotten;
    struct {
        uint32_t xid;
        lsn_t end;
    } ring[GATE_COMMITS_MAX];
};

/* Empties the table for a stream that brings all commits that end above `from`, and so all of the ids from next_xid on. */
void gate_commits_reset(struct gate_commits *c, lsn_t from, uint32_t next_xid);
/* Records a commit. xid is 0 if the transaction's id is not known; it then counts as older than the
 * table's ids. */
void gate_commits_add(struct gate_commits *c, uint32_t xid, lsn_t end);
/* Returns true if the table has the commit of this id. */
bool gate_commits_have(const struct gate_commits *c, uint32_t xid);
/* Returns the end of the first streamed commit that the snapshot does not see. Returns UINT64_MAX if
 * there is none, and 0 if the snapshot is older than the table. The snapshot sees each commit up to `shown`, which clears a
 * transaction that has been running for longer than the table reaches back. */
lsn_t gate_first_unseen(const struct gate_commits *c, const struct gate_snapshot *s, lsn_t shown);

/* Returns the end of the last commit that s sees and `before` does not, or 0. Returns UINT64_MAX if
 * the table lacks one of the ids that have ended in between, which may have rolled back. */
lsn_t gate_last_added(const struct gate_commits *c, const struct gate_snapshot *before,
                      const struct gate_snapshot *s);

/* Returns the newest of the primary's samples whose commits all end at or below `seen`, or NULL. The
 * result is borrowed from the history. */
const struct shown *gate_streamed_sample(const struct positions *primary, lsn_t seen);
/* Returns an LSN at or below which all commits that s sees end. The sample, an earlier snapshot of
 * the primary, gives that LSN if s sees no further commit. Otherwise returns UINT64_MAX. */
lsn_t gate_bound_by_sample(const struct shown *sample, const struct gate_snapshot *s);

/* Returns P for an insert position, which stands behind the header of a page that is still empty.
 * The longer header of a segment stays: the size of segments varies, and P must never be too low. */
lsn_t gate_end_of_wal(lsn_t insert);

struct gate_facts {
    /* P; and a position up to P from which on the stream has every commit that S sees. WAL that
     * nobody flushes would keep it below P itself. */
    lsn_t inserted, bound;
    /* B and A; both are 0 until the replica has reported them. */
    lsn_t before, after;
    /* The result of gate_first_unseen, which must be called after `commits` was read. */
    lsn_t first_unseen;
    struct table_commits commits;
};

enum gate_verdict { GATE_PENDING = 0, GATE_SAME, GATE_DIFFERS };

/* Applies the rule. GATE_DIFFERS also stands for what cannot be proved. */
enum gate_verdict gate_judge(const struct gate_facts *f);

#endif
