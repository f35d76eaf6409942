#include "backlog.h"

#include <string.h>

#include "replication/base/bug.h"

/* An entry has its size, the number, the kind, the index of the key's bit and the key's length.
 * The key and the payload follow. Entries continue across blocks. */
enum { HEADER = 4 + 4 + 1 + 1 + 1, BLOCKS = BACKLOG_BYTES_MAX / BACKLOG_BLOCK };

static_assert(BACKLOG_ENTRY_MAX + BACKLOG_BLOCK <= BACKLOG_BYTES_MIN, "the newest entry stays");
static_assert(BACKLOG_CHUNK <= BACKLOG_ENTRY_MAX, "a chunk fits the reader's buffer");

size_t backlog_bound(int64_t memory_limit)
{
    const int64_t share = memory_limit / 4 / BACKLOG_BLOCK * BACKLOG_BLOCK;
    if (share < BACKLOG_BYTES_MIN)
        return BACKLOG_BYTES_MIN;
    return share < BACKLOG_BYTES_MAX ? (size_t)share : BACKLOG_BYTES_MAX;
}

static size_t block_of(uint64_t position)
{
    return (size_t)(position / BACKLOG_BLOCK % BLOCKS);
}

/* Returns how many of n bytes at the position lie in its block. */
static size_t part_of(uint64_t position, size_t n)
{
    const size_t room = BACKLOG_BLOCK - (size_t)(position % BACKLOG_BLOCK);
    return n < room ? n : room;
}

static void drop_oldest_block(struct backlog *b)
{
    uint8_t **block = &b->blocks[block_of(b->tail)];
    if (*block)
        b->release(*block);
    *block = nullptr;
    b->tail += BACKLOG_BLOCK;
}

void backlog_trim(struct backlog *b, uint64_t position)
{
    while (b->tail + BACKLOG_BLOCK <= position && b->tail + BACKLOG_BLOCK <= b->head)
        drop_oldest_block(b);
}

void backlog_clear(struct backlog *b)
{
    while (b->tail <= b->head)
        drop_oldest_block(b);
    b->head = b->tail;
}

static bool put(struct backlog *b, const void *data, size_t n)
{
    for (const uint8_t *from = data; n > 0;) {
        uint8_t **block = &b->blocks[block_of(b->head)];
        const size_t part = part_of(b->head, n);
        if (!*block)
            *block = b->allocate(BACKLOG_BLOCK);
        if (!*block)
            return false;
        memcpy(*block + b->head % BACKLOG_BLOCK, from, part);
        b->head += part;
        from += part;
        n -= part;
    }
    return true;
}

static uint8_t bit_index(struct slice key)
{
    return (uint8_t)(slice_hash(key) % 64);
}

uint64_t backlog_key_bit(struct slice key)
{
    return UINT64_C(1) << bit_index(key);
}

void backlog_append(struct backlog *b, const struct backlog_entry *e)
{
    const size_t size = HEADER + e->key.n + e->payload.n;
    uint8_t header[HEADER];
    struct writer w = writer_of(header, sizeof(header));
    BUG_ON(e->key.n > BACKLOG_KEY_MAX || b->bound < BACKLOG_BYTES_MIN);
    if (size > BACKLOG_ENTRY_MAX) {
        backlog_clear(b);
        return;
    }
    write_u32(&w, (uint32_t)size);
    write_u32(&w, e->number);
    write_u8(&w, e->kind);
    write_u8(&w, bit_index(e->key));
    write_u8(&w, (uint8_t)e->key.n);
    while (b->head + size - b->tail > b->bound)
        drop_oldest_block(b);
    if (!put(b, header, w.n) || !put(b, e->key.p, e->key.n) || !put(b, e->payload.p, e->payload.n))
        backlog_clear(b);
}

static void get(const struct backlog *b, uint64_t position, uint8_t *out, size_t n)
{
    while (n > 0) {
        const size_t part = part_of(position, n);
        memcpy(out, b->blocks[block_of(position)] + position % BACKLOG_BLOCK, part);
        position += part;
        out += part;
        n -= part;
    }
}

size_t backlog_read(const struct backlog *b, uint64_t from, uint64_t to,
                    uint8_t out[static BACKLOG_ENTRY_MAX])
{
    BUG_ON(from >= to || to > b->head);
    if (from < b->tail)
        return 0;
    const size_t copied = to - from < BACKLOG_CHUNK ? (size_t)(to - from) : BACKLOG_CHUNK;
    get(b, from, out, copied);
    size_t whole = be32(out);
    BUG_ON(whole < HEADER || whole > BACKLOG_ENTRY_MAX);
    if (whole > copied)
        get(b, from + copied, out + copied, whole - copied);
    while (whole + HEADER <= copied && whole + be32(out + whole) <= copied)
        whole += be32(out + whole);
    return whole;
}

bool backlog_next(struct reader *copy, struct backlog_entry *out)
{
    if (reader_done(copy))
        return false;
    const size_t size = read_u32(copy);
    out->number = read_u32(copy);
    out->kind = read_u8(copy);
    out->key_bit = UINT64_C(1) << read_u8(copy);
    out->key.n = read_u8(copy);
    out->key.p = (const char *)read_bytes(copy, out->key.n);
    out->payload.n = size - HEADER - out->key.n;
    out->payload.p = (const char *)read_bytes(copy, out->payload.n);
    BUG_ON(copy->bad);
    return true;
}

void backlog_extend(struct backlog_cursor *c, uint64_t from, uint64_t to)
{
    if (!backlog_has_unread(c))
        c->at = from;
    c->end = to;
}

enum backlog_verdict backlog_judge(struct backlog_cursor *c, const struct backlog_entry *e,
                                   bool is_own)
{
    if (e->kind == BACKLOG_MARKER && e->number == c->marker) {
        c->marker = 0;
        return is_own ? BACKLOG_PASS : BACKLOG_MISSED;
    }
    if (!is_own || e->kind == BACKLOG_MARKER)
        return BACKLOG_PASS;
    /* A gap counts before the marker too, because the marker may have been lost in it. */
    if (e->kind == BACKLOG_GAP)
        return BACKLOG_MISSED;
    if (c->marker)
        return BACKLOG_PASS;
    if (c->skip == 0)
        return BACKLOG_DELIVER;
    c->skip--;
    return BACKLOG_PASS;
}
