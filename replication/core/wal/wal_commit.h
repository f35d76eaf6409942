/* What the WAL says about one committed transaction and its committed subtransactions. Pure data.
 *
 * Changes that alter no row of a table are left out: row locks, pruning, freezing, hint bits, index entries, sequences, and the
 * in-place updates by which VACUUM and ANALYZE keep their figures in the catalogs. */
#ifndef TANIST_WAL_COMMIT_H
#define TANIST_WAL_COMMIT_H

#include "replication/core/topology.h"

#include <stddef.h>
#include <stdint.h>

enum { WAL_CHANGES_MAX = 512 };

enum wal_change_kind {
    /* Rows of a file were inserted, updated or deleted. It belongs to a table, a catalog or a TOAST table. */
    WAL_CHANGE_ROWS = 0,
    /* Whole pages of a file were written. Indexes do that too, so a file that is not known means nothing. */
    WAL_CHANGE_PAGES,
    /* A file was created, for a relation that is not temporary. This is a hint: PostgreSQL may log it before the transaction has
     * an id, and it can then be missing. */
    WAL_CHANGE_NEW_FILE,
    /* A relation was locked in ACCESS EXCLUSIVE mode. It may be temporary. VACUUM takes this lock to shorten a file. */
    WAL_CHANGE_LOCK,
    /* The cached definition of a relation was invalidated, or with number 0 that of all. VACUUM and ANALYZE do that too. */
    WAL_CHANGE_INVALIDATION,
    /* Catalogs whose files pg_class does not name, such as pg_class itself, have moved to other files. The number is 0. */
    WAL_CHANGE_RELMAP,
    /* Rows were inserted into a file of the shared catalogs. WAL_CHANGE_ROWS does not list these inserts. */
    WAL_CHANGE_SHARED_INSERT,
    /* CREATE DATABASE has copied a template through the WAL. This stands for all files of the new database. The number is 0. */
    WAL_CHANGE_NEW_DATABASE,
    WAL_CHANGE_NR
};

struct wal_change {
    enum wal_change_kind kind;
    uint32_t tablespace; /* of a file; 0 for a relation */
    uint32_t database;   /* 0 for shared catalogs */
    uint32_t number;     /* the filenode of a file, the OID of a relation */
};

/* The reason why a commit may have changed more than it lists: any table of any database. */
enum wal_gap {
    WAL_GAP_NONE = 0,
    WAL_GAP_OLDER,     /* it began before the stream, or before the tracker was last full */
    WAL_GAP_OVERFLOW,  /* it has too many changes, or its commit record is too long */
    WAL_GAP_EXTENSION, /* it wrote a record of an extension's resource manager */
    WAL_GAP_NR
};

struct wal_commit {
    /* A replica shows the commit once it has replayed this position. */
    lsn_t end;
    /* The id of the top transaction, also for COMMIT PREPARED. It is 0 for a change outside of any transaction, and for the record
     * within which the stream began, which may have been a commit. */
    uint32_t xid;
    enum wal_gap gap;
    /* The commit has invalidation messages, as all DDL does. This holds in spite of a gap. */
    bool invalidates;
    /* The database of the transaction, or 0 if the record does not name it. A record with invalidation messages does. */
    uint32_t database;
    /* The changes are distinct and in no order. */
    size_t n_changes;
    const struct wal_change *changes;
};

/* A receiver of commits. The commit is lent until it returns. */
typedef void (*wal_commit_cb)(const struct wal_commit *commit, void *arg);

#endif
