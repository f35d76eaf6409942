/* One WAL record, decoded from its first bytes. Pure. */
#ifndef TANIST_WAL_RECORD_H
#define TANIST_WAL_RECORD_H

#include "wal_format.h"
#include "replication/base/attrs.h"
#include "replication/core/topology.h"

enum {
    WAL_BLOCKS_MAX = 33,
    WAL_HEADERS_BYTES_MAX = 1024, /* the limit for all headers of one record */
    WAL_FORK_MAIN = 0,
};

struct wal_file {
    uint32_t tablespace, database, filenode;
};

struct wal_block {
    struct wal_file file;
    uint32_t number;
    uint8_t fork;
};

struct wal_record {
    lsn_t lsn, end;
    int version; /* the major version of the server */
    uint32_t length;
    uint32_t xid; /* of a transaction or subtransaction, or 0 */
    uint8_t rmgr;
    uint8_t info;       /* the four bits that belong to the resource manager */
    struct reader data; /* the main data, as far as it was kept */
    bool data_cut;
    size_t n_blocks;
    struct wal_block blocks[WAL_BLOCKS_MAX];
};

/* Fills in all but the positions of a record, which then borrows `kept`. These are all its bytes, or the first
 * WAL_HEADERS_BYTES_MAX or more. Returns false if the headers are malformed. */
bool wal_record_decode(struct wal_record *record, int version, const uint8_t *kept, size_t n)
    MUST_CHECK;

/* Reads the name of a file. */
struct wal_file wal_record_read_file(struct reader *r);

#endif
