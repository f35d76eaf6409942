#include "history_change.h"

#include <string.h>

#include "history_private.h"
#include "replication/base/bug.h"

/* ---- marks that a failover sets ---- */

bool history_inherit_mark(struct decide_memory *m, const char *candidate, const char *source)
{
    const struct history_mark *of = history_mark_of(m, source);
    return of && of->history == HISTORY_UNCOMPARED &&
           history_keep_earlier_mark(m, candidate, of->timeline, of->lsn);
}

/* The failover has detached the replica, so nothing shows its source. The replicas of a twin that was judged in time have marks. */
static bool may_have_followed_twin(const struct decide_memory *m, const struct view *v, int i)
{
    for (int k = 0; k < v->n_nodes && v->nodes[i].timeline == m->timeline; k++)
        if (history_may_be_twin(v, m, k) &&
            (!history_is_judged(m, v->nodes[k].name) ||
             history_twin_on(v, i, view_find(v, m->writer), m->timeline) == k))
            return true;
    return false;
}

void history_doubt_target(struct decide_memory *m, const struct view *v, int target)
{
    BUG_ON(target < 0 || target >= v->n_nodes);
    const struct view_node *n = &v->nodes[target];
    const struct history_mark *mark = history_mark_of(m, n->name);
    if (mark && mark->history == HISTORY_UNCOMPARED && n->obs.replay_lsn < n->obs.receive_lsn)
        history_mark_uncompared(m, n->name, mark->timeline, 0);
    if (!view_is_refused(n) && may_have_followed_twin(m, v, target))
        (void)history_keep_earlier_mark(m, n->name, m->timeline, 0);
}

void history_protect_other_sites(struct decide_memory *m, const struct view *v, int candidate)
{
    BUG_ON(candidate < 0 || candidate >= v->n_nodes);
    for (int i = 0; i < v->n_nodes; i++)
        if (view_is_remote(v, candidate, i) && !v->nodes[i].found &&
            !history_mark_of(m, v->nodes[i].name))
            history_set_mark(m, v->nodes[i].name, HISTORY_UNVERIFIED, 0);
}

void history_mark_lost_target(struct decide_memory *m, const char *node)
{
    if (!history_mark_of(m, node))
        history_put_mark(
            m, node, (struct history_mark){.history = HISTORY_PROMOTED, .timeline = m->timeline});
}

void history_drop_target(struct decide_memory *m, const struct view *v)
{
    const int target = view_find(v, m->target);
    if (target >= 0 && v->nodes[target].health.verdict != HEALTH_OK)
        history_mark_lost_target(m, m->target);
    m->target[0] = '\0';
}

void history_mark_twins(struct decide_memory *m, const struct view *v, int promoted, uint64_t twins)
{
    BUG_ON(promoted < 0 || promoted >= v->n_nodes);
    for (int i = 0; i < v->n_nodes; i++) {
        const char *name = v->nodes[i].name;
        const struct history_mark *mark = history_mark_of(m, name);
        /* The promotion of an earlier target has been seen after all. */
        if (i == promoted && mark && mark->history == HISTORY_PROMOTED)
            history_set_mark(m, name, HISTORY_SHARED, 0);
        if (i == promoted || mark)
            continue;
        /* A far twin may have commits of its own, if its site has a leader too. */
        if (history_twin_behind(v, i, promoted) >= 0 ||
            ((twins & BIT(i)) && view_is_remote(v, promoted, i)))
            history_set_mark(m, name, HISTORY_DIVERGED, view_position(v, i));
        else if (twins & BIT(i))
            history_set_mark(m, name, HISTORY_PROMOTED, 0);
    }
}

void history_mark_diverged(struct decide_memory *m, const char *node, lsn_t end)
{
    if (!history_is_judged(m, node))
        history_set_mark(m, node, HISTORY_DIVERGED, end);
}

/* ---- marks that are set when a standby site takes over ---- */

const struct history_mark *history_of_abandoned_primary(const struct decide_memory *m)
{
    const struct history_mark *mark = history_mark_of(m, m->writer);
    return mark && mark->history == HISTORY_ABANDONED ? mark : NULL;
}

/* Returns true if node i is the announced primary or a later one, and its site has failed over since. */
static bool is_replaced(const struct view *v, const struct decide_memory *m, int i)
{
    const struct view_node *n = &v->nodes[i];
    const bool served = strcmp(n->name, m->writer) == 0 ||
                        (n->obs.role == ROLE_PRIMARY && n->timeline > m->timeline);
    for (int k = 0; k < v->n_nodes && served; k++)
        if (k != i && !view_is_remote(v, i, k) &&
            (!view_is_refused(&v->nodes[k]) || n->history == HISTORY_ABANDONED) &&
            view_of_cluster(&v->nodes[k], m->system_identifier) &&
            v->nodes[k].timeline > n->timeline && v->nodes[k].timeline > m->timeline)
            return true;
    return false;
}

/* A takeover that has not finished has given this site nothing to follow, so its marks are void.
 * The record may be older than failovers at this site, whose old primaries must not serve again. */
void history_abandon_others(struct decide_memory *m, struct view *v, int node)
{
    const bool pending = history_of_abandoned_primary(m) != NULL;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const bool lost = view_is_remote(v, node, i) || is_replaced(v, m, i);
        if (lost && !n->found && (n->history != HISTORY_DIVERGED || !strcmp(n->name, m->writer)))
            history_set_mark(m, n->name, HISTORY_ABANDONED, 0);
        else if (!lost && pending && n->history == HISTORY_ABANDONED)
            history_set_mark(m, n->name, HISTORY_SHARED, 0);
    }
    history_mark_nodes(v, m);
}

/* The promotion of `best` will reuse the number of a timeline that its site may have received.
 * If the site keeps its primary, a node that is away may have succeeded that since the record. */
void history_abandon_newer(struct decide_memory *m, const struct view *v, int best)
{
    const uint32_t kept = v->nodes[best].timeline;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (n->found || (n->health.verdict == HEALTH_OK && n->timeline <= kept))
            continue;
        if (kept < m->timeline && n->history != HISTORY_DIVERGED)
            history_set_mark(m, n->name, HISTORY_ABANDONED, 0);
        else if (n->history == HISTORY_SHARED && strcmp(v->nodes[best].name, m->writer) == 0)
            history_set_mark(m, n->name, HISTORY_UNCOMPARED, 0);
    }
}

void history_record_kept(struct decide_memory *m, lsn_t kept)
{
    for (struct history_mark *mark = m->marks; mark < m->marks + m->n_marks; mark++) {
        if (mark->history != HISTORY_ABANDONED)
            continue;
        mark->timeline = m->timeline;
        mark->lsn = kept;
    }
}

/* ---- marks that the command "tanist adopt" sets ---- */

void history_mark_ahead(struct decide_memory *next, const struct view *v,
                        const struct decide_memory *m, int node)
{
    const struct view_node *w = &v->nodes[node];
    const struct history_mark *own = history_mark_of(m, w->name);
    const bool set_back = own && own->history == HISTORY_DIVERGED;
    const lsn_t kept = set_back ? own->lsn : w->obs.flush_lsn;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const struct history_mark *old = history_mark_of(m, n->name);
        if (i == node || (n->seen && n->obs.system_identifier != w->obs.system_identifier))
            continue;
        const lsn_t at = set_back ? view_position(v, i) : view_position_against(v, i, node);
        const lsn_t has = n->seen ? at : m->writer_lsn;
        if (old && (old->history == HISTORY_DIVERGED || old->history == HISTORY_ABANDONED))
            history_set_mark(next, n->name, old->history, old->lsn);
        else if (history_follows_twin(v, i, node) ||
                 (has > kept && (set_back || (n->timeline == w->timeline &&
                                              n->obs.role == ROLE_REPLICA && !n->obs.streaming))))
            history_set_mark(next, n->name, HISTORY_DIVERGED, has);
        else if ((n->seen ? n->timeline : m->timeline) > w->timeline)
            history_set_mark(next, n->name, HISTORY_PROMOTED, 0);
    }
}
