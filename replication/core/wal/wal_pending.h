/* The changes of running transactions and subtransactions, by their id. Pure, and of a fixed size.
 *
 * All changes are known for the ids from the horizon on, and none for older ids. So raising the horizon is always safe. It deals
 * with transactions that began before the stream, with a full table, and with ids that ended without a record. */
#ifndef TANIST_WAL_PENDING_H
#define TANIST_WAL_PENDING_H

#include "wal_commit.h"

enum { WAL_PENDING_MAX = 16384, WAL_PENDING_BUCKETS = 4096 };

/* The distinct changes of one commit. */
struct wal_changes {
    enum wal_gap gap;
    size_t n;
    struct wal_change items[WAL_CHANGES_MAX];
};

/* Links are indexes into `entries`, where 0 means none. */
struct wal_pending {
    uint32_t horizon; /* 0 while it is unknown: every id then counts as older */
    uint32_t newest;  /* no entry has a newer id */
    uint16_t used;    /* entries above it have never been touched */
    uint16_t first_free;
    uint16_t buckets[WAL_PENDING_BUCKETS];
    struct wal_pending_entry {
        struct wal_change change; /* only without a gap */
        uint32_t xid;
        uint16_t next;
        uint8_t gap; /* enum wal_gap */
    } entries[WAL_PENDING_MAX + 1];
};

/* Empties the table. The horizon may be 0. */
void wal_pending_init(struct wal_pending *p, uint32_t horizon);

/* Records a change by an id other than 0. A full table is emptied, and its horizon rises above all ids that it had. */
void wal_pending_add(struct wal_pending *p, uint32_t xid, const struct wal_change *change);
/* Records in the same way that the id has changes which cannot be listed. */
void wal_pending_add_gap(struct wal_pending *p, uint32_t xid, enum wal_gap gap);

/* Removes the changes of an id, and adds them to `into` unless that is NULL. */
void wal_pending_take(struct wal_pending *p, uint32_t xid, struct wal_changes *into);

/* Learns that all ids below `oldest` have ended, and that none from `next` on has written a record. */
void wal_pending_set_running(struct wal_pending *p, uint32_t oldest, uint32_t next);

/* Adds a change that the set does not have yet. A full set gets a gap instead. */
void wal_changes_add(struct wal_changes *set, const struct wal_change *change);

#endif
