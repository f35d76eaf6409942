#include "recovery_target.h"

#include "replication/base/bug.h"

static const usec_t AGAIN_AFTER = 60 * USEC_PER_SEC;

static bool has_caught_up(const struct recovery_target_work *w, const struct slots_look *l,
                          int node)
{
    const struct observation *o = &l->view->nodes[node].obs;
    return slots_follows(l, node) && !o->replay_paused && o->replay_lsn >= w->goal;
}

static enum recovery_target_step needed_step(const struct recovery_target_work *w,
                                             const struct slots_look *l, int node)
{
    const struct observe_slot_server *server = &l->of[node]->server;
    const struct view_node *n = &l->view->nodes[node];
    if (!server->recovery_target && !server->fixed_timeline)
        return RECOVERY_TARGET_NOTHING;
    if (node == l->primary)
        return w->cleared ? RECOVERY_TARGET_NOTHING : RECOVERY_TARGET_CLEAR;
    if (n->obs.role != ROLE_REPLICA || n->drained)
        return RECOVERY_TARGET_NOTHING;
    if (!w->cleared)
        return !server->recovery_target || has_caught_up(w, l, node) ? RECOVERY_TARGET_CLEAR
                                                                     : RECOVERY_TARGET_NOTHING;
    const bool stuck = server->fixed_timeline && n->timeline < l->view->nodes[l->primary].timeline;
    return stuck ? RECOVERY_TARGET_RESTART : RECOVERY_TARGET_NOTHING;
}

enum recovery_target_step recovery_target_next(struct recovery_target_work *w,
                                               const struct slots_look *l, int node)
{
    BUG_ON(l->primary < 0);
    BUG_ON(node < 0 || node >= l->view->n_nodes);
    const struct view_node *n = &l->view->nodes[node], *primary = &l->view->nodes[l->primary];
    if (w->step || n->found || n->health.verdict != HEALTH_OK || !slots_known(l, node) ||
        !view_of_cluster(n, primary->obs.system_identifier))
        return RECOVERY_TARGET_NOTHING;
    /* The first list of a new postmaster comes later than its start is seen. */
    if (!w->seen_at || w->postmaster_start != n->obs.postmaster_start)
        *w = (struct recovery_target_work){.postmaster_start = n->obs.postmaster_start,
                                           .seen_at = l->now,
                                           .goal = view_position(l->view, l->primary)};
    if (l->now >= w->not_before && l->of[node]->asked_at > w->seen_at)
        w->step = needed_step(w, l, node);
    return w->step;
}

void recovery_target_ended(struct recovery_target_work *w, bool done, usec_t now)
{
    if (done && w->step == RECOVERY_TARGET_CLEAR)
        w->cleared = true;
    else
        w->not_before = now + AGAIN_AFTER;
    w->step = RECOVERY_TARGET_NOTHING;
}
