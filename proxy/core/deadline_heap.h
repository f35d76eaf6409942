/* A binary heap of deadlines, the earliest first. Pure. The caller owns the array of entries.
 *
 * An object takes part by embedding a position, which is zero while it has no deadline. */
#ifndef TANIST_CORE_DEADLINE_HEAP_H
#define TANIST_CORE_DEADLINE_HEAP_H

#include <stdint.h>

#include "replication/base/clock.h"

struct deadline_entry {
    usec_t at;
    uint32_t *position;
};

struct deadline_heap {
    /* The array has room + 1 entries, and the first deadline is at index 1. */
    struct deadline_entry *entries;
    uint32_t n, room;
};

/* Gives an object this deadline, unless it has an earlier one. A new object needs room. */
void deadline_heap_lower(struct deadline_heap *h, uint32_t *position, usec_t at);
/* Removes the deadline of an object, if it has one. */
void deadline_heap_remove(struct deadline_heap *h, uint32_t *position);

/* Returns the earliest entry. That of an empty heap is at USEC_NEVER. */
static inline struct deadline_entry deadline_heap_first(const struct deadline_heap *h)
{
    return h->n > 0 ? h->entries[1] : (struct deadline_entry){.at = USEC_NEVER};
}

#endif
