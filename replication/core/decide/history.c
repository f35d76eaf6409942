#include "history.h"

#include <string.h>
#include <sys/param.h>

#include "alias.h"
#include "decide_private.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/observe/manager_signs.h"

/* ---- the rule ---- */

/* Returns how many bytes of acknowledged WAL a primary may lack. */
static uint64_t loss_allowed(const struct decide_policy *p)
{
    if (p->mode == FAILOVER_FOLLOW)
        return UINT64_MAX;
    return p->quorum.k ? 0 : p->failover_max_lag;
}

lsn_t history_acknowledged(const struct view *v, const struct decide_memory *m)
{
    const struct acknowledged *a = &v->acknowledged;
    const bool same = a->system_identifier == m->system_identifier && a->timeline == m->timeline;
    const lsn_t replicas =
        acknowledged_on_replicas(v, view_find(v, m->writer), m->system_identifier, m->timeline);
    return MAX(MAX(m->writer_lsn, replicas), same ? a->lsn : 0);
}

/* Two promotions may choose the same number. Their timelines are told apart by where they began. A descendant that was restored to
 * an earlier position has no WAL of either. */
static bool begins_like(const struct timeline_history *descendant, const struct timeline_history *h)
{
    lsn_t begin = 0, end = 0;
    if (h->n == 0)
        return true;
    const struct timeline_fork *parent = &h->forks[h->n - 1];
    return timeline_fork_point(descendant, parent->timeline, &begin) &&
           (begin == parent->end ||
            (begin < parent->end && timeline_fork_point(descendant, h->timeline, &end) &&
             end == begin));
}

bool history_is_known(const struct view *v, int i, uint32_t timeline)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    return n->timeline <= timeline || n->obs.lineage.timeline == n->timeline ||
           (n->obs.promoted_lsn && n->timeline == timeline + 1);
}

lsn_t history_shared(const struct view *v, int i, uint32_t timeline)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct observation *o = &v->nodes[i].obs;
    lsn_t end = 0;
    if (v->nodes[i].timeline <= timeline)
        return v->nodes[i].timeline == timeline ? o->flush_lsn : 0;
    if (o->lineage.timeline != v->nodes[i].timeline)
        return history_is_known(v, i, timeline) ? o->promoted_lsn : 0;
    if (v->lineage.timeline == timeline && !begins_like(&o->lineage, &v->lineage))
        return 0;
    return timeline_fork_point(&o->lineage, timeline, &end) ? end : 0;
}

bool history_may_precede(const struct view *v, const struct decide_memory *m, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    if (n->timeline >= m->timeline || view_followers(v, i) > 0)
        return false;
    if (v->lineage.timeline != m->timeline || n->obs.lineage.timeline != n->timeline)
        return true;
    return timeline_is_ancestor(&v->lineage, n->timeline) &&
           begins_like(&v->lineage, &n->obs.lineage);
}

static bool is_within(lsn_t has, lsn_t of, uint64_t allowed)
{
    return has >= of || of - has <= allowed;
}

bool history_suffices(const struct view *v, const struct decide_memory *m,
                      const struct decide_policy *p, int i)
{
    return is_within(history_shared(v, i, m->timeline), history_acknowledged(v, m),
                     loss_allowed(p));
}

/* ---- marks ---- */

const struct history_mark *history_mark_of(const struct decide_memory *m, const char *node)
{
    for (int k = 0; k < m->n_marks; k++)
        if (strcmp(m->marks[k].node, node) == 0)
            return &m->marks[k];
    return NULL;
}

static void put_mark(struct decide_memory *m, const char *node, struct history_mark mark)
{
    (void)str_copy(mark.node, sizeof(mark.node), node);
    const struct history_mark *old = history_mark_of(m, mark.node);
    if (old) {
        m->marks[old - m->marks] = m->marks[m->n_marks - 1];
        m->marks[--m->n_marks] = (struct history_mark){0};
    }
    /* The marks of nodes that have left the view are removed first, so there is room. */
    if (mark.history != HISTORY_SHARED && m->n_marks < TOPO_NODES_MAX)
        m->marks[m->n_marks++] = mark;
}

void history_set_mark(struct decide_memory *m, const char *node, enum node_history history,
                      lsn_t lsn)
{
    put_mark(m, node, (struct history_mark){.history = history, .lsn = lsn});
}

void history_mark_lost_target(struct decide_memory *m, const char *node)
{
    put_mark(m, node, (struct history_mark){.history = HISTORY_PROMOTED, .timeline = m->timeline});
}

/* HISTORY_UNCOMPARED says only that a comparison is due, so any finding replaces it. */
static bool is_judged(const struct decide_memory *m, const char *node)
{
    const struct history_mark *mark = history_mark_of(m, node);
    return mark && mark->history != HISTORY_UNCOMPARED;
}

void history_admit(struct decide_memory *m, const char *node)
{
    if (is_judged(m, node))
        history_set_mark(m, node, HISTORY_SHARED, 0);
}

void history_refuse_newer(struct decide_memory *m, const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const uint32_t kept = v->nodes[primary].timeline;
    for (int i = 0; i < v->n_nodes && kept < m->timeline; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!n->found && !view_is_refused(n) && (!n->seen || n->timeline > kept))
            history_set_mark(m, n->name, view_is_protected(n) ? HISTORY_DIVERGED : HISTORY_PROMOTED,
                             0);
    }
}

/* A replica that has missed a takeover may still ask the lost site for WAL, which can have the new
 * timeline's number. Returns the mark of its source then, else NULL. */
static const struct history_mark *abandoned_source(const struct view *v,
                                                   const struct decide_memory *m, int i)
{
    if (m->n_marks == 0 || is_judged(m, m->writer))
        return NULL;
    /* HISTORY_PROMOTED would not protect the commits that the replica gets there. */
    const struct history_mark *own = history_mark_of(m, v->nodes[i].name);
    if (own && own->history != HISTORY_UNCOMPARED && own->history != HISTORY_PROMOTED)
        return NULL;
    for (int hops = 0; hops < v->n_nodes && i >= 0 && v->nodes[i].obs.role == ROLE_REPLICA &&
                       strcmp(v->nodes[i].name, m->writer) != 0;
         hops++) {
        i = view_pointed_at(v, i);
        const struct history_mark *mark = i < 0 ? NULL : history_mark_of(m, v->nodes[i].name);
        if (mark && mark->history == HISTORY_ABANDONED)
            return mark;
    }
    return NULL;
}

/* The replica has replayed WAL that it did not have at `time`. */
static bool has_extended_since(const struct view_node *n, usec_t time)
{
    return n->extended_after && n->extended_after >= time;
}

/* Replica i was seen to replay WAL that the announced primary wrote after it came back from a snapshot. A failover may be the first to
 * see that, when it has detached the replica. */
static bool has_followed_snapshot(const struct view *v, const struct decide_memory *m, int i)
{
    const struct history_mark *of = history_mark_of(m, m->writer);
    const int primary = of && of->history == HISTORY_DIVERGED ? view_find(v, m->writer) : -1;
    if (primary < 0)
        return false;
    const struct view_node *n = &v->nodes[i], *a = &v->nodes[primary];
    const int source = view_source(v, i);
    return a->obs.role == ROLE_PRIMARY && n->obs.role == ROLE_REPLICA &&
           n->timeline == a->timeline && n->obs.replay_lsn > of->lsn &&
           has_extended_since(n, a->incarnation_since) &&
           (source < 0 ? n->followed_primary : source == primary);
}

void history_mark_nodes(struct view *v, const struct decide_memory *m)
{
    for (int i = 0; i < v->n_nodes; i++) {
        const struct history_mark *mark = history_mark_of(m, v->nodes[i].name);
        v->nodes[i].history = mark ? mark->history : HISTORY_SHARED;
        if (abandoned_source(v, m, i))
            v->nodes[i].history = HISTORY_ABANDONED;
        else if (has_followed_snapshot(v, m, i) && !is_judged(m, v->nodes[i].name))
            v->nodes[i].history = HISTORY_DIVERGED;
    }
}

static bool answers_as_primary(const struct view_node *n, const struct decide_memory *m)
{
    return view_of_cluster(n, m->system_identifier) && decide_answers(n) &&
           n->obs.role == ROLE_PRIMARY;
}

/* A replica with other WAL of the same timeline also streams, but its replay stays at `end`, where that WAL ends. */
static bool replays_from(const struct view *v, int i, int primary, lsn_t end)
{
    const struct view_node *n = &v->nodes[i], *w = &v->nodes[primary];
    return n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA && n->obs.streaming &&
           n->obs.system_identifier == w->obs.system_identifier && n->timeline == w->timeline &&
           (n->obs.replay_lsn > end || n->obs.replay_lsn == w->obs.flush_lsn);
}

/* Returns true if node i is known to have no more than `allowed` bytes of WAL that the primary lacks. */
static bool is_expendable(const struct view *v, int i, int primary, uint64_t allowed)
{
    const struct view_node *n = &v->nodes[i], *w = &v->nodes[primary];
    if (!n->seen || n->obs.unread_wal)
        return false;
    if (n->obs.system_identifier != w->obs.system_identifier || alias_of(v, i, primary))
        return true;
    if (n->timeline >= w->timeline)
        return n->timeline == w->timeline && n->obs.role == ROLE_REPLICA &&
               (n->obs.streaming || is_within(w->obs.flush_lsn, view_position(v, i), allowed));
    return is_within(history_shared(v, primary, n->timeline), view_position(v, i), allowed);
}

/* Replica i has replayed more than the primary has under the same timeline number, and gets no WAL from it. */
static bool is_past_twin(const struct view *v, int i, int primary)
{
    const struct view_node *n = &v->nodes[i], *w = &v->nodes[primary];
    int source = i;
    for (int hops = 0; hops < v->n_nodes && source >= 0 && source != primary; hops++)
        source = view_upstream(v, source);
    return source != primary && view_of_cluster(n, w->obs.system_identifier) &&
           n->obs.role == ROLE_REPLICA && n->timeline == w->timeline &&
           n->obs.replay_lsn > w->obs.flush_lsn;
}

int history_twin_behind(const struct view *v, int i, int primary)
{
    BUG_ON(i < 0 || i >= v->n_nodes || primary < 0 || primary >= v->n_nodes);
    const uint32_t timeline = v->nodes[primary].timeline;
    if (v->nodes[i].found || v->nodes[i].timeline != timeline)
        return -1;
    for (int hops = 0; hops < v->n_nodes && v->nodes[i].obs.role == ROLE_REPLICA; hops++) {
        i = view_source(v, i);
        if (i < 0 || i == primary)
            return -1;
        if (v->nodes[i].obs.role == ROLE_PRIMARY && v->nodes[i].timeline == timeline)
            return i;
    }
    return -1;
}

void history_refuse_twins(struct decide_memory *m, const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!n->found && !view_is_refused(n) && is_past_twin(v, i, primary))
            history_set_mark(m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
    }
}

void history_protect(struct decide_memory *m, const struct view *v, const struct decide_policy *p,
                     int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    history_admit(m, v->nodes[primary].name);
    for (int i = 0; i < v->n_nodes && p->mode != FAILOVER_FOLLOW; i++) {
        const struct view_node *n = &v->nodes[i];
        if (i != primary && !n->found && !history_mark_of(m, n->name) &&
            !is_expendable(v, i, primary, p->failover_max_lag))
            history_set_mark(m, n->name, HISTORY_UNVERIFIED, 0);
    }
}

uint64_t history_endangered(const struct view *v, const struct decide_memory *m)
{
    const int primary = view_find(v, m->writer);
    const struct history_mark *own = history_mark_of(m, m->writer);
    uint64_t replicas = 0;
    if (primary < 0 || !own || own->history != HISTORY_DIVERGED)
        return 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct observation *o = &v->nodes[i].obs;
        const bool has_more = view_position(v, i) > own->lsn && o->replay_lsn <= m->writer_lsn &&
                              !replays_from(v, i, primary, UINT64_MAX);
        if (has_more && view_pointed_at(v, i) == primary)
            replicas |= BIT(i);
    }
    return replicas & view_ready(v, primary);
}

/* ---- judging ---- */

/* What the rules look at. */
struct trial {
    struct decide_memory *m;
    const struct view *v;
    const struct decide_policy *p;
    int announced;
    /* The announced node was last seen as the primary of its timeline, and is not refused. */
    bool rightful;
    bool all_asked;
};

/* Returns true if a primary of `timeline` was replaced before the restart for which `due` is the mark. */
static bool was_replaced_before(const struct trial *t, uint32_t timeline,
                                const struct history_mark *due)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    lsn_t fork = 0;
    return timeline < due->timeline ||
           (t->rightful && timeline < a->timeline &&
            timeline_fork_point(&a->obs.lineage, timeline, &fork) && fork < due->lsn);
}

/* Returns true if node i is known to have none of the WAL that a primary lost when it started again at due->lsn. */
static bool is_compared(const struct trial *t, int i, const struct history_mark *due)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (!n->seen || n->obs.sent_at < a->incarnation_since)
        return n->disk_timeline && n->disk_read_at >= a->incarnation_since &&
               was_replaced_before(t, n->disk_timeline, due);
    if (n->obs.system_identifier != t->m->system_identifier || alias_of(t->v, i, t->announced) ||
        n->timeline < due->timeline)
        return true;
    if (n->obs.role == ROLE_PRIMARY)
        return was_replaced_before(t, n->timeline, due);
    if (n->obs.role != ROLE_REPLICA || n->obs.unread_wal)
        return false;
    /* WAL that it has received and does not replay may be that of an earlier snapshot. */
    if (n->obs.replay_lsn <= due->lsn && n->obs.receive_lsn <= n->obs.replay_lsn)
        return true;
    const int source = view_upstream(t->v, i);
    if (!t->rightful || (source >= 0 && history_mark_of(t->m, t->v->nodes[source].name)))
        return false;
    return n->timeline == a->timeline && (has_extended_since(n, a->incarnation_since) ||
                                          replays_from(t->v, i, t->announced, UINT64_MAX));
}

/* Marks each node that may have other WAL of `timeline` after `start` than the announced primary has. A node that was last seen on an
 * earlier timeline may have been rewound or repointed since. */
static bool mark_uncompared(const struct trial *t, uint32_t timeline, lsn_t start)
{
    bool marked = false;
    for (int i = 0; i < t->v->n_nodes && t->p->mode != FAILOVER_FOLLOW; i++) {
        const struct view_node *n = &t->v->nodes[i];
        const struct history_mark *old = history_mark_of(t->m, n->name);
        if (i == t->announced || n->found)
            continue;
        /* etcd does not record which nodes have followed the primary, and a new member has no journal that does. */
        const bool was_behind = n->timeline < timeline && (n->timeline || !t->p->coordinated);
        const struct history_mark due = {
            .history = HISTORY_UNCOMPARED, .lsn = start, .timeline = was_behind ? timeline : 0};
        if (old && old->history == HISTORY_PROMOTED && old->lsn > start)
            history_set_mark(t->m, n->name, HISTORY_DIVERGED, old->lsn);
        else if (!old && !is_compared(t, i, &due))
            put_mark(t->m, n->name, due);
        else
            continue;
        marked = true;
    }
    return marked;
}

/* A snapshot looks like any restart if only the nodes that are away know better. */
static bool judge_restart(const struct trial *t)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    if (!t->rightful || !t->m->writer_start || t->m->writer_start == a->obs.postmaster_start)
        return false;
    lsn_t start = acknowledged_before_start(&a->obs);
    /* The primary tells only its last start. The snapshot may have come back at an earlier one, which no leader has judged.
     * A daemon that is alone has journaled each start that it served. */
    const bool missed =
        a->previous_start ? a->previous_start != t->m->writer_start : t->p->coordinated;
    if (!start || (missed && t->m->writer_lsn < start))
        start = t->m->writer_lsn;
    return mark_uncompared(t, t->m->timeline, start);
}

/* A replica was promoted before it was compared. Now it is the other nodes that may have what the primary lacks. */
static bool pass_mark_on(const struct trial *t)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    const struct history_mark *own = history_mark_of(t->m, a->name);
    if (!own || own->history != HISTORY_UNCOMPARED || !answers_as_primary(a, t->m))
        return false;
    const lsn_t start = own->lsn;
    const lsn_t fork = history_shared(t->v, t->announced, t->m->timeline - 1);
    history_set_mark(t->m, a->name, HISTORY_SHARED, 0);
    if (!fork || fork > start)
        (void)mark_uncompared(t, 0, start);
    return true;
}

/* A site that was given up may have gone on unseen, and none of its commits is expendable. */
static bool is_verified(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if (view_is_remote(t->v, t->announced, i))
        return n->obs.role == ROLE_REPLICA &&
               n->obs.sent_at > t->v->nodes[t->announced].primary_since &&
               n->timeline == t->m->timeline && is_expendable(t->v, i, t->announced, 0);
    const int target = view_find(t->v, t->m->target);
    return !view_is_remote(t->v, target, i) &&
           is_expendable(t->v, i, t->announced, t->p->failover_max_lag);
}

/* Node i has replayed WAL from the primary, or from a replica of it. A timeline number proves nothing, because another history may
 * have the same one. Neither does a replay position that grows, because the WAL may come from the node's own disk. */
static bool has_rejoined(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const int source = view_upstream(t->v, i);
    const bool extended = has_extended_since(n, n->upstream_since);
    return t->rightful && (source < 0 || !is_judged(t->m, t->v->nodes[source].name)) &&
           replays_from(t->v, i, t->announced, extended ? 0 : UINT64_MAX);
}

static bool has_ended(const struct trial *t, const struct history_mark *mark)
{
    const int i = view_find(t->v, mark->node);
    if (i < 0)
        return !t->v->looking && t->m->n_marks > TOPO_NODES_MAX - t->v->n_nodes;
    const struct view_node *n = &t->v->nodes[i];
    if (mark->history == HISTORY_ABANDONED)
        return view_upstream(t->v, i) >= 0 && has_rejoined(t, i);
    if (i == t->announced)
        return mark->history != HISTORY_DIVERGED && answers_as_primary(n, t->m) &&
               n->timeline == t->m->timeline;
    if (mark->history == HISTORY_UNCOMPARED)
        return is_compared(t, i, mark);
    if (mark->history == HISTORY_UNVERIFIED)
        return t->rightful && is_verified(t, i);
    /* Neither a lost target nor its substitute was promoted, so the node is a candidate again. */
    if (mark->timeline && mark->timeline == t->m->timeline && n->timeline == mark->timeline &&
        n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA)
        return true;
    /* A snapshot that was admitted may lack the recorded position, and cannot get there while its quorum waits for this node. */
    return has_rejoined(t, i) && (n->obs.replay_lsn >= t->m->writer_lsn ||
                                  replays_from(t->v, i, t->announced, UINT64_MAX));
}

/* Patroni compares the nodes itself, and holds a lease for the one that it has chosen. */
static bool is_patronis(const struct trial *t, const struct view_node *n)
{
    return t->p->mode == FAILOVER_FOLLOW &&
           (n->patroni_leader || strcmp(n->obs.manager, "Patroni") == 0);
}

/* Node i is a primary on a newer timeline, and not the announced one. */
static bool is_copy(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (decide_is_target(t->m, n))
        return false;
    const bool beside = t->rightful && n->primary_since && a->obs.sent_at > n->primary_since;
    if (t->p->mode == FAILOVER_FOLLOW)
        return beside && manager_is_service(a->obs.manager);
    return beside || n->drained ||
           (t->all_asked && !t->p->deliberate && !history_suffices(t->v, t->m, t->p, i));
}

/* Node i is a primary whose timeline has the number of the announced one's, and other WAL: the timelines begin differently, or both
 * servers have run at once. When the node runs as a replica, nothing shows that any more. */
static bool is_twin(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (!t->rightful || t->p->mode == FAILOVER_FOLLOW || n->timeline != t->m->timeline)
        return false;
    if (n->obs.lineage.timeline == n->timeline && a->obs.lineage.timeline == a->timeline &&
        !begins_like(&n->obs.lineage, &a->obs.lineage))
        return true;
    return n->obs.postmaster_start != t->m->writer_start &&
           a->obs.postmaster_start == t->m->writer_start && a->obs.sent_at > n->incarnation_since &&
           n->obs.sent_at > a->incarnation_since;
}

/* The node has left the announced timeline at `fork` (0: not known). If it was to be compared with a restarted primary, and may have
 * WAL from after that start, it stays protected. So does a far node, whose site may have a leader of its own. */
static void mark_promoted(const struct trial *t, int i, lsn_t fork)
{
    const char *name = t->v->nodes[i].name;
    const struct history_mark *due = history_mark_of(t->m, name);
    const bool has_more =
        (due && (!fork || fork > due->lsn)) || view_is_remote(t->v, t->announced, i);
    history_set_mark(t->m, name, has_more ? HISTORY_DIVERGED : HISTORY_PROMOTED, fork);
}

/* A former primary has at least the WAL up to the fork, unless it came back from a snapshot. */
static bool is_former_set_back(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    lsn_t fork = 0;
    return t->rightful && t->p->mode != FAILOVER_FOLLOW && n->obs.sent_at > a->primary_since &&
           timeline_fork_point(&a->obs.lineage, n->timeline, &fork) && n->obs.flush_lsn < fork;
}

/* The announced primary descends from another timeline with the number of node i's. A failover has then compared positions of two
 * histories, and node i may have far more than was reported as lost. */
static bool is_former_twin(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    return t->rightful && t->p->mode != FAILOVER_FOLLOW && n->obs.lineage.timeline == n->timeline &&
           a->obs.lineage.timeline == a->timeline &&
           timeline_is_ancestor(&a->obs.lineage, n->timeline) &&
           !begins_like(&a->obs.lineage, &n->obs.lineage);
}

/* The primary may be refused before a replica has answered, and the journal's position may be old. A replica that stands still beyond
 * all WAL of that primary has the acknowledged history. */
static bool learn_from_replica(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (a->history != HISTORY_DIVERGED || !view_of_cluster(n, t->m->system_identifier) ||
        n->obs.role != ROLE_REPLICA || n->timeline != t->m->timeline || is_judged(t->m, n->name))
        return false;
    if (has_extended_since(n, a->incarnation_since))
        return false;
    /* A replica that streams from the primary may be ahead of it only because it was asked later. */
    const bool sender_has_less = n->obs.latest_end_lsn && n->obs.latest_end_lsn < n->obs.replay_lsn;
    if (view_upstream(t->v, i) == t->announced && a->obs.position_at < n->obs.received_at &&
        !sender_has_less)
        return false;
    if (n->obs.replay_lsn <= MAX(a->obs.flush_lsn, t->m->writer_lsn) ||
        view_position(t->v, i) > history_acknowledged(t->v, t->m))
        return false;
    t->m->writer_lsn = view_position(t->v, i);
    return true;
}

/* Returns the node whose WAL replica i has replayed, or -1. A replica on a newer timeline may have been repointed since. */
static int origin_of(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const bool has_left = t->rightful && !t->m->target[0] && !n->found && !n->obs.streaming &&
                          view_of_cluster(n, t->m->system_identifier) &&
                          n->obs.role == ROLE_REPLICA && n->timeline > t->m->timeline;
    for (int k = 0; has_left && k < t->v->n_nodes; k++)
        if (t->v->nodes[k].obs.role == ROLE_PRIMARY && t->v->nodes[k].timeline == n->timeline)
            return k;
    return view_upstream(t->v, i);
}

/* A replica that has replayed WAL of a refused primary has that primary's history. */
static bool judge_replica(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if (!is_judged(t->m, n->name) && has_followed_snapshot(t->v, t->m, i)) {
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
        return true;
    }
    const int source = origin_of(t, i);
    const struct history_mark *of =
        source < 0 ? NULL : history_mark_of(t->m, t->v->nodes[source].name);
    if (!of || t->v->nodes[source].obs.role != ROLE_PRIMARY || is_judged(t->m, n->name))
        return false;
    if (of->history == HISTORY_PROMOTED && n->timeline > t->m->timeline)
        history_set_mark(t->m, n->name, HISTORY_PROMOTED, 0);
    else if (of->history == HISTORY_DIVERGED &&
             (n->timeline > t->m->timeline ||
              (source == t->announced && n->obs.replay_lsn != t->m->writer_lsn &&
               replays_from(t->v, i, source, t->m->writer_lsn))))
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
    return is_judged(t->m, n->name);
}

/* A replica that was away when the primary was admitted has replayed more than the primary has, although that was asked later. */
static bool is_ahead(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    return t->rightful && t->p->mode != FAILOVER_FOLLOW && !n->found &&
           t->v->acknowledged.state == ACKNOWLEDGED_CONFIRMED &&
           view_of_cluster(n, t->m->system_identifier) && n->obs.role == ROLE_REPLICA &&
           n->timeline == a->timeline && n->obs.replay_lsn > a->obs.flush_lsn &&
           view_position_against(t->v, i, t->announced) > a->obs.flush_lsn &&
           n->obs.position_at == n->obs.sent_at && a->obs.position_at > n->obs.received_at;
}

/* A new leader may have last seen the node before the takeover. Only the primary's WAL ends a recorded mark, so none is recorded while
 * the primary is down and may need a successor. */
static bool judge_source(const struct trial *t, int i)
{
    const struct history_mark *of = abandoned_source(t->v, t->m, i);
    if (!of || !t->rightful || t->v->nodes[t->announced].health.verdict != HEALTH_OK)
        return false;
    put_mark(t->m, t->v->nodes[i].name, *of);
    return true;
}

/* A takeover may be planned before the record of an interrupted move arrives, whose order then promotes a node of the new site. That
 * node becomes the takeover's target if it has the WAL that the plan has promised. */
static bool find_late_target(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const struct history_mark *lost = history_mark_of(t->m, t->m->writer);
    if (!lost || lost->history != HISTORY_ABANDONED || t->m->target[0] || n->found || n->drained ||
        !answers_as_primary(n, t->m) || view_is_refused(n) || n->timeline <= t->m->timeline ||
        history_shared(t->v, i, lost->timeline) < lost->lsn)
        return false;
    (void)str_copy(t->m->target, sizeof(t->m->target), n->name);
    t->m->plan.n = 0;
    return true;
}

static bool follows_refused_twin(const struct trial *t, int i)
{
    const int twin = t->rightful && t->m->n_marks ? history_twin_behind(t->v, i, t->announced) : -1;
    return twin >= 0 && is_judged(t->m, t->v->nodes[twin].name);
}

static bool judge_other(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if ((is_ahead(t, i) || follows_refused_twin(t, i)) && !is_judged(t->m, n->name)) {
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
        return true;
    }
    if (!answers_as_primary(n, t->m) || is_judged(t->m, n->name))
        return false;
    if (n->timeline > t->m->timeline && is_copy(t, i))
        mark_promoted(t, i, history_shared(t->v, i, t->m->timeline));
    else if (is_twin(t, i))
        mark_promoted(t, i, 0);
    else if (n->timeline < t->m->timeline && (is_former_set_back(t, i) || is_former_twin(t, i)))
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.flush_lsn);
    return is_judged(t->m, n->name);
}

static bool judge_announced(const struct trial *t)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    const struct acknowledged *known = &t->v->acknowledged;
    const bool set_back = a->timeline == t->m->timeline && known->timeline == a->timeline &&
                          known->state == ACKNOWLEDGED_SET_BACK;
    /* A member may become the leader only after the snapshot that it has seen is down. */
    const bool was_seen = set_back && a->obs.role == ROLE_PRIMARY && t->p->mode != FAILOVER_FOLLOW;
    if (!(answers_as_primary(a, t->m) || was_seen) || is_patronis(t, a) ||
        history_mark_of(t->m, a->name))
        return false;
    const lsn_t acknowledged = history_acknowledged(t->v, t->m);
    if (set_back)
        history_set_mark(t->m, a->name, HISTORY_DIVERGED, known->kept);
    /* While the node starts, its last answer may be from before its promotion. */
    else if (a->timeline < t->m->timeline && t->p->mode != FAILOVER_FOLLOW &&
             a->health.verdict == HEALTH_OK)
        history_set_mark(t->m, a->name, HISTORY_DIVERGED, a->obs.flush_lsn);
    else if (a->timeline > t->m->timeline && !t->p->deliberate &&
             !history_suffices(t->v, t->m, t->p, t->announced))
        history_set_mark(t->m, a->name, HISTORY_PROMOTED, 0);
    else
        return false;
    /* A replica may have followed the snapshot unseen, and win the failover against one that has the lost commits. */
    if (set_back)
        (void)mark_uncompared(t, t->m->timeline, known->kept);
    /* A failover measures its candidates against this. */
    t->m->writer_lsn = acknowledged;
    return true;
}

/* A replica that has more of the same timeline could never follow, so no loss is small enough then. */
static bool may_stay_set_back(const struct trial *t, lsn_t kept)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    if (!answers_as_primary(a, t->m) || a->timeline != t->m->timeline || !t->all_asked)
        return false;
    for (int i = 0; i < t->v->n_nodes; i++) {
        const struct view_node *n = &t->v->nodes[i];
        if (i == t->announced || view_is_refused(n) || alias_of(t->v, i, t->announced))
            continue;
        if (!n->seen
                ? !n->found
                : view_of_cluster(n, t->m->system_identifier) && view_position(t->v, i) > kept &&
                      !replays_from(t->v, i, t->announced, UINT64_MAX))
            return false;
    }
    return t->p->deliberate || is_within(kept, t->m->writer_lsn, loss_allowed(t->p));
}

enum history_finding history_judge(struct decide_memory *m, const struct view *v,
                                   const struct decide_policy *p)
{
    const struct scene s = decide_scene(v, m, p);
    if (s.announced < 0 || v->tilt)
        return HISTORY_UNCHANGED;
    const struct view_node *a = &v->nodes[s.announced];
    struct trial t = {.m = m, .v = v, .p = p, .announced = s.announced, .all_asked = s.all_asked};
    bool changed = pass_mark_on(&t);
    changed |= judge_announced(&t);
    const struct history_mark *own = history_mark_of(m, a->name);
    if (own && own->history == HISTORY_DIVERGED && may_stay_set_back(&t, own->lsn)) {
        (void)mark_uncompared(&t, m->timeline, own->lsn);
        history_set_mark(m, a->name, HISTORY_SHARED, 0);
        m->writer_lsn = a->obs.flush_lsn;
        return HISTORY_SET_BACK_ACCEPTED;
    }
    t.rightful = !own && view_of_cluster(a, m->system_identifier) && a->obs.role == ROLE_PRIMARY &&
                 a->timeline == m->timeline;
    for (int k = m->n_marks - 1; k >= 0; k--) {
        if (has_ended(&t, &m->marks[k])) {
            history_set_mark(m, m->marks[k].node, HISTORY_SHARED, 0);
            changed = true;
        }
    }
    for (int i = 0; i < v->n_nodes; i++)
        changed |= i != s.announced &&
                   (find_late_target(&t, i) || judge_source(&t, i) || judge_other(&t, i) ||
                    learn_from_replica(&t, i) || judge_replica(&t, i));
    changed |= judge_restart(&t);
    return changed ? HISTORY_MARKED : HISTORY_UNCHANGED;
}
