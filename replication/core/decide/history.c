#include "history.h"

#include <string.h>
#include <sys/param.h>

#include "alias.h"
#include "decide_private.h"
#include "history_private.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/observe/replica_timeline.h"

/* ---- the rule ---- */

uint64_t history_loss_allowed(const struct decide_policy *p)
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
bool history_begins_like(const struct timeline_history *descendant,
                         const struct timeline_history *h)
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
    if (v->lineage.timeline == timeline && !history_begins_like(&o->lineage, &v->lineage))
        return 0;
    return timeline_fork_point(&o->lineage, timeline, &end) ? end : 0;
}

bool history_may_precede(const struct view *v, const struct decide_memory *m, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    if (n->history == HISTORY_UNVERIFIED && n->timeline < m->timeline)
        return true;
    if (n->timeline >= m->timeline || view_followers(v, i) > 0)
        return false;
    if (v->lineage.timeline != m->timeline || n->obs.lineage.timeline != n->timeline)
        return true;
    return timeline_is_ancestor(&v->lineage, n->timeline) &&
           history_begins_like(&v->lineage, &n->obs.lineage);
}

bool history_is_within(lsn_t has, lsn_t of, uint64_t allowed)
{
    return has >= of || of - has <= allowed;
}

bool history_suffices(const struct view *v, const struct decide_memory *m,
                      const struct decide_policy *p, int i)
{
    return history_is_within(history_shared(v, i, m->timeline), history_acknowledged(v, m),
                             history_loss_allowed(p));
}

/* ---- marks ---- */

const struct history_mark *history_mark_of(const struct decide_memory *m, const char *node)
{
    for (int k = 0; k < m->n_marks; k++)
        if (strcmp(m->marks[k].node, node) == 0)
            return &m->marks[k];
    return NULL;
}

bool history_is_recorded(const struct decide_memory *m, const char *node)
{
    return history_mark_of(m, node) != NULL;
}

lsn_t history_kept_by(const struct view *v, const struct decide_memory *m, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct history_mark *own = history_mark_of(m, v->nodes[i].name);
    return own && own->history == HISTORY_DIVERGED ? own->lsn : history_shared(v, i, m->timeline);
}

lsn_t history_set_back_to(const struct view *v, const struct decide_memory *m)
{
    const struct history_mark *own = history_mark_of(m, m->writer);
    return own ? own->lsn : v->acknowledged.kept;
}

/* Only a node that was refused as primary because of its promotion has its fork point in mark->lsn.
 * For a node whose history the operator has discarded, mark->lsn is 0. */
bool history_may_have_other_parent(const struct view *v, const struct decide_memory *m, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct history_mark *mark = history_mark_of(m, v->nodes[i].name);
    return view_is_refused(&v->nodes[i]) && mark && (mark->lsn || !mark->timeline) &&
           (!mark->lsn || mark->lsn != history_shared(v, i, m->timeline));
}

void history_put_mark(struct decide_memory *m, const char *node, struct history_mark mark)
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
    history_put_mark(m, node, (struct history_mark){.history = history, .lsn = lsn});
}

void history_mark_uncompared(struct decide_memory *m, const char *node, uint32_t timeline,
                             lsn_t start)
{
    history_put_mark(
        m, node,
        (struct history_mark){.history = HISTORY_UNCOMPARED, .lsn = start, .timeline = timeline});
}

bool history_keep_earlier_mark(struct decide_memory *m, const char *node, uint32_t timeline,
                               lsn_t start)
{
    const struct history_mark *old = history_mark_of(m, node);
    if (old && old->history == HISTORY_UNCOMPARED) {
        if (old->timeline <= timeline && old->lsn <= start)
            return false;
        timeline = MIN(old->timeline, timeline);
        start = MIN(old->lsn, start);
    }
    history_mark_uncompared(m, node, timeline, start);
    return true;
}

/* HISTORY_UNCOMPARED says only that a comparison is due, so any finding replaces it. */
bool history_is_judged(const struct decide_memory *m, const char *node)
{
    const struct history_mark *mark = history_mark_of(m, node);
    return mark && mark->history != HISTORY_UNCOMPARED;
}

bool history_is_waived(const struct view *v, int i, int primary, const struct history_mark *due)
{
    BUG_ON(i < 0 || i >= v->n_nodes || primary >= v->n_nodes);
    lsn_t fork = 0;
    if (due->timeline)
        return replica_timeline_precedes(v, i, due->timeline);
    /* Most marks that tanist 0.5.0 wrote have only the LSN of the primary's restart, and no
     * timeline. */
    return primary >= 0 && replica_timeline_precedes(v, i, v->nodes[primary].timeline) &&
           timeline_fork_point(&v->nodes[primary].obs.lineage, v->nodes[i].timeline, &fork) &&
           fork < due->lsn;
}

void history_admit(struct decide_memory *m, const char *node)
{
    if (history_is_judged(m, node))
        history_set_mark(m, node, HISTORY_SHARED, 0);
}

bool history_overrule(struct decide_memory *m, const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const int before = m->n_marks;
    for (int k = before - 1; k >= 0; k--) {
        const int i = view_find(v, m->marks[k].node);
        if (i == primary || (i >= 0 && history_replays_from(v, i, primary, UINT64_MAX)))
            history_set_mark(m, m->marks[k].node, HISTORY_SHARED, 0);
    }
    return m->n_marks != before;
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
 * timeline's number. */
const struct history_mark *history_abandoned_source(const struct view *v,
                                                    const struct decide_memory *m, int i)
{
    if (m->n_marks == 0 || history_is_judged(m, m->writer))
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

bool history_has_extended_since(const struct view_node *n, usec_t time)
{
    return n->extended_after && n->extended_after >= time;
}

bool history_has_followed_snapshot(const struct view *v, const struct decide_memory *m, int i)
{
    const struct history_mark *of = history_mark_of(m, m->writer);
    const int primary = of && of->history == HISTORY_DIVERGED ? view_find(v, m->writer) : -1;
    if (primary < 0)
        return false;
    const struct view_node *n = &v->nodes[i], *a = &v->nodes[primary];
    const int source = view_source(v, i);
    return a->obs.role == ROLE_PRIMARY && n->obs.role == ROLE_REPLICA &&
           n->timeline == a->timeline && n->obs.replay_lsn > of->lsn &&
           history_has_extended_since(n, a->incarnation_since) &&
           (source < 0 ? n->followed_primary : source == primary);
}

uint64_t history_mark_nodes(struct view *v, const struct decide_memory *m)
{
    uint64_t changed = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const enum node_history was = v->nodes[i].history;
        const struct history_mark *mark = history_mark_of(m, v->nodes[i].name);
        v->nodes[i].history = mark ? mark->history : HISTORY_SHARED;
        if (history_abandoned_source(v, m, i))
            v->nodes[i].history = HISTORY_ABANDONED;
        else if (history_has_followed_snapshot(v, m, i) && !history_is_judged(m, v->nodes[i].name))
            v->nodes[i].history = HISTORY_DIVERGED;
        if (v->nodes[i].history != was)
            changed |= BIT(i);
    }
    return changed;
}

bool history_answers_as_primary(const struct view_node *n, const struct decide_memory *m)
{
    return view_of_cluster(n, m->system_identifier) && decide_answers(n) &&
           n->obs.role == ROLE_PRIMARY;
}

/* A replica with other WAL of the same timeline also streams, but its replay stays at `end`, where that WAL ends. */
bool history_replays_from(const struct view *v, int i, int primary, lsn_t end)
{
    const struct view_node *n = &v->nodes[i], *w = &v->nodes[primary];
    return n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA && n->obs.streaming &&
           n->obs.system_identifier == w->obs.system_identifier && n->timeline == w->timeline &&
           (n->obs.replay_lsn > end || n->obs.replay_lsn == w->obs.flush_lsn);
}

bool history_is_expendable(const struct view *v, int i, int primary, uint64_t allowed)
{
    const struct view_node *n = &v->nodes[i], *w = &v->nodes[primary];
    if (!n->seen || n->obs.unread_wal)
        return false;
    if (n->obs.system_identifier != w->obs.system_identifier || alias_of(v, i, primary))
        return true;
    if (n->timeline >= w->timeline)
        return n->timeline == w->timeline && n->obs.role == ROLE_REPLICA &&
               (n->obs.streaming ||
                history_is_within(w->obs.flush_lsn, view_position(v, i), allowed));
    return history_is_within(history_shared(v, primary, n->timeline), view_position(v, i), allowed);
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

int history_twin_on(const struct view *v, int i, int primary, uint32_t timeline)
{
    BUG_ON(i < 0 || i >= v->n_nodes || primary < 0 || primary >= v->n_nodes);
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

int history_twin_behind(const struct view *v, int i, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    return history_twin_on(v, i, primary, v->nodes[primary].timeline);
}

bool history_may_be_twin(const struct view *v, const struct decide_memory *m, int i)
{
    const struct view_node *n = &v->nodes[i];
    const int announced = view_find(v, m->writer);
    return announced >= 0 && i != announced && view_of_cluster(n, m->system_identifier) &&
           n->obs.role == ROLE_PRIMARY && n->timeline == m->timeline &&
           n->obs.postmaster_start != m->writer_start && !alias_of(v, i, announced);
}

bool history_follows_twin(const struct view *v, int i, int primary)
{
    const int twin = history_twin_behind(v, i, primary);
    if (twin < 0 || alias_of(v, twin, primary))
        return false;
    const struct view_node *w = &v->nodes[primary];
    const struct timeline_history *own = &w->obs.lineage, *other = &v->nodes[twin].obs.lineage;
    return view_is_refused(w) || w->obs.promoted_lsn ||
           (own->timeline == w->timeline && other->timeline == w->timeline &&
            !history_begins_like(own, other));
}

void history_refuse_twins(struct decide_memory *m, const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!n->found && !view_is_refused(n) &&
            (is_past_twin(v, i, primary) || history_follows_twin(v, i, primary)))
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
            !history_is_expendable(v, i, primary, p->failover_max_lag))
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
                              !history_replays_from(v, i, primary, UINT64_MAX);
        if (has_more && view_pointed_at(v, i) == primary)
            replicas |= BIT(i);
    }
    return replicas & view_ready(v, primary);
}
