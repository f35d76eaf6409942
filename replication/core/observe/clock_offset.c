#include "clock_offset.h"

#include <sys/param.h>

/* Two clocks drift apart by at most 1/5000 of the time: 200 ppm, twice a poor crystal's error. */
enum { DRIFT_PARTS = 5000 };

static struct topo_skew bounds_at(const struct clock_offset *o, usec_t now)
{
    const usec_t drift = MAX(now - o->at, 0) / DRIFT_PARTS;
    return (struct topo_skew){o->bounds.least - drift, o->bounds.most + drift};
}

void clock_offset_measure(struct clock_offset *o, struct clock_reading r)
{
    if (!r.clock || !r.after || !r.before)
        return;
    const struct topo_skew read = {r.clock - r.before, r.clock - r.after};
    const struct topo_skew known = o->at ? bounds_at(o, r.before) : read;
    const struct topo_skew both = {MAX(read.least, known.least), MIN(read.most, known.most)};
    *o = (struct clock_offset){both.least <= both.most ? both : read, r.before};
}

struct topo_skew clock_offset_skew(const struct clock_offset *node,
                                   const struct clock_offset *primary)
{
    if (!node->at || !primary->at)
        return (struct topo_skew){0};
    const usec_t now = MAX(node->at, primary->at);
    const struct topo_skew n = bounds_at(node, now), p = bounds_at(primary, now);
    return (struct topo_skew){n.least - p.most, n.most - p.least};
}
