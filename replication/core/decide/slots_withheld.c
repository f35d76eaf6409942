#include "slots_withheld.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/observe/replica_timeline.h"
#include "sync_standbys.h"

/* A standby may need WAL before it accepts connections, so it gets its slot after a start of this length.
 * HEALTH_STARTING_LONG cannot serve here: it also counts the time for which the node was down. */
static const usec_t STARTING_MAX = 30 * USEC_PER_SEC;

/* Returns true if the replica can have got WAL since the primary's start only by its slot there. */
static bool depends_on_slot(const struct slots_look *l, int node)
{
    const struct view_node *n = &l->view->nodes[node], *primary = &l->view->nodes[l->primary];
    const int source = view_pointed_at(l->view, node);
    return view_of_cluster(n, primary->obs.system_identifier) && n->obs.role == ROLE_REPLICA &&
           n->timeline <= primary->timeline &&
           !replica_timeline_precedes(l->view, node, primary->timeline) &&
           n->streamed_at <= primary->incarnation_since && !n->obs.restores &&
           !(l->repointed & BIT(node)) && strcmp(n->obs.primary_slot, l->names[node]) == 0 &&
           (source < 0 || source == l->primary);
}

static bool commits_wait(const struct slots_look *l)
{
    struct sync_standbys s;
    sync_standbys_of(l->view->nodes[l->primary].obs.synchronous_standby_names, &l->view->peers,
                     false, &s);
    return s.needed > 0 && (l->view->peers_of != l->primary || s.present < s.needed);
}

/* Returns true if the replica is certain to have WAL beyond `start` that did not come from the
 * restarted primary. The primary's list of slots must be newer than the replica's probe, to show
 * that the slot was still withheld then. The position must be that probe's own: a later one may
 * include WAL that came through a slot which is being given back. */
static bool is_beyond_doubt(const struct slots_look *l, int node, lsn_t start)
{
    const struct view_node *n = &l->view->nodes[node];
    return l->of[l->primary]->asked_at > n->obs.received_at && !n->obs.streaming &&
           n->probed_lsn > start && n->timeline == l->view->nodes[l->primary].timeline;
}

/* A member without a leader may not have read the node's mark. */
static enum node_slot judge_replica(const struct slots_look *l, int node, lsn_t start)
{
    const struct view_node *n = &l->view->nodes[node];
    const bool answers = n->health.verdict == HEALTH_OK;
    const bool marked = !view_may(n, MARK_USE_SLOT);
    if ((!marked && !l->policy.leaderless) || (l->copying & BIT(node)) ||
        (answers && !depends_on_slot(l, node)))
        return NODE_SLOT_FREE;
    if (answers && n->obs.replay_lsn > start)
        return is_beyond_doubt(l, node, start) ? NODE_SLOT_DIVERGED : NODE_SLOT_WITHHELD;
    const bool starts_long = n->health.starting_at && l->now - n->health.starting_at > STARTING_MAX;
    if (answers ? !n->obs.unread_wal : starts_long)
        return NODE_SLOT_FREE;
    return !view_must_not(n, MARK_FOLLOW) && commits_wait(l) ? NODE_SLOT_FREE : NODE_SLOT_WITHHELD;
}

enum node_slot slots_withheld_state(const struct slots_look *l, int node)
{
    BUG_ON(!slots_known(l, l->primary));
    lsn_t start = 0;
    return slots_find_withheld(l, node, &start) ? judge_replica(l, node, start) : NODE_SLOT_FREE;
}

static void add_step(struct slots_plan *out, struct slots_step step, const char *name)
{
    BUG_ON(out->n == SLOTS_STEPS_MAX);
    (void)str_copy(step.name, sizeof(step.name), name);
    out->steps[out->n++] = step;
}

/* The replica must have no WAL of this postmaster. Its slot would be beyond the start then, and a copy would have caused a checkpoint.
 * Logical subscribers wait for the slots in synchronized_standby_slots. */
static void withhold(const struct slots_look *l, int node, struct slots_plan *out)
{
    const struct view_node *n = &l->view->nodes[node], *primary = &l->view->nodes[l->primary];
    if (view_mark(n)->end != MARK_END_COMPARISON || n->health.verdict == HEALTH_OK ||
        n->obs.sent_at > primary->incarnation_since || (l->repointed & BIT(node)) ||
        !primary->obs.start_checkpoint)
        return;
    const struct observe_slots *list = l->of[l->primary];
    const struct observe_slot *s = observe_slots_find(list, l->names[node]);
    struct slots_step step = {.action = SLOTS_RENAME,
                              .lsn = acknowledged_before_start(&primary->obs)};
    if (!s || s->active || s->invalid || !s->restart_lsn || s->restart_lsn > step.lsn ||
        strstr(list->server.standby_slots, s->name) || slots_room(l, l->primary) < 1 ||
        judge_replica(l, node, step.lsn) == NODE_SLOT_FREE)
        return;
    slots_withheld_name(l, node, step.lsn, step.new_name);
    /* If a failover has created the slot anew, a slot with the new name exists already. The rename
     * would then fail, and keep the plan from dropping the old slot. */
    if (!observe_slots_find(list, step.new_name))
        add_step(out, step, s->name);
}

/* A slot is renamed by a copy, which needs a free slot and a valid original. */
static void give_back(const struct slots_look *l, int node, const struct observe_slot *s,
                      struct slots_plan *out)
{
    struct slots_step step = {.action = SLOTS_RENAME, .lsn = UINT64_MAX};
    const struct observe_slots *list = l->of[l->primary];
    if (s->invalid || !s->restart_lsn || list->n >= list->server.max_slots) {
        add_step(out, (struct slots_step){.action = SLOTS_DROP}, s->name);
        add_step(out, (struct slots_step){.action = SLOTS_CREATE, .lsn = 1}, l->names[node]);
        return;
    }
    (void)str_copy(step.new_name, sizeof(step.new_name), l->names[node]);
    add_step(out, step, s->name);
}

void slots_withheld_plan(const struct slots_look *l, struct slots_plan *out)
{
    BUG_ON(!slots_known(l, l->primary));
    const bool may = l->policy.manage && !l->policy.advance_only && !l->of[l->primary]->more;
    for (int i = 0; i < l->view->n_nodes && out->n + 2 <= SLOTS_STEPS_MAX; i++) {
        lsn_t start = 0;
        const struct observe_slot *s = slots_find_withheld(l, i, &start);
        if (s && judge_replica(l, i, start) == NODE_SLOT_FREE)
            give_back(l, i, s, out);
        else if (!s && may)
            withhold(l, i, out);
    }
}
