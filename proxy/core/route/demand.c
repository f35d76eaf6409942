#include "demand.h"

#include <sys/param.h>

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
    if (in->needs_primary)
        return in->needs_primary;
    return in->locked ? RR_LOCKED : RR_NONE;
}

void demand_place(struct demand *d, const struct demand_in *in)
{
    d->primary = needs_primary(in);
    d->asks_for_primary = in->force_primary || in->needs_primary;
    d->replica_only = in->force_replica;
}

struct demand demand_of(const struct demand_in *in)
{
    BUG_ON(!in->session);
    const usec_t hinted = in->hinted_max_lag;
    const usec_t max_lag = in->max_lag && (!hinted || in->max_lag < hinted) ? in->max_lag : hinted;
    const bool follows_session = in->level >= CONSISTENCY_SESSION;
    struct demand d = {.follows_session = follows_session,
                       .only_reads = in->only_reads,
                       .is_global = in->level == CONSISTENCY_GLOBAL,
                       .time = follows_session ? in->time : TIME_UNUSED,
                       .session = in->session,
                       .cutoffs = in->cutoffs,
                       .bounded = max_lag > 0,
                       .oldest = in->began - max_lag};
    d.cutoffs.timed_at = d.time ? in->began : 0;
    demand_place(&d, in);
    return d;
}

/* A clock that is ahead hides no commit from the read itself. But a program may keep that time, and
 * then ask for the rows that the primary has stamped since. */
bool demand_rejects_clock(const struct demand *d, const struct topo_node *n)
{
    const usec_t ahead_max = USEC_PER_MS;
    return d->time && !d->replica_only &&
           (topo_skew_far(n->skew) || (d->time == TIME_USED && n->skew.least > ahead_max));
}

struct progress demand_progress(const struct topology *t, const struct positions *known, int node,
                                usec_t now)
{
    BUG_ON(node < 0 || node >= t->n_nodes);
    const struct topo_node *n = &t->nodes[node];
    const struct position *newest = known ? positions_newest(&known[node]) : NULL;
    const lsn_t lsn = newest && newest->lsn > n->replay_lsn ? newest->lsn : n->replay_lsn;
    return (struct progress){.lsn = n->timeline == t->timeline ? lsn : 0,
                             .flushed_at = n->fresh_at,
                             .inserted_at = n->complete_at,
                             .clock_at = now + MIN(n->skew.least, 0)};
}

/* One replica is checked against the cutoffs of one read. */
struct check {
    const struct topology *topo;
    const struct progress *at;
    const struct wal_facts *wal;
    struct shortfall lacks;
};

/* The first cutoff that the replica is known to miss gives the reason, or else the first pending
 * one. RR_POSITION names no commits, so it yields to every other reason. */
static void add_result(struct shortfall *s, struct cutoff_result r, enum route_reason reason)
{
    if (r.state >= CUTOFF_BEHIND && s->commits.state < CUTOFF_BEHIND)
        s->reason = reason == RR_POSITION ? RR_RECENT : reason;
    else if (cutoff_is_pending(r.state) && (s->reason == RR_NONE || s->reason == RR_POSITION))
        s->reason = r.stream_at ? RR_POSITION : reason;
    cutoff_merge(&s->commits, &r);
}

static void need_sample(struct shortfall *s, enum route_reason reason)
{
    add_result(s, (struct cutoff_result){.state = CUTOFF_BEHIND}, reason);
    s->needs_sample = true;
}

static inline void need_position(struct check *k, lsn_t lsn, enum route_reason reason)
{
    if (lsn > k->at->lsn)
        add_result(&k->lacks, cutoff_check((struct cutoff){.lsn = lsn}, k->at, k->wal), reason);
}

/* The manager's fresh_at allows for flush_covers already. */
static inline void need_moment(struct check *k, usec_t moment, bool unflushed,
                               enum route_reason reason)
{
    if (!moment || (unflushed ? k->at->inserted_at : k->at->flushed_at) > moment)
        return;
    const struct cutoff c = {.moment = moment,
                             .unflushed = unflushed || !k->topo->sample.flush_covers};
    add_result(&k->lacks, cutoff_check(c, k->at, k->wal), reason);
}

/* An open transaction that has written leaves the bound of what the primary has shown unflushed, but
 * only until the next commit. */
static void need_shown(struct check *k, const struct demand *d, int node)
{
    const struct read_cutoffs *c = &d->cutoffs;
    /* A session that is confined to replicas gets by with what those have received. */
    const bool has_bound = k->topo->covers_acknowledged || d->replica_only;
    if (!c->shown_at)
        return;
    const struct cutoff shown = {
        .moment = c->shown_at, .shown = true, .unflushed = !k->topo->sample.flush_covers};
    struct wal_facts wal = *k->wal;
    wal.flushes_soon = c->awaits_flush && !shown.unflushed;
    if (LIKELY(c->shown_proof == SHOWN_BY_PRIMARY))
        add_result(&k->lacks, cutoff_check(shown, k->at, &wal), RR_POSITION);
    else if ((!has_bound || k->topo->nodes[node].covers_at <= c->shown_at) &&
             (c->shown_proof == SHOWN_BY_REPLICAS || k->at->flushed_at <= c->shown_at))
        need_sample(&k->lacks, RR_POSITION);
}

static void need_past(struct check *k, const struct freshness *f, int node,
                      const struct read_cutoffs *cutoffs)
{
    const usec_t seen_write_at = cutoffs->seen_write_at;
    const usec_t used_primary_at = f->dirty ? f->dirty_since : 0;
    const bool unflushed = f->dirty_async || f->notified;
    struct wal_facts wal = *k->wal;
    wal.flushes_soon = cutoffs->awaits_flush;
    if (f->saw_unflushed)
        add_result(
            &k->lacks,
            cutoff_check((struct cutoff){.moment = used_primary_at, .shown = true}, k->at, &wal),
            RR_DIRTY);
    struct check inferred = *k;
    need_moment(k, used_primary_at, unflushed || f->async_of_others, RR_DIRTY);
    wal.flushes_soon &= f->flush_expected;
    add_result(&k->lacks,
               cutoff_check((struct cutoff){.lsn = freshness_needed(f, k->topo, node, f->lsn)},
                            k->at, &wal),
               RR_FLOOR);
    if (!seen_write_at || !k->wal->commits.seen)
        return;
    /* The flushed part of the past and the inferred writes together are as good as all of it. */
    need_moment(&inferred, seen_write_at, true, RR_RECENT);
    need_moment(&inferred, used_primary_at, unflushed, RR_DIRTY);
    need_position(&inferred, freshness_needed(f, k->topo, node, f->lsn - f->others_bytes),
                  RR_FLOOR);
    if (inferred.lacks.commits.state <= k->lacks.commits.state)
        *k = inferred;
}

/* An open read keeps the session on its replica until that replica's position is known. A position
 * of the primary would bound the read too, but as a minimum LSN it could exclude every replica. */
static void need_session(struct check *k, const struct demand *d, int node)
{
    const struct freshness *f = d->session;
    const bool is_comparable = !f->lsn || f->timeline == k->topo->timeline;
    if (is_comparable && (f->dirty || f->lsn > k->at->lsn))
        need_past(k, f, node, &d->cutoffs);
    if (!freshness_allows(f, k->topo, node))
        need_sample(&k->lacks, RR_OPEN);
    if (!is_comparable && !freshness_has(f, k->topo, node))
        need_sample(&k->lacks, RR_FLOOR);
}

/* A session's position also rises by a read on the primary, and at level global by every read. */
static enum route_reason reason_of_past(const struct demand *d, const struct shortfall *s)
{
    if (cutoff_is_pending(s->commits.state))
        return d->only_reads ? RR_POSITION : s->reason;
    if (d->is_global)
        return RR_RECENT;
    return d->only_reads ? RR_FLOOR : s->reason;
}

static struct shortfall missing_commits(const struct demand *d, const struct topology *t, int node,
                                        const struct progress *at, const struct wal_facts *wal)
{
    struct check k = {.topo = t, .at = at, .wal = wal};
    need_moment(&k, d->cutoffs.tables.flushed_at, false, RR_RECENT);
    need_moment(&k, d->cutoffs.tables.inserted_at, true, RR_RECENT);
    /* A statement that looks like a write to the read's tables mostly is one. */
    if (k.lacks.commits.state == CUTOFF_LIKELY)
        k.lacks.commits.state = CUTOFF_UNKNOWN;
    need_position(&k, d->cutoffs.streamed, RR_RECENT);
    need_shown(&k, d, node);
    if (d->follows_session)
        need_session(&k, d, node);
    if (d->bounded && (at->flushed_at == 0 || at->flushed_at < d->oldest))
        need_sample(&k.lacks, RR_BOUND);
    if (k.lacks.reason == RR_DIRTY || k.lacks.reason == RR_FLOOR)
        k.lacks.reason = reason_of_past(d, &k.lacks);
    return k.lacks;
}

/* Returns the part of a replica's progress that its clock has passed too. */
static struct progress within_clock(const struct progress *at, const struct positions *primary)
{
    const lsn_t passed = positions_reached_by(primary, at->clock_at);
    return (struct progress){.lsn = MIN(at->lsn, passed),
                             .flushed_at = MIN(at->flushed_at, at->clock_at),
                             .inserted_at = MIN(at->inserted_at, at->clock_at)};
}

struct shortfall demand_of_replica(const struct demand *d, const struct topology *t, int node,
                                   const struct progress *at, const struct wal_facts *wal)
{
    BUG_ON(node < 0 || node >= t->n_nodes);
    const struct shortfall s = missing_commits(d, t, node, at, wal);
    const usec_t timed_at = d->cutoffs.timed_at;
    if (LIKELY(!timed_at) || at->clock_at >= timed_at || s.commits.state >= CUTOFF_BEHIND)
        return s;
    if (wal->primary) {
        const struct progress passed = within_clock(at, wal->primary);
        const struct shortfall older = missing_commits(d, t, node, &passed, wal);
        if (older.commits.state < CUTOFF_BEHIND)
            return older;
    }
    return (struct shortfall){.commits.state = CUTOFF_BEHIND,
                              .reason = RR_CLOCK,
                              .ready_at = timed_at - t->nodes[node].skew.least};
}

/* Checks that all commits which the session has read on replicas are visible on the primary, where
 * they are visible up to the LSN `visible`. The session has read no further than the replica's
 * position after the read, nor than the primary's at that moment. The first is the lower one, but
 * may lie inside a WAL record. If `visible` may not cover that record, the second one decides. */
static struct cutoff_result check_seen(const struct freshness *f, lsn_t visible,
                                       const struct wal_facts *wal)
{
    const struct cutoff by_replica = {.lsn = f->seen_upto}, by_primary = {.moment = f->seen_at};
    const struct progress at = {.lsn = visible};
    if (!f->seen_upto)
        return cutoff_check(by_primary, &at, wal);
    if (visible < f->seen_upto || position_covers(visible, f->seen_upto))
        return cutoff_check(by_replica, &at, wal);
    const struct cutoff_result r =
        cutoff_check(by_replica, &(struct progress){.lsn = f->seen_upto - 1}, wal);
    return r.state < CUTOFF_BEHIND ? r : cutoff_check(by_primary, &at, wal);
}

struct shortfall demand_of_primary(const struct demand *d, lsn_t visible,
                                   const struct wal_facts *wal)
{
    const struct freshness *f = d->session;
    struct shortfall s = {0};
    if (freshness_shown(f) || !d->follows_session)
        return s;
    /* The tables that the session of a token has read are not known. */
    if (f->seen || !wal->commits.seen) {
        need_sample(&s, RR_SHOWN);
        return s;
    }
    const struct cutoff_result r = check_seen(f, visible, wal);
    add_result(&s, r, RR_SHOWN);
    s.needs_sample = r.state >= CUTOFF_BEHIND && !cutoff_stream_keeps_up(wal);
    return s;
}
