#include "demand.h"

#include "replication/base/bug.h"

static enum route_reason needs_primary(const struct demand_in *in)
{
    if (in->retry)
        return RR_RETRY;
    if (in->force_replica)
        return RR_NONE;
    if (in->force_primary)
        return RR_FORCED_PRIMARY;
    if (!in->split)
        return RR_SPLIT_OFF;
    if (!in->read)
        return RR_WRITE;
    return in->locked ? RR_LOCKED : RR_NONE;
}

struct demand demand_of(const struct demand_in *in)
{
    BUG_ON(!in->session);
    const usec_t hinted = in->hinted_max_lag;
    const usec_t max_lag = in->max_lag && (!hinted || in->max_lag < hinted) ? in->max_lag : hinted;
    return (struct demand){.primary = needs_primary(in),
                           .asks_for_primary = in->force_primary,
                           .replica_only = in->force_replica,
                           .follows_session = in->level >= CONSISTENCY_SESSION,
                           .session = in->session,
                           .tables = in->tables,
                           .bounded = max_lag > 0,
                           .oldest = in->began - max_lag};
}

static bool has_tables(const struct topo_node *n, struct route_need need)
{
    return (!need.flushed_at || n->fresh_at > need.flushed_at) &&
           (!need.inserted_at || n->complete_at > need.inserted_at);
}

bool demand_met(const struct demand *d, const struct topology *t, int node)
{
    const struct topo_node *n = &t->nodes[node];
    if (d->bounded && (n->fresh_at == 0 || n->fresh_at < d->oldest))
        return false;
    return has_tables(n, d->tables) && (!d->follows_session || freshness_has(d->session, t, node));
}

enum route_reason demand_lacking(const struct demand *d, const struct topology *t, uint64_t nodes)
{
    BUG_ON(nodes == 0);
    bool any_has_tables = false;
    for (int i = 0; i < t->n_nodes; i++) {
        if (!(nodes & route_bit(i)))
            continue;
        if (d->follows_session && freshness_has(d->session, t, i))
            return has_tables(&t->nodes[i], d->tables) ? RR_BOUND : RR_RECENT;
        any_has_tables |= has_tables(&t->nodes[i], d->tables);
    }
    if (!any_has_tables)
        return RR_RECENT;
    if (!d->follows_session || freshness_settled(d->session))
        return RR_FLOOR;
    return d->session->dirty ? RR_DIRTY : RR_OPEN;
}

bool demand_met_by_primary(const struct demand *d, const struct topology *t, usec_t now)
{
    if (LIKELY(freshness_shown(d->session)) || !d->follows_session)
        return true;
    freshness_update(d->session, t, now);
    return freshness_shown(d->session);
}
