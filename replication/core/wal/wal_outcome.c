#include "wal_outcome.h"

#include "replication/base/bug.h"

/* The optional parts of the record, in their order. */
enum {
    HAS_DATABASE = 0x001,
    HAS_SUBTRANSACTIONS = 0x002,
    HAS_DROPPED_FILES = 0x004,
    HAS_DROPPED_STATISTICS = 0x100,
    HAS_INVALIDATIONS = 0x008,
    HAS_PREPARED_XID = 0x010,
    HAS_GID = 0x080,
    HAS_ORIGIN = 0x020,
    UNKNOWN_PARTS = 0x1FFFFE00,
};

enum { TIME_BYTES = 8, FILE_BYTES = 12, INVALIDATION_BYTES = 16, ORIGIN_BYTES = 16 };
enum { INVALIDATES_RELATION = 0xFE };

/* Reads a count and as many items, if the record has this part. */
static struct reader read_list(struct reader *r, bool present, size_t item_bytes)
{
    const uint32_t n = present ? read_le32(r) : 0;
    if (n > reader_left(r) / item_bytes)
        r->bad = true;
    const uint8_t *items = read_bytes(r, n * item_bytes);
    return items ? reader_of(items, n * item_bytes) : (struct reader){.bad = true};
}

bool wal_outcome_decode(struct wal_outcome *o, const struct wal_record *record)
{
    BUG_ON(record->rmgr != WAL_RMGR_TRANSACTION);
    const int operation = record->info & ~WAL_INFO_FLAG;
    const bool prepared =
        operation == WAL_TRANSACTION_COMMIT_PREPARED || operation == WAL_TRANSACTION_ABORT_PREPARED;
    struct reader r = record->data;
    read_bytes(&r, TIME_BYTES);
    const uint32_t parts = record->info & WAL_INFO_FLAG ? read_le32(&r) : 0;
    if (r.bad || (parts & UNKNOWN_PARTS) || !(parts & HAS_PREPARED_XID) != !prepared)
        return false;

    *o = (struct wal_outcome){.invalidates = parts & HAS_INVALIDATIONS};
    if (parts & HAS_DATABASE) {
        o->database = read_le32(&r);
        read_le32(&r); /* its tablespace */
    }
    o->subtransactions = read_list(&r, parts & HAS_SUBTRANSACTIONS, sizeof o->xid);
    read_list(&r, parts & HAS_DROPPED_FILES, FILE_BYTES);
    read_list(&r, parts & HAS_DROPPED_STATISTICS, record->version < 18 ? 12 : 16);
    o->invalidations = read_list(&r, parts & HAS_INVALIDATIONS, INVALIDATION_BYTES);
    o->xid = prepared ? read_le32(&r) : record->xid;
    if (parts & HAS_GID)
        read_cstr(&r);
    if (parts & HAS_ORIGIN)
        read_bytes(&r, ORIGIN_BYTES);
    return record->data_cut ? r.bad : reader_done(&r);
}

bool wal_outcome_next_invalidation(struct wal_outcome *o, struct wal_change *change)
{
    for (const uint8_t *m; (m = read_bytes(&o->invalidations, INVALIDATION_BYTES));) {
        if (m[0] != INVALIDATES_RELATION)
            continue;
        *change = (struct wal_change){
            .kind = WAL_CHANGE_INVALIDATION, .database = le32(m + 4), .number = le32(m + 8)};
        return true;
    }
    return false;
}
