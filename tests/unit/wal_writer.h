/* A writer of WAL for the unit test and the fuzz target of the parser. It adds page headers, padding, links and checksums to any
 * record, and passes the bytes on as they arise. */
#ifndef TANIST_TESTS_WAL_WRITER_H
#define TANIST_TESTS_WAL_WRITER_H

#include "replication/core/wal/crc32c.h"
#include "replication/core/wal/wal_record.h"

struct wal_writer {
    lsn_t position, previous;
    uint32_t page_bytes, segment_bytes;
    int version;
    uint32_t remaining; /* of the record that is being written */
    bool overwrites;    /* the next page follows a crash */
    void (*send)(const uint8_t *p, size_t n);
};

struct wal_draft {
    uint8_t rmgr, info;
    uint32_t xid;
    struct reader body;
    uint32_t zeros; /* so many follow the body */
    bool crashes;   /* what does not fit on its first page is lost */
};

static const uint8_t wal_zeros[1024];

static inline void write_le(struct writer *w, uint64_t value, int bytes)
{
    for (int i = 0; i < bytes; i++)
        write_u8(w, (uint8_t)(value >> (8 * i)));
}

static inline uint32_t smaller(uint64_t a, uint64_t b)
{
    return (uint32_t)(a < b ? a : b);
}

static inline void wal_writer_send(struct wal_writer *w, const uint8_t *p, size_t n)
{
    w->send(p, n);
    w->position += n;
}

/* Writes a page header if one is due. */
static inline void wal_writer_begin_page(struct wal_writer *w)
{
    static const uint16_t magics[] = {0xD106, 0xD10D, 0xD110, 0xD113, 0xD116, 0xD118, 0xD122};
    if (w->position % w->page_bytes)
        return;
    const bool first = w->position % w->segment_bytes == 0;
    const unsigned overwrites = w->version < 19 ? 8 : 4;
    uint8_t bytes[WAL_SEGMENT_HEADER_BYTES];
    struct writer h = writer_of(bytes, sizeof bytes);
    write_le(&h, magics[w->version - 13], 2);
    write_le(&h, (w->remaining ? 1U : 0) | (first ? 2U : 0) | (w->overwrites ? overwrites : 0), 2);
    write_le(&h, 1, 4); /* the timeline */
    write_le(&h, w->position, 8);
    write_le(&h, w->remaining, 8);
    write_le(&h, 1, 8); /* the system identifier */
    write_le(&h, w->segment_bytes, 4);
    write_le(&h, w->page_bytes, 4);
    w->overwrites = false;
    wal_writer_send(w, bytes, first ? WAL_SEGMENT_HEADER_BYTES : WAL_PAGE_HEADER_BYTES);
}

/* Writes a part of the present record, unless that is over. */
static inline void wal_writer_continue(struct wal_writer *w, struct reader part, bool crashes)
{
    while (reader_left(&part) && w->remaining) {
        wal_writer_begin_page(w);
        const uint32_t n = smaller(reader_left(&part), w->page_bytes - w->position % w->page_bytes);
        wal_writer_send(w, read_bytes(&part, n), n);
        w->remaining -= n;
        if (crashes && w->remaining && w->position % w->page_bytes == 0) {
            w->remaining = 0;
            w->overwrites = true;
        }
    }
}

/* Writes a record. The position is then its end. */
static inline void wal_writer_add(struct wal_writer *w, struct wal_draft d)
{
    wal_writer_begin_page(w);
    const lsn_t lsn = w->position;
    w->remaining = WAL_RECORD_HEADER_BYTES + (uint32_t)reader_left(&d.body) + d.zeros;
    uint8_t bytes[WAL_RECORD_HEADER_BYTES];
    struct writer h = writer_of(bytes, sizeof bytes);
    write_le(&h, w->remaining, 4);
    write_le(&h, d.xid, 4);
    write_le(&h, w->previous, 8);
    write_le(&h, d.info, 1);
    write_le(&h, d.rmgr, 3);
    uint32_t crc = crc32c_add(0, d.body.p, reader_left(&d.body));
    for (uint32_t left = d.zeros; left; left -= smaller(left, sizeof wal_zeros))
        crc = crc32c_add(crc, wal_zeros, smaller(left, sizeof wal_zeros));
    write_le(&h, crc32c_add(crc, bytes, h.n), 4);

    wal_writer_continue(w, reader_of(bytes, h.n), d.crashes);
    wal_writer_continue(w, d.body, d.crashes);
    while (w->remaining)
        wal_writer_continue(w, reader_of(wal_zeros, smaller(w->remaining, sizeof wal_zeros)),
                            d.crashes);
    if (w->overwrites)
        return;
    w->previous = lsn;
    const bool switches = d.rmgr == WAL_RMGR_XLOG && (d.info & 0xF0) == WAL_XLOG_SWITCH;
    const uint32_t unit = switches ? w->segment_bytes : WAL_ALIGNMENT;
    while (w->position % unit)
        wal_writer_send(w, wal_zeros, smaller(unit - w->position % unit, sizeof wal_zeros));
}

#endif
