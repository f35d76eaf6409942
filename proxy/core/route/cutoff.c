#include "cutoff.h"

#include <sys/param.h>

#include "replication/base/bug.h"

/* No read waits for a stream that lacks what the primary had flushed this long ago. */
static const usec_t STREAM_LATE = 100 * USEC_PER_MS;

bool cutoff_stream_keeps_up(const struct wal_facts *wal)
{
    const struct positions *h = wal->primary;
    if (!wal->commits.seen || !h)
        return false;
    const struct position *recent = positions_after(h, wal->now - STREAM_LATE);
    const size_t n_older = recent ? (size_t)(recent - h->all) : h->n;
    return n_older == 0 || h->all[n_older - 1].lsn <= wal->commits.seen;
}

bool cutoff_is_unflushed(lsn_t p, const struct wal_facts *wal)
{
    const struct position *newest = wal->primary ? positions_newest(wal->primary) : NULL;
    return newest && p > MAX(newest->lsn, wal->commits.seen) && p <= newest->inserted;
}

static struct cutoff_result check_position(lsn_t p, lsn_t reached, const struct wal_facts *wal)
{
    const lsn_t seen = wal->commits.seen, last = wal->commits.last;
    const lsn_t needed = position_covers(seen, p) && last < p ? last : p;
    if (reached >= needed)
        return (struct cutoff_result){.state = CUTOFF_MET};
    if (!wal->flushes_soon && cutoff_is_unflushed(p, wal))
        return (struct cutoff_result){.state = CUTOFF_UNFLUSHED, .node_at = p};
    if (seen < p && reached >= last && cutoff_stream_keeps_up(wal))
        return (struct cutoff_result){.state = CUTOFF_LIKELY, .stream_at = p};
    return (struct cutoff_result){.state = CUTOFF_BEHIND, .node_at = needed};
}

/* P is not known yet, but it will be no lower than any position that is known now. */
static struct cutoff_result predict(struct cutoff c, lsn_t reached, const struct wal_facts *wal)
{
    struct cutoff_result r = {.state = CUTOFF_BEHIND, .position_after = c.moment};
    const struct position *newest = wal->primary ? positions_newest(wal->primary) : NULL;
    if (!newest)
        return r;
    const struct cutoff_result so_far =
        check_position(MAX(newest->lsn, wal->commits.seen), reached, wal);
    if (so_far.state == CUTOFF_BEHIND)
        r.node_at = so_far.node_at;
    else
        r.state = c.unflushed && newest->inserted > newest->lsn ? CUTOFF_UNKNOWN : CUTOFF_LIKELY;
    return r;
}

struct cutoff_result cutoff_check(struct cutoff c, const struct progress *node,
                                  const struct wal_facts *wal)
{
    BUG_ON(c.lsn && c.moment);
    if (!c.moment)
        return check_position(c.lsn, node->lsn, wal);
    if ((c.unflushed || c.shown ? node->inserted_at : node->flushed_at) > c.moment)
        return (struct cutoff_result){.state = CUTOFF_MET};
    const struct position *p = wal->primary ? positions_after(wal->primary, c.moment) : NULL;
    if (!p)
        return predict(c, node->lsn, wal);
    const lsn_t flushed = c.shown ? MAX(p->lsn, p->shown.upto) : p->lsn;
    const struct cutoff_result r =
        check_position(c.unflushed ? p->inserted : flushed, node->lsn, wal);
    /* The stream may lower the bound (shown_bound.h). */
    if (r.state == CUTOFF_UNFLUSHED && !c.unflushed && wal->commits.seen < p->lsn &&
        cutoff_stream_keeps_up(wal))
        return (struct cutoff_result){.state = CUTOFF_LIKELY, .stream_at = p->lsn};
    return r;
}

usec_t cutoff_flushed_by(const struct wal_facts *wal, lsn_t lsn)
{
    const struct positions *h = wal->primary;
    usec_t at = wal->now;
    for (uint32_t i = h ? h->n : 0; i > 0 && h->all[i - 1].lsn >= lsn; i--)
        at = h->all[i - 1].asked_at;
    return at;
}

void cutoff_merge(struct cutoff_result *all, const struct cutoff_result *more)
{
    if (all->state < more->state)
        all->state = more->state;
    if (all->position_after < more->position_after)
        all->position_after = more->position_after;
    all->stream_at = MAX(all->stream_at, more->stream_at);
    all->node_at = MAX(all->node_at, more->node_at);
}
