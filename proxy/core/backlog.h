/* The backlog is one log of notifications for all listeners, with a bound in bytes. Each listener
 * reads it at its own pace. A reader gets every entry or learns that it has missed one, because the
 * oldest entries give way at the bound.
 *
 * A position counts the bytes that were ever appended. Pure: the owner supplies the allocator, and
 * the lock if threads share a backlog. */
#ifndef TANIST_CORE_BACKLOG_H
#define TANIST_CORE_BACKLOG_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/bytes.h"
#include "replication/base/str.h"

enum {
    BACKLOG_BLOCK = 64 * 1024,
    BACKLOG_BYTES_MIN = 1024 * 1024,
    BACKLOG_BYTES_MAX = 128 * 1024 * 1024,
    /* The longest payload of any build of PostgreSQL fits, in any encoding. */
    BACKLOG_ENTRY_MAX = 128 * 1024,
    /* One backlog_read returns at most this much, or a single longer entry. */
    BACKLOG_CHUNK = 16 * 1024,
    BACKLOG_KEY_MAX = 255
};

enum backlog_kind : uint8_t {
    /* The key names a source and a channel. The number is the sender's process id. */
    BACKLOG_NOTIFICATION = 1,
    /* Notifications of the source that the key names may be missing here. */
    BACKLOG_GAP,
    /* Both processes of a restart have received this marker at the same place among the
     * notifications of the source. */
    BACKLOG_MARKER
};

struct backlog_entry {
    enum backlog_kind kind;
    uint32_t number;
    struct slice key, payload;
    /* Only backlog_next sets this, to backlog_key_bit(key). */
    uint64_t key_bit;
};

struct backlog {
    /* The owner sets these three, and zeroes the rest. The bound comes from backlog_bound. */
    size_t bound;
    void *(*allocate)(size_t n);
    void (*release)(void *p);
    /* Entries that begin at or after the tail can be read. The next one begins at the head. */
    uint64_t tail, head;
    uint8_t *blocks[BACKLOG_BYTES_MAX / BACKLOG_BLOCK];
};

/* Returns the bound for a process that may use memory_limit bytes. */
size_t backlog_bound(int64_t memory_limit);

/* Appends a copy of the entry, and drops the oldest ones if the bound requires that. If the entry
 * cannot be stored, the tail passes every earlier position, so that all readers learn of the loss. */
void backlog_append(struct backlog *b, const struct backlog_entry *e);
/* Frees the blocks that lie wholly before the position. */
void backlog_trim(struct backlog *b, uint64_t position);
/* Frees all blocks. The tail passes every earlier position. */
void backlog_clear(struct backlog *b);

/* Copies whole entries from the position `from` on, and returns their size. Returns 0 if the first
 * one was dropped. Both positions must have been a head, and from < to. */
size_t backlog_read(const struct backlog *b, uint64_t from, uint64_t to,
                    uint8_t out[static BACKLOG_ENTRY_MAX]) MUST_CHECK;
/* Takes the next entry of what backlog_read has copied. Returns false at the end. */
bool backlog_next(struct reader *copy, struct backlog_entry *out) MUST_CHECK;
/* Returns a word with one bit set, by which a reader can pass over most keys of others. */
uint64_t backlog_key_bit(struct slice key);

/* The place of one listener. */
struct backlog_cursor {
    /* The entries between these positions are still to be judged. */
    uint64_t at, end;
    /* A listener that comes from another process has received everything up to this marker, and
     * `skip` notifications after it. The marker is 0 once it has been found. */
    uint32_t marker;
    uint64_t skip;
};

enum backlog_verdict { BACKLOG_PASS = 0, BACKLOG_DELIVER, BACKLOG_MISSED };

static inline bool backlog_has_unread(const struct backlog_cursor *c)
{
    return c->at < c->end;
}

/* Records that the entries between the two positions may concern the listener. */
void backlog_extend(struct backlog_cursor *c, uint64_t from, uint64_t to);
/* Says what the next entry means for the listener. `is_own` tells whether the listener has the
 * entry's channel or, for the other kinds, its source. */
enum backlog_verdict backlog_judge(struct backlog_cursor *c, const struct backlog_entry *e,
                                   bool is_own);

#endif
