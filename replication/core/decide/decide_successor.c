/* Which primary, if any, succeeds the announced one. */
#include "decide_private.h"

#include "history.h"
#include "replication/base/bug.h"
#include "replication/core/observe/manager_signs.h"

int decide_newest_claim(const struct scene *s, uint64_t claims, uint32_t above)
{
    int best = -1;
    bool tie = false;
    for (int i = 0; i < s->v->n_nodes; i++) {
        const uint32_t at = s->v->nodes[i].timeline,
                       most = best < 0 ? above : s->v->nodes[best].timeline;
        if (!(claims & BIT(i)) || at <= above)
            continue;
        if (at > most || (at == most && decide_is_target(s->m, &s->v->nodes[i]))) {
            best = i;
            tie = false;
        } else if (at == most && !decide_is_target(s->m, &s->v->nodes[best])) {
            tie = true;
        }
    }
    return tie ? -2 : best;
}

/* Quorum mode: only a node that tanist has promoted is known to have every acknowledged commit. */
static bool titled(const struct scene *s, const struct decide_policy *p, int i)
{
    if (view_must_not(&s->v->nodes[i], MARK_SUCCEED))
        return false;
    /* tanist sets up no quorum where it has found another manager. */
    if (p->mode == FAILOVER_FOLLOW && !s->m->quorum.n)
        return true;
    return !p->quorum.k || decide_is_target(s->m, &s->v->nodes[i]);
}

/* A refused node is accepted beside the announced one only if the operator has moved every replica to it. */
static bool has_every_replica(const struct scene *s, int w)
{
    for (int i = 0; i < s->v->n_nodes; i++)
        if (i != w && i != s->announced && !s->v->nodes[i].found &&
            s->v->nodes[i].obs.role != ROLE_PRIMARY && view_upstream(s->v, i) != w)
            return false;
    return true;
}

int decide_successor_beside(const struct scene *s, const struct decide_policy *p, uint32_t than)
{
    uint64_t claims = s->claims & ~BIT(s->announced);
    for (int i = 0; i < s->v->n_nodes; i++)
        if ((claims & BIT(i)) && !titled(s, p, i))
            claims &= ~BIT(i);
    int w = decide_newest_claim(s, claims, than);
    if (w < 0 || s->v->nodes[w].health.verdict != HEALTH_OK)
        return -1;
    if (decide_is_target(s->m, &s->v->nodes[w]) || s->v->nodes[w].patroni_leader)
        return w;
    const struct view_node *n = &s->v->nodes[w];
    if (manager_is_service(n->obs.manager) && p->mode == FAILOVER_FOLLOW)
        return -1;
    if (((n->drained || history_may_have_other_parent(s->v, s->m, w)) &&
         p->mode != FAILOVER_FOLLOW) ||
        (!view_may(n, MARK_SUCCEED) && !has_every_replica(s, w)) ||
        !history_suffices(s->v, s->m, p, w))
        return -1;
    if (view_followers(s->v, s->announced) > 0 && p->mode != FAILOVER_FOLLOW)
        return -1;
    /* Follow mode: a promoted node that replicas ignore may be a copy that was taken out of the cluster. */
    const bool alone = p->mode == FAILOVER_FOLLOW && view_followers(s->v, s->announced) == 0 &&
                       decide_superseder(s->v, s->announced) == w;
    return view_followers(s->v, w) > 0 || alone ? w : -1;
}

/* A newer timeline alone does not make a successor. A node has diverged if it was promoted while the announced primary
 * still served, or lacks more WAL than a failover may lose. In follow mode the
 * other tool decides. */
static bool forked_off(const struct scene *s, const struct decide_policy *p, int i)
{
    const struct view_node *n = &s->v->nodes[i], *a = &s->v->nodes[s->announced];
    if (!view_may(n, MARK_SUCCEED) && !decide_is_target(s->m, &s->v->nodes[i]))
        return true;
    if (p->mode == FAILOVER_FOLLOW)
        return false;
    /* The old primary of an interrupted switchover answers beside the target, but is fenced. */
    if (!decide_is_target(s->m, &s->v->nodes[i]) && n->primary_since &&
        a->health.last_ok > n->primary_since && a->obs.role == ROLE_PRIMARY)
        return true;
    if (!decide_is_target(s->m, &s->v->nodes[i]) && !p->deliberate)
        return n->timeline > s->m->timeline && !history_suffices(s->v, s->m, p, i);
    return n->obs.flush_lsn < s->m->writer_lsn &&
           s->m->writer_lsn - n->obs.flush_lsn > p->failover_max_lag;
}

/* Returns the primary that the announced one now streams from, or -1, also if a replica follows another primary. Its timeline need not
 * be newer: an operator may have promoted two nodes and demoted one of them. */
static int followed_by(const struct scene *s, const struct decide_policy *p)
{
    const int w = view_upstream(s->v, s->announced);
    for (int i = 0; i < s->v->n_nodes; i++)
        if (i != w && (s->claims & BIT(i)) && view_followers(s->v, i) > 0)
            return -1;
    if (w < 0 || !(s->claims & BIT(w)) || !titled(s, p, w) ||
        s->v->nodes[s->announced].timeline != s->v->nodes[w].timeline)
        return -1;
    /* An older timeline has none of the announced one's commits. A snapshot from before the promotion follows it by itself. */
    if (s->v->nodes[w].timeline < s->m->timeline && p->mode != FAILOVER_FOLLOW && !p->deliberate)
        return -1;
    return s->v->nodes[w].health.verdict == HEALTH_OK ? w : -1;
}

/* A found primary that is started again may get another address, and is then another node on the same timeline. A copy would lack
 * WAL, or would have been seen beside it. The successor of a primary without positions looks the same.
 * Returns that node, or -1. */
static int restarted_elsewhere(const struct scene *s)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    if (!s->m->timeline)
        return -1;
    const int w = decide_newest_claim(s, s->claims, s->m->timeline - 1);
    if (w < 0)
        return -1;
    const struct view_node *n = &s->v->nodes[w];
    if (!n->obs.no_positions && !(a->found && (a->leaving || decide_answers(a))))
        return -1;
    const struct topo_sample last =
        s->v->history_of == s->announced ? s->v->sample : (struct topo_sample){0};
    const bool has_all = n->obs.flush_lsn >= s->m->writer_lsn && n->obs.flush_lsn >= last.flush_lsn;
    return n->health.verdict == HEALTH_OK && has_all && n->primary_since > last.sent_at ? w : -1;
}

int decide_successor_after(const struct scene *s, const struct decide_policy *p, bool demoted)
{
    uint64_t claims = s->claims & ~BIT(s->announced);
    for (int i = 0; i < s->v->n_nodes; i++)
        if ((claims & BIT(i)) && (!titled(s, p, i) || forked_off(s, p, i)))
            claims &= ~BIT(i);
    int w = decide_newest_claim(s, claims, s->m->timeline);
    if (w == -1)
        w = restarted_elsewhere(s);
    if (w == -2 || (w >= 0 && s->v->nodes[w].health.verdict == HEALTH_OK))
        return w;
    return demoted ? followed_by(s, p) : -1;
}

int decide_superseder(const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const struct view_node *w = &v->nodes[primary];
    int found = -1;
    for (int i = 0; i < v->n_nodes && !manager_is_service(w->obs.manager); i++) {
        const struct view_node *n = &v->nodes[i];
        const struct timeline_history *h = &n->obs.lineage;
        if (!view_of_cluster(n, w->obs.system_identifier) || n->timeline <= w->timeline ||
            (h->timeline && !timeline_is_ancestor(h, w->timeline)))
            continue;
        if (found < 0 || n->obs.role == ROLE_PRIMARY)
            found = i;
    }
    return found;
}
