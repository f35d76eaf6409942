#include "replay_delay.h"

#include "replication/base/bug.h"

/* One measurement may halve the estimate, or double it and add this much. */
static const usec_t RISE = 8 * USEC_PER_MS;

static usec_t clamp(usec_t value, usec_t least, usec_t most)
{
    if (value < least)
        return least;
    return value > most ? most : value;
}

/* The replica reached the target between two of its positions. If those lie far apart, they say
 * little. The estimate then sinks slowly, until a read waits again and so measures it closely. */
static usec_t estimate(const struct replay_delay *d, const struct positions *h)
{
    uint32_t first = h->n - 1;
    while (first > 0 && h->all[first - 1].lsn >= d->target)
        first--;
    const usec_t least = first > 0 ? h->all[first - 1].asked_at - d->since : 0;
    const usec_t took =
        clamp(d->expected - d->expected / 8, least, h->all[first].asked_at - d->since);
    return clamp(took, d->expected / 2, 2 * d->expected + RISE);
}

void replay_delay_miss(struct replay_delay *d, const struct positions *replica, lsn_t lsn,
                       usec_t flushed_by)
{
    BUG_ON(lsn == 0);
    const struct position *newest = positions_newest(replica);
    if (!newest || newest->lsn < d->target)
        return;
    if (d->target)
        d->expected = estimate(d, replica);
    d->target = lsn;
    d->since = flushed_by;
}
