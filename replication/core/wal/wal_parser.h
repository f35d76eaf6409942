/* The parser of a physical replication stream of PostgreSQL 13 to 19: bytes go in, and commits come out. Pure.
 *
 * The caller owns the parser and uses it from one thread. It has a fixed size of about half a megabyte and needs no cleanup.
 *
 * Its parts are these:
 *
 * - wal_reader.h joins records across pages, and checks page headers, checksums and the link to
 *   the previous record.
 * - wal_record.h, wal_outcome.h decode the headers of any record, and the data of a commit or
 *   abort.
 * - wal_tracker.h decides what a record changes.
 * - wal_pending.h keeps up to 16,384 changes of running transactions.
 *
 * A commit whose changes cannot all be listed has a gap, and counts for every table. That
 * happens if its transaction began before the stream, has more than 512 distinct changes, was
 * running when the pending changes overflowed, or used an extension's resource manager. WAL that
 * is not understood ends the stream. */
#ifndef TANIST_WAL_PARSER_H
#define TANIST_WAL_PARSER_H

#include "wal_reader.h"
#include "wal_tracker.h"

struct wal_start {
    /* Commits that end after this position are delivered. It need not be the boundary of a page or record. */
    lsn_t lsn;
    uint32_t page_bytes;    /* wal_block_size */
    uint32_t segment_bytes; /* wal_segment_size */
    /* A transaction id that was still unassigned when the WAL had reached `lsn`. A snapshot's xmax is not one, since running
     * transactions can lie above it. With 0, every commit has a gap until the primary next logs its running transactions, which
     * it does every 15 s. */
    uint32_t next_xid;
};

struct wal_parser {
    lsn_t start;
    bool usable; /* false after an error */
    struct wal_reader reader;
    struct wal_tracker tracker;
};

/* Prepares the parser for a new stream, which must begin at wal_parser_position(). Returns ERR_INVALID for sizes that PostgreSQL
 * does not allow. */
int wal_parser_init(struct wal_parser *p, const struct wal_start *start, struct err *e) MUST_CHECK;

/* Consumes the next bytes of the stream, which may be cut anywhere, and delivers their commits in order. Returns ERR_PROTO for WAL
 * that is not understood. The stream must then end, and no more bytes may follow. */
int wal_parser_feed(struct wal_parser *p, struct reader bytes, struct err *e, wal_commit_cb cb,
                    void *arg) MUST_CHECK;

/* Returns the position of the next byte. All commits that end at or before it have been delivered. At first it is the beginning
 * of the page that holds the start position. After an error it is 0. */
lsn_t wal_parser_position(const struct wal_parser *p);

#endif
