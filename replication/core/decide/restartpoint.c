#include "restartpoint.h"

#include "replication/base/bug.h"

static const usec_t AGAIN_AFTER = 30 * USEC_PER_SEC;

static bool any_needs_copy(const struct view *v)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (view_mark(&v->nodes[i])->end == MARK_END_COPY)
            return true;
    return false;
}

/* Without its history file, the primary's position stands in for the beginning of its timeline. */
static lsn_t timeline_begin(const struct view *v, int primary)
{
    const struct timeline_history *h = &v->nodes[primary].obs.lineage;
    const bool known = h->timeline == v->nodes[primary].timeline && h->n > 0;
    return known ? h->forks[h->n - 1].end : view_position(v, primary);
}

bool restartpoint_due(struct restartpoint *r, const struct slots_look *l, int node)
{
    BUG_ON(l->primary < 0);
    BUG_ON(node < 0 || node >= l->view->n_nodes);
    const struct view *v = l->view;
    const uint32_t timeline = v->nodes[l->primary].timeline;
    if (r->timeline != timeline && timeline > 1 && any_needs_copy(v))
        *r = (struct restartpoint){.goal = timeline_begin(v, l->primary), .timeline = timeline};
    if (v->nodes[node].found || !slots_known(l, l->primary) || !slots_known(l, node) ||
        !slots_follows(l, node) || l->of[node]->server.redo_lsn >= r->goal ||
        l->now < r->not_before)
        return false;
    /* A restartpoint repeats the last checkpoint that the replica has replayed. */
    const struct observe_slot_server *primary = &l->of[l->primary]->server;
    if (primary->redo_lsn < r->goal || v->nodes[node].obs.replay_lsn <= primary->checkpoint_lsn)
        return false;
    r->not_before = l->now + AGAIN_AFTER;
    return true;
}
