#include "read_locks.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"

static struct exclusion *entry(struct read_locks *l, uint32_t database, unsigned slot)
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
        _Atomic int32_t *count = &entry(l, database, slot)->announced;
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
        atomic_store_explicit(&entry(l, database, slot)->queued_until, until, memory_order_relaxed);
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
        if (excludes(entry(l, database, slot), now))
            return true;
    }
    return false;
}

bool read_locks_quiet(struct read_locks *l, usec_t since)
{
    return !excludes(&l->any, since);
}

static struct read_holders *holders_of(struct read_locks *l, uint32_t database)
{
    return &l->holders[database % READ_HOLDERS_NR];
}

static struct reader_count *reaching(struct read_locks *l, uint32_t database, unsigned slot)
{
    return &l->reaching[(database + slot) % READ_LOCKS_NR];
}

static void count_add(struct reader_count *c, int by)
{
    const int32_t left = atomic_fetch_add(&c->count, by) + by;
    BUG_ON(left < 0);
    if (load(&c->overdue) > left)
        atomic_store_explicit(&c->overdue, left, memory_order_relaxed);
}

static bool count_is_awaited(struct reader_count *c)
{
    return atomic_load(&c->count) > load(&c->overdue);
}

static void count_give_up(struct reader_count *c)
{
    atomic_store_explicit(&c->overdue, load(&c->count), memory_order_relaxed);
}

void read_locks_take(struct read_locks *l, uint32_t database)
{
    count_add(&holders_of(l, database)->transactions, 1);
}

void read_locks_release(struct read_locks *l, uint32_t database)
{
    count_add(&holders_of(l, database)->transactions, -1);
}

void read_locks_reach(struct read_locks *l, uint32_t database, const struct slotset *tables, int by)
{
    SLOTSET_FOR_EACH (slot, tables)
        count_add(reaching(l, database, slot), by);
}

/* A read that ends is added to `transactions` before it is removed from `reaching`. So checking
 * `reaching` first cannot miss it. */
bool read_locks_want(struct read_locks *l, uint32_t database, const struct slotset *tables,
                     usec_t until)
{
    struct read_holders *h = holders_of(l, database);
    atomic_store(&h->wanted_until, until);
    SLOTSET_FOR_EACH (slot, tables) {
        if (count_is_awaited(reaching(l, database, slot)))
            return true;
    }
    return count_is_awaited(&h->transactions);
}

void read_locks_give_up(struct read_locks *l, uint32_t database, const struct slotset *tables)
{
    SLOTSET_FOR_EACH (slot, tables)
        count_give_up(reaching(l, database, slot));
    count_give_up(&holders_of(l, database)->transactions);
}

bool read_locks_wanted(struct read_locks *l, uint32_t database, usec_t now)
{
    return now < atomic_load(&holders_of(l, database)->wanted_until);
}
