#include "standin_plan.h"

#include <string.h>

#include "replication/base/bug.h"

void standin_plan_begin(struct standin_plan *p)
{
    int kept = 0;
    for (int i = 0; i < p->n; i++) {
        struct standin_relation r = p->relations[i];
        r.state = STANDIN_IGNORED;
        r.readers = 0;
        if (r.held_by)
            p->relations[kept++] = r;
    }
    p->n = kept;
}

static int position_of(const struct standin_plan *p, uint32_t oid)
{
    int low = 0, high = p->n;
    while (low < high) {
        const int middle = (low + high) / 2;
        if (p->relations[middle].oid < oid)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct standin_relation *standin_plan_find(struct standin_plan *p, uint32_t oid)
{
    const int at = position_of(p, oid);
    return at < p->n && p->relations[at].oid == oid ? &p->relations[at] : NULL;
}

bool standin_plan_read(struct standin_plan *p, uint32_t oid, uint64_t readers, usec_t oldest)
{
    struct standin_relation *r = standin_plan_find(p, oid);
    if (!r) {
        if (p->n == STANDIN_RELATIONS_MAX)
            return false;
        const int at = position_of(p, oid);
        r = &p->relations[at];
        memmove(r + 1, r, (size_t)(p->n++ - at) * sizeof(*r));
        *r = (struct standin_relation){.oid = oid};
    }
    if (!r->awaited_at || oldest < r->awaited_at)
        r->readers += readers;
    return true;
}

/* Returns a bit for each connection that holds a lock. */
static unsigned standin_plan_used(const struct standin_plan *p)
{
    unsigned used = 0;
    for (int i = 0; i < p->n; i++)
        used |= p->relations[i].held_by;
    return used;
}

void standin_plan_released(struct standin_plan *p, int connection)
{
    BUG_ON(connection < 0 || connection >= STANDIN_CONNECTIONS);
    for (int i = 0; i < p->n; i++) {
        struct standin_relation *r = &p->relations[i];
        r->held_by &= ~(1U << connection);
        if (r->state == STANDIN_CHOSEN)
            r->state = STANDIN_LOCKABLE;
    }
}

static bool is_needed(const struct standin_relation *r)
{
    return r->readers && r->state != STANDIN_IGNORED;
}

/* Chooses the relations that no lasting connection holds: all, or those of one set of readers. */
static bool choose_relations(struct standin_plan *p, unsigned stale, bool all)
{
    uint64_t readers = 0;
    for (int i = 0; i < p->n; i++) {
        struct standin_relation *r = &p->relations[i];
        if (!r->readers || r->state != STANDIN_LOCKABLE || (r->held_by & ~stale))
            continue;
        readers = readers ? readers : r->readers;
        if (all || r->readers == readers)
            r->state = STANDIN_CHOSEN;
    }
    return readers != 0;
}

struct standin_step standin_plan_next(struct standin_plan *p, unsigned usable)
{
    /* These connections hold a lock that must go; one that must stay; one that cannot be retaken. */
    unsigned stale = 0, needed = 0, irreplaceable = 0;
    for (int i = 0; i < p->n; i++) {
        struct standin_relation *r = &p->relations[i];
        r->state = r->state == STANDIN_CHOSEN ? STANDIN_TRIED : r->state;
        stale |= is_needed(r) ? 0 : r->held_by;
    }
    for (int i = 0; i < p->n; i++) {
        const struct standin_relation *r = &p->relations[i];
        const unsigned last_holders = is_needed(r) && !(r->held_by & ~stale) ? r->held_by : 0;
        needed |= last_holders;
        irreplaceable |= r->state == STANDIN_LOCKABLE ? 0 : last_holders;
    }
    if (stale & ~needed)
        return (struct standin_step){STANDIN_RELEASE, __builtin_ctz(stale & ~needed)};

    const unsigned used = standin_plan_used(p), spare = usable & ~used, lasting = used & ~stale;
    const int n_spare = __builtin_popcount(spare);
    const unsigned among = n_spare > 1 || !lasting ? spare : lasting;
    if (among && choose_relations(p, stale, n_spare <= 2))
        return (struct standin_step){STANDIN_LOCK, __builtin_ctz(among)};
    if (stale & ~irreplaceable)
        return (struct standin_step){STANDIN_RELEASE, __builtin_ctz(stale & ~irreplaceable)};
    return (struct standin_step){STANDIN_DONE, 0};
}
