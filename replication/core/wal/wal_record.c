#include "wal_record.h"

#include "replication/base/bug.h"

/* Each header after the first begins with the id of a block, or with one of these. */
enum { ID_TOP_XID = 252, ID_ORIGIN = 253, ID_LONG_DATA = 254, ID_SHORT_DATA = 255 };

enum { BLOCK_FORK = 0x0F, BLOCK_HAS_IMAGE = 0x10, BLOCK_HAS_DATA = 0x20, BLOCK_SAME_FILE = 0x80 };
enum { IMAGE_HAS_HOLE = 0x01, IMAGE_COMPRESSED_BEFORE_15 = 0x02, IMAGE_COMPRESSED = 0x1C };
enum { BLOCK_HEADER_BYTES_MAX = 27, OTHER_HEADERS_BYTES_MAX = 13 };

static_assert(WAL_RECORD_HEADER_BYTES + WAL_BLOCKS_MAX * BLOCK_HEADER_BYTES_MAX +
                      OTHER_HEADERS_BYTES_MAX <=
                  WAL_HEADERS_BYTES_MAX,
              "all headers are kept");

struct wal_file wal_record_read_file(struct reader *r)
{
    const uint8_t *p = read_bytes(r, 12);
    return p ? (struct wal_file){le32(p), le32(p + 4), le32(p + 8)} : (struct wal_file){0};
}

/* Returns the length of the image. */
static uint16_t read_image_header(struct reader *r, int version)
{
    const uint16_t length = read_le16(r);
    read_le16(r); /* the offset of the hole */
    const uint8_t flags = read_u8(r);
    const uint8_t compressed = version < 15 ? IMAGE_COMPRESSED_BEFORE_15 : IMAGE_COMPRESSED;
    if ((flags & IMAGE_HAS_HOLE) && (flags & compressed))
        read_le16(r); /* the length of the hole */
    return length;
}

/* Adds a block to the record, and returns the length of its data and image. */
static uint32_t read_block_header(struct reader *r, struct wal_record *record)
{
    const uint8_t flags = read_u8(r);
    uint32_t length = read_le16(r);
    if (!(flags & BLOCK_HAS_DATA) != !length)
        r->bad = true;
    if (flags & BLOCK_HAS_IMAGE)
        length += read_image_header(r, record->version);

    struct wal_block *block = &record->blocks[record->n_blocks];
    if (!(flags & BLOCK_SAME_FILE))
        block->file = wal_record_read_file(r);
    else if (record->n_blocks)
        block->file = record->blocks[record->n_blocks - 1].file;
    else
        r->bad = true;
    block->number = read_le32(r);
    block->fork = flags & BLOCK_FORK;
    record->n_blocks++;
    return length;
}

bool wal_record_decode(struct wal_record *record, int version, const uint8_t *kept, size_t n)
{
    BUG_ON(n < WAL_RECORD_HEADER_BYTES);
    record->version = version;
    record->length = le32(kept + WAL_RECORD_AT_LENGTH);
    record->xid = le32(kept + WAL_RECORD_AT_XID);
    record->rmgr = kept[WAL_RECORD_AT_RMGR];
    record->info = kept[WAL_RECORD_AT_INFO] & 0xF0;
    record->n_blocks = 0;
    BUG_ON(n > record->length);

    /* The headers end where the lengths that they announce fill the record. That of the main data is the last. */
    struct reader r = reader_of(kept + WAL_RECORD_HEADER_BYTES, n - WAL_RECORD_HEADER_BYTES);
    uint64_t blocks_bytes = 0, data_bytes = 0, data_at = WAL_RECORD_HEADER_BYTES;
    int last_block = -1;
    while (!r.bad && !data_bytes && data_at < record->length) {
        const uint8_t id = read_u8(&r);
        if (id == ID_SHORT_DATA || id == ID_LONG_DATA) {
            data_bytes = id == ID_SHORT_DATA ? read_u8(&r) : read_le32(&r);
        } else if (id == ID_ORIGIN || id == ID_TOP_XID) {
            read_bytes(&r, id == ID_ORIGIN ? 2 : 4);
        } else if (id > last_block && id < WAL_BLOCKS_MAX) {
            last_block = id;
            blocks_bytes += read_block_header(&r, record);
        } else {
            return false;
        }
        data_at = (uint64_t)(r.p - kept) + blocks_bytes;
    }
    record->data =
        data_at < n ? reader_of(kept + data_at, n - (size_t)data_at) : reader_of(kept, 0);
    record->data_cut = reader_left(&record->data) < data_bytes;
    return !r.bad && data_at + data_bytes == record->length;
}
