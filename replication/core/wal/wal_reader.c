#include "wal_reader.h"

#include "crc32c.h"
#include "replication/base/bug.h"

/* A version belongs here once tests/t/345_wal_parser.t passes on it. */
static const struct {
    uint16_t magic;
    int version;
} versions[] = {{0xD106, 13}, {0xD10D, 14}, {0xD110, 15}, {0xD113, 16},
                {0xD116, 17}, {0xD118, 18}, {0xD122, 19}};

bool wal_reader_supports(int64_t version_num)
{
    const int64_t major = version_num / 10000;
    return major >= versions[0].version && major <= versions[ARRAY_LEN(versions) - 1].version;
}

static int version_of_magic(uint16_t magic)
{
    for (size_t i = 0; i < ARRAY_LEN(versions); i++)
        if (versions[i].magic == magic)
            return versions[i].version;
    return 0;
}

static bool is_power_of_two(uint32_t n, int exponent_min, int exponent_max)
{
    return n >= 1U << exponent_min && n <= 1U << exponent_max && !(n & (n - 1));
}

static uint32_t offset_in(lsn_t lsn, uint32_t unit)
{
    return (uint32_t)lsn & (unit - 1);
}

static lsn_t round_up(lsn_t lsn, uint32_t unit)
{
    return lsn + offset_in(-lsn, unit);
}

static uint32_t at_most(uint64_t n, uint32_t limit)
{
    return n < limit ? (uint32_t)n : limit;
}

int wal_reader_init(struct wal_reader *r, lsn_t lsn, uint32_t page_bytes, uint32_t segment_bytes,
                    struct err *e)
{
    if (!is_power_of_two(page_bytes, 10, 16) || !is_power_of_two(segment_bytes, 20, 30))
        return err_set(e, ERR_INVALID,
                       "WAL with pages of %u bytes and segments of %u bytes cannot be read",
                       page_bytes, segment_bytes);
    memset(r, 0, offsetof(struct wal_reader, kept));
    r->position = lsn - offset_in(lsn, page_bytes);
    r->page_bytes = page_bytes;
    r->segment_bytes = segment_bytes;
    return 0;
}

static unsigned overwrite_flag(const struct wal_reader *r)
{
    return r->version < 19 ? WAL_PAGE_OVERWRITES_BEFORE_19 : WAL_PAGE_OVERWRITES;
}

/* Checks that the page goes on with just what the partial record lacks. */
static int continue_on_page(struct wal_reader *r, bool first_page, struct err *e)
{
    const uint16_t flags = le16(r->page_header + WAL_PAGE_AT_FLAGS);
    const uint32_t remaining = le32(r->page_header + WAL_PAGE_AT_REMAINING);
    if (flags & overwrite_flag(r))
        r->partial = (struct wal_partial){0};
    else if (first_page)
        r->partial.length = remaining;
    if (!(flags & WAL_PAGE_CONTINUES) != !remaining ||
        remaining != r->partial.length - r->partial.received)
        return err_set(e, ERR_PROTO, "a page does not continue the page before it");
    return 0;
}

static int check_page_header(struct wal_reader *r, lsn_t page, struct err *e)
{
    const uint8_t *h = r->page_header;
    const uint16_t magic = le16(h + WAL_PAGE_AT_MAGIC), flags = le16(h + WAL_PAGE_AT_FLAGS);
    const bool first_page = !r->version, begins_segment = !offset_in(page, r->segment_bytes);
    if (first_page)
        r->version = version_of_magic(magic);
    if (!r->version)
        return err_set(
            e, ERR_PROTO,
            "the page magic %04X is not that of PostgreSQL %d to %d on a little-endian machine",
            magic, versions[0].version, versions[ARRAY_LEN(versions) - 1].version);
    if (version_of_magic(magic) != r->version || le64(h + WAL_PAGE_AT_LSN) != page ||
        flags >= 2 * overwrite_flag(r) || !(flags & WAL_PAGE_BEGINS_SEGMENT) != !begins_segment)
        return err_set(e, ERR_PROTO, "a page header is malformed");
    if (begins_segment && (le32(h + WAL_PAGE_AT_SEGMENT_BYTES) != r->segment_bytes ||
                           le32(h + WAL_PAGE_AT_PAGE_BYTES) != r->page_bytes))
        return err_set(e, ERR_PROTO, "a segment has other sizes than the server's settings");
    return continue_on_page(r, first_page, e);
}

/* Consumes up to `limit` bytes, and returns their number. */
static uint32_t consume(struct wal_reader *r, struct reader *in, uint32_t limit)
{
    const uint32_t n = at_most(reader_left(in), limit);
    in->p += n;
    r->position += n;
    return n;
}

static int read_page_header(struct wal_reader *r, struct reader *in, uint32_t header_bytes,
                            struct err *e)
{
    const uint8_t *from = in->p;
    const uint32_t at = offset_in(r->position, r->page_bytes);
    const uint32_t n = consume(r, in, header_bytes - at);
    memcpy(r->page_header + at, from, n);
    return at + n < header_bytes ? 0 : check_page_header(r, r->position - header_bytes, e);
}

static int read_record_header(struct wal_reader *r, struct reader *in, uint32_t page_left,
                              struct err *e)
{
    struct wal_partial *p = &r->partial;
    if (!p->received)
        p->lsn = r->position;
    const uint8_t *from = in->p;
    const uint32_t n = consume(r, in, at_most(WAL_RECORD_HEADER_BYTES - p->received, page_left));
    memcpy(r->kept + p->received, from, n);
    p->received += n;
    /* Records are aligned, so the length is known before the next page header is checked. */
    if (p->received < sizeof p->length)
        return 0;
    p->length = le32(r->kept + WAL_RECORD_AT_LENGTH);
    if (p->length < WAL_RECORD_HEADER_BYTES)
        return err_set(e, ERR_PROTO, "a record is shorter than its header");
    if (p->received < WAL_RECORD_HEADER_BYTES)
        return 0;
    const lsn_t previous = le64(r->kept + WAL_RECORD_AT_PREVIOUS);
    if (r->previous ? previous != r->previous : previous >= p->lsn)
        return err_set(e, ERR_PROTO, "a record does not point to the record before it");
    return 0;
}

static uint32_t bytes_to_keep(const struct wal_reader *r)
{
    const bool has_lists = r->kept[WAL_RECORD_AT_RMGR] == WAL_RMGR_TRANSACTION;
    return at_most(r->partial.length, has_lists ? WAL_KEPT_BYTES_MAX : WAL_HEADERS_BYTES_MAX);
}

static void read_record_body(struct wal_reader *r, struct reader *in, uint32_t page_left)
{
    struct wal_partial *p = &r->partial;
    const uint8_t *from = in->p;
    const uint32_t n = consume(r, in, at_most(p->length - p->received, page_left));
    const uint32_t keep = bytes_to_keep(r);
    if (p->received < keep)
        memcpy(r->kept + p->received, from, at_most(n, keep - p->received));
    p->crc = crc32c_add(p->crc, from, n);
    p->received += n;
}

static int check_record(struct wal_reader *r, struct wal_record *record, struct err *e)
{
    if (crc32c_add(r->partial.crc, r->kept, WAL_RECORD_AT_CRC) != le32(r->kept + WAL_RECORD_AT_CRC))
        return err_set(e, ERR_PROTO, "a record has a wrong checksum");
    if (!wal_record_decode(record, r->version, r->kept, bytes_to_keep(r)))
        return err_set(e, ERR_PROTO, "the headers of a record are malformed");
    record->lsn = r->previous = r->partial.lsn;
    return WAL_READ_RECORD;
}

static int finish_record(struct wal_reader *r, struct wal_record *record, struct err *e)
{
    const int rc = r->partial.lsn ? check_record(r, record, e) : WAL_READ_TAIL;
    /* The rest of a segment after a switch has not even page headers. */
    const bool switches =
        rc == WAL_READ_RECORD && record->rmgr == WAL_RMGR_XLOG && record->info == WAL_XLOG_SWITCH;
    record->end = r->padding_end =
        round_up(r->position, switches ? r->segment_bytes : WAL_ALIGNMENT);
    r->partial = (struct wal_partial){0};
    return rc;
}

int wal_reader_next(struct wal_reader *r, struct reader *in, struct wal_record *record,
                    struct err *e)
{
    BUG_ON(!r->page_bytes);
    struct wal_partial *p = &r->partial;
    int rc = WAL_READ_MORE;
    while (rc == WAL_READ_MORE && reader_left(in)) {
        const uint32_t at = offset_in(r->position, r->page_bytes), page_left = r->page_bytes - at;
        const bool begins_segment = offset_in(r->position, r->segment_bytes) == at;
        const uint32_t header_bytes =
            begins_segment ? WAL_SEGMENT_HEADER_BYTES : WAL_PAGE_HEADER_BYTES;
        if (r->position < r->padding_end)
            consume(r, in, at_most(r->padding_end - r->position, r->segment_bytes));
        else if (at < header_bytes)
            rc = read_page_header(r, in, header_bytes, e);
        else if (p->length && !p->lsn)
            p->received += consume(r, in, at_most(p->length - p->received, page_left));
        else if (p->received < WAL_RECORD_HEADER_BYTES)
            rc = read_record_header(r, in, page_left, e);
        else
            read_record_body(r, in, page_left);
        if (rc == WAL_READ_MORE && p->length && p->received == p->length)
            rc = finish_record(r, record, e);
    }
    return rc;
}
