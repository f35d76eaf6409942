/* The tracker that turns WAL records into commits with their changes. Pure, and of a fixed size. */
#ifndef TANIST_WAL_TRACKER_H
#define TANIST_WAL_TRACKER_H

#include "wal_pending.h"
#include "wal_record.h"
#include "replication/base/err.h"

enum { WAL_UNOWNED_FILES_MAX = 64 };

struct wal_tracker {
    /* A ring of the last files that were created by transactions which had no id yet. */
    struct wal_file unowned[WAL_UNOWNED_FILES_MAX];
    size_t unowned_next;
    struct wal_changes visible; /* what the present record makes visible */
    struct wal_pending pending;
};

/* Prepares the tracker. It will get all records of the ids from `next_xid` on; with 0 it finds such an id in the WAL. */
void wal_tracker_init(struct wal_tracker *t, uint32_t next_xid);

/* Takes the next record. Returns 1 if that sets `commit`, whose changes are lent until the next call, and else 0. Returns ERR_PROTO
 * for a record that is not understood, after which only wal_tracker_init() may follow. */
int wal_tracker_apply(struct wal_tracker *t, const struct wal_record *record,
                      struct wal_commit *commit, struct err *e) MUST_CHECK;

#endif
