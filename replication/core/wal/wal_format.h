/* The numbers of PostgreSQL's WAL format, from its headers xlog_internal.h, xlogrecord.h and rmgrlist.h.
 *
 * WAL has the byte order and alignment of the server. Only little-endian WAL with an alignment of eight bytes is read; any other
 * fails the checks of its first page or record. */
#ifndef TANIST_WAL_FORMAT_H
#define TANIST_WAL_FORMAT_H

#include "replication/base/bytes.h"

enum {
    WAL_ALIGNMENT = 8,
    WAL_PAGE_HEADER_BYTES = 24,
    WAL_SEGMENT_HEADER_BYTES = 40,
    WAL_RECORD_HEADER_BYTES = 24,
};

/* The offsets in a page header. Only the first page of a segment has the last two. */
enum {
    WAL_PAGE_AT_MAGIC = 0,
    WAL_PAGE_AT_FLAGS = 2,
    WAL_PAGE_AT_LSN = 8,
    WAL_PAGE_AT_REMAINING = 16,
    WAL_PAGE_AT_SEGMENT_BYTES = 32,
    WAL_PAGE_AT_PAGE_BYTES = 36,
};

enum {
    WAL_PAGE_CONTINUES = 0x1,
    WAL_PAGE_BEGINS_SEGMENT = 0x2,
    /* A crash lost the rest of the record that began on an earlier page. This is the highest flag. */
    WAL_PAGE_OVERWRITES = 0x4,
    WAL_PAGE_OVERWRITES_BEFORE_19 = 0x8,
};

/* The offsets in a record header. */
enum {
    WAL_RECORD_AT_LENGTH = 0,
    WAL_RECORD_AT_XID = 4,
    WAL_RECORD_AT_PREVIOUS = 8,
    WAL_RECORD_AT_INFO = 16,
    WAL_RECORD_AT_RMGR = 17,
    WAL_RECORD_AT_CRC = 20,
};

/* The resource managers. */
enum {
    WAL_RMGR_XLOG = 0,
    WAL_RMGR_TRANSACTION = 1,
    WAL_RMGR_STORAGE = 2,
    WAL_RMGR_DATABASE = 4,
    WAL_RMGR_RELMAP = 7,
    WAL_RMGR_STANDBY = 8,
    WAL_RMGR_HEAP2 = 9,
    WAL_RMGR_HEAP = 10,
    WAL_RMGR_GENERIC = 20,
    WAL_RMGR_BUILTIN_LAST = 21,
    WAL_RMGR_EXTENSION_FIRST = 128,
};

/* The operations of each resource manager. Those of transactions and heaps use the highest bit as a flag. */
enum {
    WAL_INFO_FLAG = 0x80,
    WAL_XLOG_SWITCH = 0x40,
    WAL_XLOG_PAGE_IMAGES = 0xB0,
    WAL_TRANSACTION_COMMIT = 0x00,
    WAL_TRANSACTION_PREPARE = 0x10,
    WAL_TRANSACTION_ABORT = 0x20,
    WAL_TRANSACTION_COMMIT_PREPARED = 0x30,
    WAL_TRANSACTION_ABORT_PREPARED = 0x40,
    WAL_TRANSACTION_ASSIGNMENT = 0x50,
    WAL_TRANSACTION_INVALIDATIONS = 0x60,
    WAL_STORAGE_CREATE = 0x10,
    /* Before version 15, this number belongs to DROP DATABASE. */
    WAL_DATABASE_CREATE_BY_WAL = 0x10,
    WAL_STANDBY_LOCK = 0x00,
    WAL_STANDBY_RUNNING = 0x10,
    WAL_HEAP2_MULTI_INSERT = 0x50,
    WAL_HEAP_INSERT = 0x00,
    WAL_HEAP_DELETE = 0x10,
    WAL_HEAP_UPDATE = 0x20,
    WAL_HEAP_HOT_UPDATE = 0x40,
};

static inline uint16_t le16(const uint8_t *p)
{
    return (uint16_t)(p[0] | (p[1] << 8));
}

static inline uint32_t le32(const uint8_t *p)
{
    return le16(p) | ((uint32_t)le16(p + 2) << 16);
}

static inline uint64_t le64(const uint8_t *p)
{
    return le32(p) | ((uint64_t)le32(p + 4) << 32);
}

static inline uint16_t read_le16(struct reader *r)
{
    const uint8_t *p = read_bytes(r, 2);
    return p ? le16(p) : 0;
}

static inline uint32_t read_le32(struct reader *r)
{
    const uint8_t *p = read_bytes(r, 4);
    return p ? le32(p) : 0;
}

#endif
