#include "wal_tracker.h"

#include "wal_outcome.h"

/* Each track_ function returns whether it has understood the record. */

void wal_tracker_init(struct wal_tracker *t, uint32_t next_xid)
{
    memset(t, 0, offsetof(struct wal_tracker, pending));
    wal_pending_init(&t->pending, next_xid);
}

/* A change outside of any transaction is visible as soon as it is replayed. */
static void add_change(struct wal_tracker *t, uint32_t xid, struct wal_change change)
{
    if (xid)
        wal_pending_add(&t->pending, xid, &change);
    else
        wal_changes_add(&t->visible, &change);
}

static struct wal_change change_of_file(enum wal_change_kind kind, struct wal_file file)
{
    return (struct wal_change){kind, file.tablespace, file.database, file.filenode};
}

static bool track_blocks(struct wal_tracker *t, const struct wal_record *record,
                         enum wal_change_kind kind)
{
    size_t n = 0;
    for (size_t i = 0; i < record->n_blocks; i++) {
        if (record->blocks[i].fork != WAL_FORK_MAIN)
            continue;
        add_change(t, record->xid, change_of_file(kind, record->blocks[i].file));
        n++;
    }
    return n || kind == WAL_CHANGE_PAGES;
}

static bool track_new_file(struct wal_tracker *t, const struct wal_record *record)
{
    struct reader data = record->data;
    const struct wal_file file = wal_record_read_file(&data);
    if (record->xid)
        add_change(t, record->xid, change_of_file(WAL_CHANGE_NEW_FILE, file));
    else
        t->unowned[t->unowned_next++ % WAL_UNOWNED_FILES_MAX] = file;
    return !data.bad;
}

/* The first filenode of a relation is its OID, and its creator is the first to lock it. */
static void adopt_file(struct wal_tracker *t, uint32_t xid, const struct wal_change *lock)
{
    for (size_t i = 0; i < WAL_UNOWNED_FILES_MAX; i++) {
        struct wal_file *file = &t->unowned[i];
        if (file->filenode == lock->number && file->database == lock->database) {
            add_change(t, xid, change_of_file(WAL_CHANGE_NEW_FILE, *file));
            *file = (struct wal_file){0};
        }
    }
}

/* A new lock has a record to itself, which its holder writes. Other records repeat the locks that are held. */
static bool track_lock(struct wal_tracker *t, const struct wal_record *record)
{
    struct reader data = record->data;
    const uint32_t n_locks = read_le32(&data);
    const uint32_t holder = read_le32(&data);
    struct wal_change lock = {.kind = WAL_CHANGE_LOCK};
    lock.database = read_le32(&data);
    lock.number = read_le32(&data);
    if (n_locks == 1 && holder && holder == record->xid) {
        add_change(t, holder, lock);
        adopt_file(t, holder, &lock);
    }
    return !data.bad;
}

static bool track_running(struct wal_tracker *t, const struct wal_record *record)
{
    struct reader data = record->data;
    read_bytes(&data, 12); /* two counts and a flag */
    const uint32_t next = read_le32(&data);
    const uint32_t oldest = read_le32(&data);
    if (!next || !oldest)
        return false;
    wal_pending_set_running(&t->pending, oldest, next);
    return true;
}

static bool track_relmap(struct wal_tracker *t, const struct wal_record *record)
{
    struct reader data = record->data;
    add_change(t, record->xid,
               (struct wal_change){.kind = WAL_CHANGE_RELMAP, .database = read_le32(&data)});
    return !data.bad;
}

/* The files of the copy would overflow the list of changes, and a gap concerns every database. */
static bool track_new_database(struct wal_tracker *t, const struct wal_record *record)
{
    struct reader data = record->data;
    const uint32_t database = read_le32(&data);
    add_change(t, record->xid,
               (struct wal_change){.kind = WAL_CHANGE_NEW_DATABASE, .database = database});
    return database != 0;
}

/* Subtransactions whose ids were not kept stay in the table until its horizon passes them. */
static void take_transaction(struct wal_tracker *t, struct wal_outcome *outcome,
                             struct wal_changes *into)
{
    wal_pending_take(&t->pending, outcome->xid, into);
    while (reader_left(&outcome->subtransactions))
        wal_pending_take(&t->pending, read_le32(&outcome->subtransactions), into);
}

static bool track_abort(struct wal_tracker *t, const struct wal_record *record)
{
    struct wal_outcome outcome;
    if (!wal_outcome_decode(&outcome, record))
        return false;
    take_transaction(t, &outcome, NULL);
    return true;
}

static bool track_commit(struct wal_tracker *t, const struct wal_record *record,
                         struct wal_commit *commit)
{
    struct wal_outcome outcome;
    /* Without the id, nobody could tell from when on the catalogs show this commit. */
    if (!wal_outcome_decode(&outcome, record) || !outcome.xid)
        return false;
    take_transaction(t, &outcome, &t->visible);
    for (struct wal_change change; wal_outcome_next_invalidation(&outcome, &change);)
        wal_changes_add(&t->visible, &change);
    if (record->data_cut)
        t->visible.gap = WAL_GAP_OVERFLOW;
    commit->xid = outcome.xid;
    commit->database = outcome.database;
    commit->invalidates = outcome.invalidates;
    return true;
}

static bool track_transaction(struct wal_tracker *t, const struct wal_record *record,
                              struct wal_commit *commit)
{
    switch (record->info & ~WAL_INFO_FLAG) {
    case WAL_TRANSACTION_COMMIT:
    case WAL_TRANSACTION_COMMIT_PREPARED:
        return track_commit(t, record, commit);
    case WAL_TRANSACTION_ABORT:
    case WAL_TRANSACTION_ABORT_PREPARED:
        return track_abort(t, record);
    /* The commit repeats what these say, and a prepared transaction counts as running until then. */
    case WAL_TRANSACTION_PREPARE:
    case WAL_TRANSACTION_ASSIGNMENT:
    case WAL_TRANSACTION_INVALIDATIONS:
        return true;
    default:
        return false;
    }
}

static bool changes_rows(const struct wal_record *record)
{
    const int operation = record->info & ~WAL_INFO_FLAG;
    if (record->rmgr == WAL_RMGR_HEAP2)
        return operation == WAL_HEAP2_MULTI_INSERT;
    return operation == WAL_HEAP_INSERT || operation == WAL_HEAP_DELETE ||
           operation == WAL_HEAP_UPDATE || operation == WAL_HEAP_HOT_UPDATE;
}

static bool track_rows(struct wal_tracker *t, const struct wal_record *record)
{
    const bool inserts =
        record->rmgr == WAL_RMGR_HEAP2 || (record->info & ~WAL_INFO_FLAG) == WAL_HEAP_INSERT;
    const bool is_shared = record->n_blocks > 0 && record->blocks[0].file.database == 0;
    return track_blocks(t, record,
                        inserts && is_shared ? WAL_CHANGE_SHARED_INSERT : WAL_CHANGE_ROWS);
}

/* Such a record can mean anything: Neon, for one, logs the rows of ordinary tables in this way. */
static bool track_extension(struct wal_tracker *t, const struct wal_record *record)
{
    if (record->xid)
        wal_pending_add_gap(&t->pending, record->xid, WAL_GAP_EXTENSION);
    return track_blocks(t, record, WAL_CHANGE_PAGES);
}

static bool track_record(struct wal_tracker *t, const struct wal_record *record,
                         struct wal_commit *commit)
{
    switch (record->rmgr) {
    case WAL_RMGR_HEAP:
    case WAL_RMGR_HEAP2:
        return !changes_rows(record) || track_rows(t, record);
    case WAL_RMGR_TRANSACTION:
        return track_transaction(t, record, commit);
    case WAL_RMGR_XLOG:
        return record->info != WAL_XLOG_PAGE_IMAGES || track_blocks(t, record, WAL_CHANGE_PAGES);
    case WAL_RMGR_GENERIC:
        return track_blocks(t, record, WAL_CHANGE_PAGES);
    case WAL_RMGR_STORAGE:
        return record->info != WAL_STORAGE_CREATE || track_new_file(t, record);
    case WAL_RMGR_DATABASE:
        return record->version < 15 || record->info != WAL_DATABASE_CREATE_BY_WAL ||
               track_new_database(t, record);
    case WAL_RMGR_RELMAP:
        return track_relmap(t, record);
    case WAL_RMGR_STANDBY:
        if (record->info == WAL_STANDBY_LOCK)
            return track_lock(t, record);
        return record->info != WAL_STANDBY_RUNNING || track_running(t, record);
    default:
        if (record->rmgr >= WAL_RMGR_EXTENSION_FIRST)
            return track_extension(t, record);
        return record->rmgr <= WAL_RMGR_BUILTIN_LAST;
    }
}

int wal_tracker_apply(struct wal_tracker *t, const struct wal_record *record,
                      struct wal_commit *commit, struct err *e)
{
    t->visible.n = 0;
    t->visible.gap = WAL_GAP_NONE;
    *commit = (struct wal_commit){.end = record->end, .changes = t->visible.items};
    if (!track_record(t, record, commit))
        return err_set(
            e, ERR_PROTO,
            "a record of resource manager %u, with operation %02X and %u bytes, is not understood",
            record->rmgr, record->info, record->length);
    commit->gap = t->visible.gap;
    commit->n_changes = t->visible.n;
    return commit->xid || commit->n_changes;
}
