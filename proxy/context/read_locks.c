#include "read_locks.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"

static struct read_lock *entry(struct read_locks *l, uint32_t database, unsigned slot)
{
    return &l->entries[(database + slot) % READ_LOCKS_NR];
}

static int32_t load(_Atomic int32_t *count)
{
    return atomic_load_explicit(count, memory_order_relaxed);
}

uint32_t read_locks_database(int cluster, const char *dbname)
{
    return (uint32_t)slice_hash(slice_of(dbname)) + (uint32_t)cluster;
}

void read_locks_announce(struct read_locks *l, uint32_t database, const struct slotset *tables,
                         int by)
{
    SLOTSET_FOR_EACH (slot, tables) {
        _Atomic int32_t *count = &entry(l, database, slot)->exclusion.announced;
        BUG_ON(atomic_fetch_add_explicit(count, by, memory_order_relaxed) + by < 0);
        atomic_fetch_add_explicit(&l->any.announced, by, memory_order_relaxed);
    }
}

void read_locks_queue(struct read_locks *l, uint32_t database, const struct slotset *tables,
                      usec_t until)
{
    struct slotset slots = *tables;
    slotset_add(&slots, SLOT_ANY_WRITE);
    SLOTSET_FOR_EACH (slot, &slots)
        atomic_store_explicit(&entry(l, database, slot)->exclusion.queued_until, until,
                              memory_order_relaxed);
    atomic_store_explicit(&l->any.queued_until, until, memory_order_relaxed);
}

static bool excludes(struct exclusion *e, usec_t now)
{
    return load(&e->announced) > 0 ||
           now < atomic_load_explicit(&e->queued_until, memory_order_relaxed);
}

bool read_locks_excluded(struct read_locks *l, uint32_t database, const struct slotset *tables,
                         usec_t now)
{
    SLOTSET_FOR_EACH (slot, tables) {
        if (excludes(&entry(l, database, slot)->exclusion, now))
            return true;
    }
    return false;
}

bool read_locks_quiet(struct read_locks *l, usec_t since)
{
    return !excludes(&l->any, since);
}

void read_locks_take(struct read_locks *l, uint32_t database, const struct slotset *tables)
{
    SLOTSET_FOR_EACH (slot, tables)
        atomic_fetch_add_explicit(&entry(l, database, slot)->holders, 1, memory_order_relaxed);
}

void read_locks_release(struct read_locks *l, uint32_t database, const struct slotset *tables)
{
    SLOTSET_FOR_EACH (slot, tables) {
        struct read_lock *e = entry(l, database, slot);
        const int32_t left = atomic_fetch_sub_explicit(&e->holders, 1, memory_order_relaxed) - 1;
        BUG_ON(left < 0);
        if (load(&e->overdue) > left)
            atomic_store_explicit(&e->overdue, left, memory_order_relaxed);
    }
}

bool read_locks_want(struct read_locks *l, uint32_t database, const struct slotset *tables,
                     usec_t until)
{
    bool held = false;
    SLOTSET_FOR_EACH (slot, tables) {
        struct read_lock *e = entry(l, database, slot);
        atomic_store_explicit(&e->wanted_until, until, memory_order_relaxed);
        held |= load(&e->holders) > load(&e->overdue);
    }
    return held;
}

void read_locks_give_up(struct read_locks *l, uint32_t database, const struct slotset *tables)
{
    SLOTSET_FOR_EACH (slot, tables) {
        struct read_lock *e = entry(l, database, slot);
        atomic_store_explicit(&e->overdue, load(&e->holders), memory_order_relaxed);
    }
}

bool read_locks_wanted(struct read_locks *l, uint32_t database, const struct slotset *tables,
                       usec_t now)
{
    SLOTSET_FOR_EACH (slot, tables) {
        if (now <
            atomic_load_explicit(&entry(l, database, slot)->wanted_until, memory_order_relaxed))
            return true;
    }
    return false;
}
