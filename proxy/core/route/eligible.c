#include "eligible.h"

#include "replication/base/bug.h"

struct replicas {
    /* The replicas that are healthy and in scope, and those of them that meet the demand. */
    uint64_t readable, fresh;
    /* A readable replica lags so little that the read has the time to wait for it. */
    bool near;
};

static bool in_scope(const struct route_scope *s, int node)
{
    return !(s->forbidden & route_bit(node)) && (!s->only || (s->only & route_bit(node)));
}

static struct replicas survey_among(const struct demand *d, const struct eligible_in *in,
                                    uint64_t nodes)
{
    const struct topology *t = in->topo;
    struct replicas r = {0};
    uint64_t weighted = 0;
    for (int i = 0; i < t->n_nodes; i++) {
        const struct topo_node *n = &t->nodes[i];
        if (i == t->writer || n->role != ROLE_REPLICA || !route_within_lag(in->scope.lag, n, i))
            continue;
        if (!(nodes & route_bit(i)) || !in_scope(&in->scope, i))
            continue;
        r.readable |= route_bit(i);
        r.near |= in->time.for_replica && (!n->lag_known || n->lag <= in->time.wait);
        weighted |= n->weight > 0 ? route_bit(i) : 0;
        r.fresh |= demand_met(d, t, i) ? route_bit(i) : 0;
    }
    /* A replica of weight 0 is not used just because the others are behind for a moment. */
    if (r.near && weighted && !(r.fresh & weighted))
        r.fresh = 0;
    return r;
}

static bool worth_waiting(const struct replicas *r, uint64_t avoid)
{
    return r->near && !(r->fresh & ~avoid) && (r->readable & ~avoid);
}

/* Returns the first group that can serve the read now or soon, or else all groups together. */
static struct replicas survey(const struct demand *d, const struct eligible_in *in, uint64_t nodes)
{
    const struct route_scope *s = &in->scope;
    freshness_update(d->session, in->topo, in->now);
    for (int g = 0; g + 1 < s->n_groups; g++) {
        const struct replicas r = survey_among(d, in, nodes & s->group_nodes[s->groups[g]]);
        if ((r.fresh & ~in->avoid & ~in->full) || worth_waiting(&r, in->avoid))
            return r;
    }
    return survey_among(d, in, nodes & ~s->excluded);
}

static bool primary_forbidden(const struct eligible_in *in)
{
    const int primary = in->topo->writer;
    return primary != TOPO_NO_WRITER && (in->scope.forbidden & route_bit(primary));
}

/* Returns the reason why nothing may be sent to the primary, or RR_NONE. */
static enum route_reason primary_obstacle(const struct eligible_in *in)
{
    const int primary = in->topo->writer;
    if (primary != TOPO_NO_WRITER && in->barred)
        return RR_NO_WRITE_LEASE;
    /* A primary that does not answer stays in the snapshot until a failover begins. */
    if (primary == TOPO_NO_WRITER || in->topo->nodes[primary].unreadable == READ_DOWN)
        return RR_NO_WRITER;
    return primary_forbidden(in) ? RR_ZONE : RR_NONE;
}

/* A write must also see what its session has read on a replica, or it would miss those rows. */
static bool primary_is_behind(const struct demand *d, const struct eligible_in *in)
{
    return in->time.monotonic && !demand_met_by_primary(d, in->topo, in->now);
}

static bool may_wait_for_primary(const struct demand *d, const struct route_time *time)
{
    return time->for_primary && (d->session->seen || d->session->seen_at > time->given_up);
}

static void use_nodes(struct eligible *e, uint64_t nodes, uint64_t full)
{
    const uint64_t with_room = nodes & ~full;
    e->kind = with_room ? ROUTE_TO_NODE : ROUTE_QUEUE;
    e->reason = with_room ? e->reason : RR_FULL;
    e->nodes = with_room ? with_room : nodes;
}

static void use_primary(struct eligible *e, const struct demand *d, const struct eligible_in *in)
{
    const enum route_reason obstacle = primary_obstacle(in);
    if (obstacle != RR_NONE) {
        e->kind = obstacle == RR_ZONE ? ROUTE_REFUSE : ROUTE_HOLD;
        e->reason = obstacle;
        return;
    }
    use_nodes(e, route_bit(in->topo->writer), in->full);
    if (e->kind == ROUTE_TO_NODE && primary_is_behind(d, in)) {
        const bool waits = may_wait_for_primary(d, &in->time);
        e->kind = waits ? ROUTE_WAIT : ROUTE_TO_NODE;
        e->reason = waits ? RR_SHOWN : RR_BACK;
        e->want_sample |= waits;
    }
}

/* Returns the primary if it takes a share of the reads that a replica could serve, or 0. */
static uint64_t primary_share(const struct demand *d, const struct eligible_in *in)
{
    const int primary = in->topo->writer;
    if (in->scope.primary_weight == 0 || d->replica_only || primary_obstacle(in) != RR_NONE ||
        in->topo->nodes[primary].drained || !in_scope(&in->scope, primary))
        return 0;
    return demand_met_by_primary(d, in->topo, in->now) ? route_bit(primary) : 0;
}

/* A replica that refuses logins is a candidate only if no other node could serve the read. */
static uint64_t candidates(const struct demand *d, const struct eligible_in *in,
                           const struct replicas *r)
{
    if (r->fresh & ~in->avoid)
        return (r->fresh & ~in->avoid) | primary_share(d, in);
    const bool has_fallback = in->scope.when_no_replica == NO_REPLICA_PRIMARY && !d->replica_only &&
                              primary_obstacle(in) == RR_NONE;
    return has_fallback || (r->readable & ~in->avoid) ? 0 : r->fresh;
}

/* when_no_replica applies if there is no replica at all, not if the replicas are only behind. */
static void fall_back(struct eligible *e, const struct demand *d, const struct eligible_in *in,
                      const struct replicas *r)
{
    const bool behind = (r->readable & ~in->avoid) != 0;
    const enum no_replica policy = behind ? NO_REPLICA_PRIMARY : in->scope.when_no_replica;
    e->basis = ELIGIBLE_FALLBACK;
    e->reason = behind ? demand_lacking(d, in->topo, r->readable) : RR_NO_REPLICA;
    e->want_sample = behind;
    if (worth_waiting(r, in->avoid))
        e->kind = ROUTE_WAIT;
    else if (policy == NO_REPLICA_ERROR)
        e->kind = ROUTE_REFUSE;
    else if (policy == NO_REPLICA_WAIT || d->replica_only || (behind && primary_forbidden(in)))
        e->kind = ROUTE_HOLD;
    else
        use_primary(e, d, in);
}

struct eligible eligible_nodes(const struct demand *d, const struct eligible_in *in)
{
    BUG_ON(!in->topo);
    /* A read of a locked table stays on the replicas if allow_zones would refuse it otherwise. */
    if (d->primary != RR_NONE && !(d->primary == RR_LOCKED && primary_forbidden(in))) {
        struct eligible e = {.basis = ELIGIBLE_PRIMARY, .reason = d->primary};
        use_primary(&e, d, in);
        return e;
    }
    const struct replicas r = survey(d, in, UINT64_MAX);
    const uint64_t nodes = candidates(d, in, &r);
    struct eligible e = {.basis = ELIGIBLE_REPLICAS,
                         .reason = RR_READ,
                         .fresh = r.fresh,
                         .soon = r.near ? r.readable & ~in->avoid & ~in->full : 0};
    if (nodes)
        use_nodes(&e, nodes, in->full);
    else
        fall_back(&e, d, in, &r);
    return e;
}

bool eligible_waits(const struct demand *d, const struct eligible_in *in, const struct eligible *e)
{
    /* A wait for a replica ends when the read falls back. The wait for the primary is a new one. */
    if (e->basis == ELIGIBLE_FALLBACK && in->time.for_replica)
        return e->kind == ROUTE_WAIT && e->reason != RR_SHOWN;
    return e->basis != ELIGIBLE_REPLICAS && primary_is_behind(d, in) &&
           may_wait_for_primary(d, &in->time);
}

/* A connection never shows less than it has shown, even if the minimum LSN that bounds those reads
 * is a position of the primary that its replica has not reached. */
static struct demand on_open_connection(struct demand d)
{
    d.follows_session &= !d.session->met;
    return d;
}

enum route_fit eligible_fit(const struct demand *d, const struct eligible_in *in, int node)
{
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX);
    const bool hinted_away = in->scope.only && !(in->scope.only & route_bit(node));
    struct demand open = on_open_connection(*d);
    if (d->primary == RR_NONE && !hinted_away && survey(&open, in, route_bit(node)).fresh)
        return FIT_SERVES;
    if (d->asks_for_primary)
        return FIT_NOT_PRIMARY;
    if (node >= in->topo->n_nodes)
        return FIT_UNWANTED;
    /* The survey may have found a failover, after which the connection's past counts for nothing. */
    open = on_open_connection(*d);
    freshness_update(d->session, in->topo, in->now);
    if (!demand_met(&open, in->topo, node))
        return FIT_BEHIND;
    const struct topo_node *n = &in->topo->nodes[node];
    const bool up = n->unreadable == READ_OK || n->unreadable == READ_LAG_TIME ||
                    n->unreadable == READ_LAG_BYTES;
    return up && !route_within_lag(in->scope.lag, n, node) ? FIT_LAGS : FIT_UNWANTED;
}
