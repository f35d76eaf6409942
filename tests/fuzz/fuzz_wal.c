/* The WAL parser on any records. They get right checksums, so that they reach the decoder and the tracker. One parser takes the
 * bytes as they are written and another in small pieces, and both must agree.
 *
 * The input is little-endian. It begins with a byte each for the version, the size of pieces and the pages to pass over, four for
 * the next transaction id, two for the offset of a byte to damage, and one for its bits to flip. Each record has a byte each for
 * the resource manager, the operation and a crash (if odd), and one for the kilobytes of zeros after its body; then four for the
 * transaction id, two for the length of the body, and the body. */
#include "replication/base/bug.h"
#include "replication/core/wal/wal_parser.h"
#include "tests/unit/wal_writer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PAGE = 1024, SEGMENT = 1 << 20, FIRST = 2 * SEGMENT - 4 * PAGE, BYTES_MAX = 256 * 1024 };

static struct wal_parser parsers[2];
static struct result {
    int rc;
    lsn_t end;
    uint32_t digest;
} results[2];
static struct wal_writer wal;
static uint32_t piece_bytes;
static lsn_t damaged;
static uint8_t flipped;

static void on_commit(const struct wal_commit *c, void *arg)
{
    struct result *r = arg;
    BUG_ON(c->end <= r->end);
    BUG_ON(c->end % WAL_ALIGNMENT);
    BUG_ON(c->gap >= WAL_GAP_NR);
    BUG_ON(c->n_changes > WAL_CHANGES_MAX);
    const uint64_t fields[] = {c->end, c->xid, c->gap, c->invalidates, c->database};
    r->end = c->end;
    r->digest = crc32c_add(r->digest, (const uint8_t *)fields, sizeof fields);
    r->digest =
        crc32c_add(r->digest, (const uint8_t *)c->changes, c->n_changes * sizeof *c->changes);
}

static void feed(size_t which, struct reader bytes, size_t piece)
{
    struct result *r = &results[which];
    struct err e;
    while (!r->rc && reader_left(&bytes)) {
        const size_t n = smaller(reader_left(&bytes), piece);
        r->rc =
            wal_parser_feed(&parsers[which], reader_of(read_bytes(&bytes, n), n), &e, on_commit, r);
    }
}

static void feed_both(const uint8_t *p, size_t n)
{
    if (results[0].rc || wal.position < wal_parser_position(&parsers[0]) ||
        wal.position > FIRST + BYTES_MAX)
        return;
    /* The bytes end with the buffer, so that the sanitizer sees a read beyond them. */
    uint8_t buffer[PAGE], *copy = memcpy(buffer + sizeof buffer - n, p, n);
    if (damaged - wal.position < n)
        copy[damaged - wal.position] ^= flipped;
    feed(0, reader_of(copy, n), n);
    feed(1, reader_of(copy, n), p == wal_zeros ? n : piece_bytes);
    BUG_ON(results[0].rc != results[1].rc);
    BUG_ON(results[0].digest != results[1].digest);
    BUG_ON(!results[1].rc && wal_parser_position(&parsers[1]) != wal.position + n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader in = reader_of(data, size);
    wal = (struct wal_writer){.position = FIRST,
                              .page_bytes = PAGE,
                              .segment_bytes = SEGMENT,
                              .version = 13 + read_u8(&in) % 7,
                              .send = feed_both};
    piece_bytes = 1U + read_u8(&in);
    struct wal_start start = {FIRST + read_u8(&in) % 8U * PAGE, PAGE, SEGMENT, 0};
    start.next_xid = read_le32(&in);
    damaged = (lsn_t)FIRST + read_le16(&in);
    flipped = read_u8(&in);
    for (size_t i = 0; i < ARRAY_LEN(parsers); i++)
        results[i] = (struct result){.rc = wal_parser_init(&parsers[i], &start, NULL)};

    for (const uint8_t *h;
         !results[0].rc && wal.position < FIRST + BYTES_MAX && (h = read_bytes(&in, 10));) {
        const size_t n = smaller(le16(h + 8), reader_left(&in));
        wal_writer_add(&wal, (struct wal_draft){.rmgr = h[0],
                                                .info = h[1],
                                                .crashes = h[2] % 2,
                                                .zeros = h[3] * 1024U,
                                                .xid = le32(h + 4),
                                                .body = reader_of(read_bytes(&in, n), n)});
    }
    return 0;
}
