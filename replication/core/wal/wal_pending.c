#include "wal_pending.h"

#include "replication/base/bug.h"

#include <string.h>

static_assert(WAL_PENDING_MAX <= UINT16_MAX, "a link has 16 bits");

/* Ids wrap around, and those in use are less than 2^31 apart. */
static bool xid_precedes(uint32_t a, uint32_t b)
{
    return a - b > INT32_MAX;
}

static bool is_tracked(const struct wal_pending *p, uint32_t xid)
{
    return p->horizon && !xid_precedes(xid, p->horizon);
}

static bool same_change(const struct wal_change *a, const struct wal_change *b)
{
    return a->number == b->number && a->kind == b->kind && a->database == b->database &&
           a->tablespace == b->tablespace;
}

static bool covers_change(const struct wal_change *old, const struct wal_change *change)
{
    return old->kind == WAL_CHANGE_NEW_DATABASE ? old->database == change->database
                                                : same_change(old, change);
}

void wal_changes_add(struct wal_changes *set, const struct wal_change *change)
{
    for (size_t i = 0; i < set->n; i++)
        if (same_change(&set->items[i], change))
            return;
    if (set->n < WAL_CHANGES_MAX)
        set->items[set->n++] = *change;
    else
        set->gap = WAL_GAP_OVERFLOW;
}

void wal_pending_init(struct wal_pending *p, uint32_t horizon)
{
    memset(p, 0, offsetof(struct wal_pending, entries));
    p->horizon = p->newest = horizon;
}

/* Returns the index of an unused entry, or 0. */
static uint16_t claim_entry(struct wal_pending *p)
{
    const uint16_t i = p->first_free;
    if (!i)
        return p->used < WAL_PENDING_MAX ? ++p->used : 0;
    p->first_free = p->entries[i].next;
    return i;
}

static void unlink_entry(struct wal_pending *p, uint16_t *link)
{
    const uint16_t i = *link;
    *link = p->entries[i].next;
    p->entries[i].next = p->first_free;
    p->first_free = i;
}

static void add_entry(struct wal_pending *p, struct wal_pending_entry entry)
{
    BUG_ON(!entry.xid);
    if (!is_tracked(p, entry.xid))
        return;
    uint16_t *bucket = &p->buckets[entry.xid % WAL_PENDING_BUCKETS];
    size_t n = 0;
    for (uint16_t i = *bucket; i; i = p->entries[i].next) {
        const struct wal_pending_entry *old = &p->entries[i];
        if (old->xid != entry.xid)
            continue;
        if (old->gap || (!entry.gap && covers_change(&old->change, &entry.change)))
            return;
        n++;
    }
    if (n == WAL_CHANGES_MAX)
        entry.gap = WAL_GAP_OVERFLOW;
    if (xid_precedes(p->newest, entry.xid))
        p->newest = entry.xid;

    const uint16_t i = claim_entry(p);
    if (!i) {
        wal_pending_init(p, p->newest == UINT32_MAX ? 1 : p->newest + 1);
        return;
    }
    entry.next = *bucket;
    p->entries[i] = entry;
    *bucket = i;
}

void wal_pending_add(struct wal_pending *p, uint32_t xid, const struct wal_change *change)
{
    add_entry(p, (struct wal_pending_entry){.xid = xid, .change = *change});
}

void wal_pending_add_gap(struct wal_pending *p, uint32_t xid, enum wal_gap gap)
{
    BUG_ON(gap == WAL_GAP_NONE);
    add_entry(p, (struct wal_pending_entry){.xid = xid, .gap = (uint8_t)gap});
}

void wal_pending_take(struct wal_pending *p, uint32_t xid, struct wal_changes *into)
{
    if (into && !is_tracked(p, xid))
        into->gap = WAL_GAP_OLDER;
    for (uint16_t *link = &p->buckets[xid % WAL_PENDING_BUCKETS]; *link;) {
        struct wal_pending_entry *entry = &p->entries[*link];
        if (entry->xid != xid) {
            link = &entry->next;
            continue;
        }
        if (into && entry->gap)
            into->gap = (enum wal_gap)entry->gap;
        else if (into)
            wal_changes_add(into, &entry->change);
        unlink_entry(p, link);
    }
}

void wal_pending_set_running(struct wal_pending *p, uint32_t oldest, uint32_t next)
{
    BUG_ON(!oldest);
    if (!p->horizon)
        wal_pending_init(p, next);
    if (!is_tracked(p, oldest))
        return;
    p->horizon = oldest;
    if (xid_precedes(p->newest, oldest))
        p->newest = oldest;
    for (size_t b = 0; b < WAL_PENDING_BUCKETS; b++) {
        for (uint16_t *link = &p->buckets[b]; *link;) {
            if (is_tracked(p, p->entries[*link].xid))
                link = &p->entries[*link].next;
            else
                unlink_entry(p, link);
        }
    }
}
