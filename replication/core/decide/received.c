#include "received.h"

#include "replication/base/bug.h"
#include "replication/core/observe/replica_timeline.h"

/* All of one look at the cluster. */
struct look {
    const struct view *v;
    const struct topology *t;
    uint32_t timeline;
    /* The last primary, or -1. */
    int primary;
    /* The nodes whose positions count: replicas of that timeline, and the primary if it answers. */
    uint64_t witnesses;
};

/* No commit before `at` that a failover can keep lies beyond `lsn`. at is 0 if that is not known. */
struct bound {
    usec_t at;
    lsn_t lsn;
};

static bool is_of_cluster(const struct view_node *n, const struct topology *t)
{
    return view_of_cluster(n, t->system_identifier) && view_may(n, MARK_TESTIFY);
}

static uint32_t newest_timeline(const struct view *v, const struct topology *t)
{
    uint32_t newest = t->timeline;
    for (int i = 0; i < v->n_nodes; i++)
        if (is_of_cluster(&v->nodes[i], t) && v->nodes[i].timeline > newest)
            newest = v->nodes[i].timeline;
    return newest;
}

/* A process without a journal that finds no primary takes a node that it has never reached for it. */
static int last_primary(const struct view *v, const struct decide_memory *m)
{
    for (int i = 0; !m->writer[0] && i < v->n_nodes; i++)
        if (!v->nodes[i].seen && v->nodes[i].health.verdict == HEALTH_DOWN)
            return i;
    return view_find(v, m->writer);
}

static uint64_t find_witnesses(const struct look *l)
{
    uint64_t witnesses = 0;
    for (int i = 0; i < l->v->n_nodes; i++) {
        const struct view_node *n = &l->v->nodes[i];
        if (is_of_cluster(n, l->t) && n->timeline == l->timeline && !n->obs.unread_wal &&
            n->health.verdict != HEALTH_DOWN &&
            (n->obs.role == ROLE_REPLICA || n->health.verdict == HEALTH_OK))
            witnesses |= BIT(i);
    }
    return witnesses;
}

/* The received WAL may end within a record, which is never replayed and is no commit. */
static lsn_t last_record_end(const struct view *v, int i)
{
    const struct observation *o = &v->nodes[i].obs;
    return o->torn_lsn && o->torn_lsn == o->receive_lsn ? o->replay_lsn : view_position(v, i);
}

static struct bound bound_of(const struct view *v, uint64_t nodes)
{
    struct bound b = {0};
    for (int i = 0; i < v->n_nodes; i++) {
        if (!(nodes & BIT(i)))
            continue;
        if (!b.at || v->nodes[i].obs.position_at < b.at)
            b.at = v->nodes[i].obs.position_at;
        if (last_record_end(v, i) > b.lsn)
            b.lsn = last_record_end(v, i);
    }
    return b;
}

/* The replicas that were asked last give the newest bound. */
static struct bound bound_of_quorum(const struct look *l, const struct quorum_record *record)
{
    const struct view *v = l->v;
    struct bound best = {0};
    for (int first = 0; first < v->n_nodes; first++) {
        uint64_t nodes = 0;
        for (int i = 0; i < v->n_nodes; i++)
            if (i != l->primary && v->nodes[i].obs.position_at >= v->nodes[first].obs.position_at)
                nodes |= l->witnesses & BIT(i);
        const struct bound b = bound_of(v, nodes);
        if (b.at > best.at && quorum_revoked(record, v, nodes))
            best = b;
    }
    return best;
}

/* Returns true if node i, which is no witness, has no commit that a failover would keep. While the
 * primary is in office, a silent node may be that primary at work, or its successor. */
static bool adds_nothing(const struct look *l, int i)
{
    const struct view_node *n = &l->v->nodes[i];
    if (n->health.verdict == HEALTH_OK)
        return !is_of_cluster(n, l->t) || replica_timeline_precedes(l->v, i, l->timeline);
    if (l->t->writer != TOPO_NO_WRITER)
        return false;
    if (i == l->primary)
        return n->health.verdict != HEALTH_UNKNOWN;
    const bool failed_earlier =
        l->primary >= 0 && n->health.since < l->v->nodes[l->primary].health.last_ok;
    return n->health.verdict == HEALTH_DOWN &&
           (n->health.reason == HEALTH_REFUSED || failed_earlier);
}

static struct bound newest_bound(const struct look *l, const struct quorum_record *record)
{
    if (quorum_revoked(record, l->v, UINT64_MAX))
        return bound_of_quorum(l, record);
    /* After a yield the primary alone is known to have commits, and no failover gives them up. */
    if (quorum_yielded(record) && (l->primary < 0 || !(l->witnesses & BIT(l->primary))))
        return (struct bound){0};
    for (int i = 0; i < l->v->n_nodes; i++)
        if (!(l->witnesses & BIT(i)) && !adds_nothing(l, i))
            return (struct bound){0};
    return bound_of(l->v, l->witnesses);
}

static bool covers_acknowledged(const struct look *l, const struct quorum_record *record,
                                struct bound b, usec_t held_since)
{
    if (quorum_revoked(record, l->v, UINT64_MAX))
        return true;
    if (l->primary < 0)
        return false;
    const struct observation *last = &l->v->nodes[l->primary].obs;
    return (l->witnesses & BIT(l->primary)) ||
           (held_since && last->position_at > held_since && last->flush_lsn <= b.lsn);
}

void received_follow(struct received *r, const struct view *v, const struct decide_memory *m,
                     struct topology *t, usec_t now)
{
    BUG_ON(t->n_nodes != v->n_nodes);
    const uint32_t newest = newest_timeline(v, t);
    struct look l = {.v = v,
                     .t = t,
                     .timeline = t->timeline ? t->timeline : newest,
                     .primary = last_primary(v, m)};
    l.witnesses = find_witnesses(&l);
    /* Another tanist may already write on a later timeline. */
    const struct bound b = newest == l.timeline ? newest_bound(&l, &m->quorum) : (struct bound){0};
    if (t->held_until != USEC_NEVER && !t->switchover_since)
        r->held_since = 0;
    else if (!r->held_since)
        r->held_since = now;
    const bool covered = r->covers_acknowledged;
    if (b.at)
        r->covers_acknowledged = covers_acknowledged(&l, &m->quorum, b, r->held_since);
    t->covers_acknowledged = r->covers_acknowledged;
    /* A lower bound holds for all earlier moments, too. */
    if (r->timeline != l.timeline || r->system_identifier != t->system_identifier ||
        covered != r->covers_acknowledged || (b.at && b.lsn < lag_history_newest(&r->bounds)))
        lag_history_reset(&r->bounds);
    r->timeline = l.timeline;
    r->system_identifier = t->system_identifier;
    if (b.at)
        lag_history_add(&r->bounds, b.at, b.lsn);
    for (int i = 0; i < t->n_nodes; i++) {
        struct topo_node *n = &t->nodes[i];
        n->covers_at = n->timeline == l.timeline ? lag_fresh_at(&r->bounds, n->replay_lsn) : 0;
    }
}
