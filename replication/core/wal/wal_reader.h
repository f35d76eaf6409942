/* The reader that turns WAL, cut at any byte, into records. Pure.
 *
 * It checks the header of every page, the checksum of every record, and that each record points to the one before. Only the first
 * bytes of a record are kept, so its length does not matter. */
#ifndef TANIST_WAL_READER_H
#define TANIST_WAL_READER_H

#include "wal_record.h"
#include "replication/base/err.h"

/* So much is kept of a commit or abort: about 32,000 subtransactions, or 8,000 invalidation messages. */
enum { WAL_KEPT_BYTES_MAX = 128 * 1024 };

enum wal_read {
    WAL_READ_MORE = 0, /* the input is used up */
    WAL_READ_RECORD,
    WAL_READ_TAIL, /* a record that began before the first page has ended; only its `end` is set */
};

struct wal_reader {
    lsn_t position; /* of the next byte; callers may read this field */
    uint32_t page_bytes, segment_bytes;
    int version;       /* 0 before the first page header */
    lsn_t padding_end; /* bytes below it mean nothing */
    lsn_t previous;    /* the last whole record, or 0 */
    struct wal_partial {
        lsn_t lsn;       /* 0 between records, and if it began before the first page */
        uint32_t length; /* 0 until it is known */
        uint32_t received;
        uint32_t crc; /* of the bytes after the header */
    } partial;
    uint8_t page_header[WAL_SEGMENT_HEADER_BYTES];
    uint8_t kept[WAL_KEPT_BYTES_MAX];
};

/* Returns true if the WAL of a server with this server_version_num can be read. */
bool wal_reader_supports(int64_t version_num);

/* Prepares to read from the beginning of the page that holds `lsn`. Returns ERR_INVALID for sizes that PostgreSQL does not allow. */
int wal_reader_init(struct wal_reader *r, lsn_t lsn, uint32_t page_bytes, uint32_t segment_bytes,
                    struct err *e) MUST_CHECK;

/* Consumes input up to the end of the next record, whose data is lent until the next call. Returns an enum wal_read, or ERR_PROTO,
 * after which only wal_reader_init() may follow. */
int wal_reader_next(struct wal_reader *r, struct reader *in, struct wal_record *record,
                    struct err *e) MUST_CHECK;

#endif
