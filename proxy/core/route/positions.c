#include "positions.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"

/* Thinning leaves gaps of at most a third of a position's age, and at most KEPT_MAX positions. */
enum { AGE_PER_GAP = 3, KEPT_MAX = POSITIONS_MAX * 3 / 4 };

static uint32_t index_after(const struct positions *h, usec_t moment)
{
    uint32_t low = 0, high = h->n;
    /* Most reads ask about a moment behind one of the last two positions. */
    if (high > 2 && h->all[high - 2].asked_at <= moment)
        low = high - 1;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (h->all[middle].asked_at > moment)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

const struct position *positions_after(const struct positions *h, usec_t moment)
{
    const uint32_t i = index_after(h, moment);
    return i < h->n ? &h->all[i] : NULL;
}

lsn_t positions_reached_by(const struct positions *h, usec_t moment)
{
    for (uint32_t i = h->n; i-- > 0;)
        if (h->all[i].reached_at <= moment)
            return h->all[i].inserted;
    return 0;
}

static void thin(struct positions *h)
{
    const usec_t now = h->all[h->n - 1].asked_at;
    uint32_t first = h->n - 1;
    for (uint32_t i = first; i-- > 0 && h->n - first < KEPT_MAX;) {
        const usec_t next = h->all[first].asked_at;
        if (i == 0 || next - h->all[i - 1].asked_at > (now - next) / AGE_PER_GAP)
            h->all[--first] = h->all[i];
    }
    h->n -= first;
    memmove(h->all, h->all + first, h->n * sizeof(h->all[0]));
}

/* A later position that is no higher is the better bound for every moment. */
static bool supersedes(const struct position *later, const struct position *earlier)
{
    return later->lsn <= earlier->lsn && later->inserted <= earlier->inserted;
}

void positions_add(struct positions *h, struct position p)
{
    BUG_ON(h->n >= POSITIONS_MAX);
    const uint32_t next = index_after(h, p.asked_at);
    if (next < h->n && supersedes(&h->all[next], &p))
        return;
    uint32_t at = next;
    for (; at > 0 && supersedes(&p, &h->all[at - 1]); at--)
        p.reached_at = MIN(p.reached_at, h->all[at - 1].reached_at);
    memmove(h->all + at + 1, h->all + next, (h->n - next) * sizeof(p));
    h->all[at] = p;
    h->n = at + 1 + (h->n - next);
    if (h->n == POSITIONS_MAX)
        thin(h);
}
