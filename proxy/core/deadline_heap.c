#include "deadline_heap.h"

#include "replication/base/bug.h"

static void put(struct deadline_heap *h, uint32_t i, struct deadline_entry e)
{
    h->entries[i] = e;
    *e.position = i;
}

/* Moves the gap at i up or down to where the entry belongs, and fills it. */
static void fill_gap(struct deadline_heap *h, uint32_t i, struct deadline_entry e)
{
    for (; i > 1 && e.at < h->entries[i / 2].at; i /= 2)
        put(h, i, h->entries[i / 2]);
    for (uint32_t child = 2 * i; child <= h->n; i = child, child *= 2) {
        if (child < h->n && h->entries[child + 1].at < h->entries[child].at)
            child++;
        if (e.at <= h->entries[child].at)
            break;
        put(h, i, h->entries[child]);
    }
    put(h, i, e);
}

void deadline_heap_lower(struct deadline_heap *h, uint32_t *position, usec_t at)
{
    if (*position == 0) {
        BUG_ON(h->n == h->room);
        *position = ++h->n;
    } else if (h->entries[*position].at <= at) {
        return;
    }
    fill_gap(h, *position, (struct deadline_entry){at, position});
}

void deadline_heap_remove(struct deadline_heap *h, uint32_t *position)
{
    if (*position == 0)
        return;
    BUG_ON(*position > h->n || h->entries[*position].position != position);
    const struct deadline_entry last = h->entries[h->n--];
    if (last.position != position)
        fill_gap(h, *position, last);
    *position = 0;
}
