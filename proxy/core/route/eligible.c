#include "eligible.h"

#include "replication/base/bug.h"

struct replicas {
    /* The replicas that are healthy and in scope, and those of them that meet the demand. */
    uint64_t readable, fresh;
    /* A readable replica lags so little that the read has the time to wait for it. */
    bool near;
    /* The eligible_difference of a replica that would otherwise be readable, or RR_NONE. */
    enum route_reason differs;
    /* The replicas that are worth a wait, and two sets as in struct eligible. */
    uint64_t awaited, unconfirmed, behind;
    /* by_query: the awaited replicas that need no sample of the manager. by_sample: the replicas
     * that lack only such a sample. */
    uint64_t by_query, by_sample;
    /* The read would have used some replica if that had been fresh enough. */
    bool wanted;
    struct shortfall least;
};

static bool in_scope(const struct route_scope *s, int node)
{
    return !(s->forbidden & route_bit(node)) && (!s->only || (s->only & route_bit(node)));
}

enum route_reason eligible_difference(const struct demand *d, const struct eligible_in *in,
                                      int node)
{
    if (in->other_collations & route_bit(node))
        return RR_COLLATION;
    if (in->differing & route_bit(node))
        return RR_SETTINGS;
    return demand_rejects_clock(d, &in->topo->nodes[node]) ? RR_CLOCK : RR_NONE;
}

struct shortfall eligible_shortfall(const struct demand *d, const struct eligible_in *in, int node)
{
    const struct progress at = demand_progress(in->topo, in->known, node, in->now);
    return demand_of_replica(d, in->topo, node, &at, &in->wal);
}

/* The replica of the session's open read tells better than the others why the read cannot stay. */
static bool is_less(const struct shortfall *a, const struct shortfall *b)
{
    if (a->commits.state != b->commits.state)
        return a->commits.state < b->commits.state;
    return b->reason == RR_OPEN || a->reason == RR_BOUND;
}

static void add_replica(struct replicas *r, const struct demand *d, const struct eligible_in *in,
                        int node)
{
    const uint64_t bit = route_bit(node);
    const struct shortfall s = eligible_shortfall(d, in, node);
    const enum cutoff_state state = s.commits.state;
    if (state == CUTOFF_MET || (state == CUTOFF_LIKELY && in->time.for_confirmation)) {
        r->fresh |= bit;
        r->unconfirmed |= state == CUTOFF_LIKELY ? bit : 0;
        return;
    }
    BUG_ON(!in->judge_wait);
    const enum replica_wait wait = in->judge_wait(d, in, node, &s.commits);
    const bool pays = wait == REPLICA_AWAITED && !(in->avoid & bit) &&
                      s.ready_at <= d->cutoffs.timed_at + in->time.wait;
    if (!r->least.reason || (pays == (r->awaited != 0) ? is_less(&s, &r->least) : pays))
        r->least = s;
    r->awaited |= pays ? bit : 0;
    r->by_query |= pays && !s.needs_sample ? bit : 0;
    r->by_sample |= s.needs_sample && !s.commits.node_at ? bit : 0;
    /* A sample queries every node, so it is requested only if no position query can make a replica
     * eligible. */
    r->least.needs_sample = r->by_sample && !r->by_query;
    r->wanted |= wait != REPLICA_UNWANTED;
    r->behind |= wait != REPLICA_UNWANTED && state == CUTOFF_BEHIND && s.commits.node_at ? bit : 0;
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
        const enum route_reason difference = eligible_difference(d, in, i);
        if (UNLIKELY(difference != RR_NONE)) {
            r.differs = difference;
            continue;
        }
        r.readable |= route_bit(i);
        r.near |= eligible_is_near(in, n);
        weighted |= n->weight > 0 ? route_bit(i) : 0;
        add_replica(&r, d, in, i);
    }
    /* A replica of weight 0 is not used just because the others are behind for a moment. */
    if ((r.awaited & weighted) && !(r.fresh & weighted))
        r.fresh = 0;
    return r;
}

static bool worth_waiting(const struct replicas *r, uint64_t avoid)
{
    return r->awaited && !(r->fresh & ~avoid);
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

enum route_reason eligible_primary_obstacle(const struct eligible_in *in)
{
    const int primary = in->topo->writer;
    if (primary != TOPO_NO_WRITER && in->barred)
        return RR_NO_WRITE_LEASE;
    /* A primary that does not answer stays in the snapshot until a failover begins. */
    if (primary == TOPO_NO_WRITER || in->topo->nodes[primary].unreadable == READ_DOWN)
        return RR_NO_WRITER;
    return primary_forbidden(in) ? RR_ZONE : RR_NONE;
}

struct shortfall eligible_primary_shortfall(const struct demand *d, const struct eligible_in *in,
                                            lsn_t visible)
{
    struct wal_facts wal = in->wal;
    wal.commits = in->commits_to_seen ? in->commits_to_seen(in->arg) : (struct table_commits){0};
    return demand_of_primary(d, visible, &wal);
}

static struct shortfall primary_shortfall(const struct demand *d, const struct eligible_in *in)
{
    if (LIKELY(freshness_shown(d->session)) || !d->follows_session)
        return (struct shortfall){0};
    freshness_update(d->session, in->topo, in->now);
    return eligible_primary_shortfall(
        d, in, in->visible ? in->visible(in->arg) : in->topo->sample.visible_lsn);
}

/* A write must also see what its session has read on a replica, or it would miss those rows. */
static bool primary_is_behind(const struct demand *d, const struct eligible_in *in)
{
    return in->time.monotonic && primary_shortfall(d, in).reason != RR_NONE;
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
    const enum route_reason obstacle = eligible_primary_obstacle(in);
    if (obstacle != RR_NONE) {
        e->kind = obstacle == RR_ZONE ? ROUTE_REFUSE : ROUTE_HOLD;
        e->reason = obstacle;
        return;
    }
    use_nodes(e, route_bit(in->topo->writer), in->full);
    if (e->kind != ROUTE_TO_NODE || !in->time.monotonic)
        return;
    e->primary_lacks = primary_shortfall(d, in);
    if (e->primary_lacks.reason == RR_NONE)
        return;
    if (e->primary_lacks.commits.state == CUTOFF_LIKELY && e->basis == ELIGIBLE_FALLBACK &&
        in->harmless && in->time.for_confirmation) {
        e->unconfirmed = e->nodes;
        return;
    }
    const bool waits = in->time.for_primary;
    e->kind = waits ? ROUTE_WAIT : ROUTE_REFUSE;
    e->reason = waits ? RR_SHOWN : RR_BACK;
    e->want_sample |= waits;
}

/* Returns the primary if it takes a share of the reads that a replica could serve, or 0. */
static uint64_t primary_share(const struct demand *d, const struct eligible_in *in)
{
    const int primary = in->topo->writer;
    if (in->scope.primary_weight == 0 || d->replica_only ||
        eligible_primary_obstacle(in) != RR_NONE || in->topo->nodes[primary].drained ||
        !in_scope(&in->scope, primary))
        return 0;
    return primary_shortfall(d, in).reason == RR_NONE ? route_bit(primary) : 0;
}

/* A replica that refuses logins is a candidate only if no other node could serve the read. */
static uint64_t candidates(const struct demand *d, const struct eligible_in *in,
                           const struct replicas *r)
{
    if (r->fresh & ~in->avoid)
        return (r->fresh & ~in->avoid) | primary_share(d, in);
    const bool has_fallback = in->scope.when_no_replica == NO_REPLICA_PRIMARY && !d->replica_only &&
                              eligible_primary_obstacle(in) == RR_NONE;
    return has_fallback || (r->readable & ~in->avoid) ? 0 : r->fresh;
}

/* when_no_replica applies if there is no replica at all, not if the replicas are only behind
 * or differ. */
static void fall_back(struct eligible *e, const struct demand *d, const struct eligible_in *in,
                      const struct replicas *r)
{
    const bool behind = (r->readable & ~in->avoid) != 0;
    const enum no_replica policy =
        behind || r->differs ? NO_REPLICA_PRIMARY : in->scope.when_no_replica;
    e->basis = ELIGIBLE_FALLBACK;
    e->reason = behind ? r->least.reason : r->differs ? r->differs : RR_NO_REPLICA;
    e->replica_lacks = r->least;
    e->behind = r->behind;
    e->by_query = r->by_query;
    e->want_sample = behind && r->wanted;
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
                         .unconfirmed = r.unconfirmed,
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
    if (e->basis == ELIGIBLE_FALLBACK && (in->time.for_replica || in->time.for_position))
        return e->kind == ROUTE_WAIT && e->reason != RR_SHOWN;
    /* Without a primary, the wait for its position gives way to a hold. */
    return e->basis != ELIGIBLE_REPLICAS && eligible_primary_obstacle(in) == RR_NONE &&
           primary_is_behind(d, in) && in->time.for_primary;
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
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX || in->time.for_confirmation);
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
    /* No transaction waits or fails for a commit that is not promised. */
    open.cutoffs.streamed = 0;
    const enum cutoff_state state = eligible_shortfall(&open, in, node).commits.state;
    if (state != CUTOFF_MET)
        return cutoff_is_pending(state) && in->time.for_position ? FIT_PENDING : FIT_BEHIND;
    const struct topo_node *n = &in->topo->nodes[node];
    const bool up = n->unreadable == READ_OK || n->unreadable == READ_LAG_TIME ||
                    n->unreadable == READ_LAG_BYTES;
    return up && !route_within_lag(in->scope.lag, n, node) ? FIT_LAGS : FIT_UNWANTED;
}
