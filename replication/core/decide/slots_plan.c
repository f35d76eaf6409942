#include "slots_plan.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "slots_logical.h"
#include "slots_withheld.h"

/* The position of a slot that shall keep all that it has: the lowest one that reserves WAL. */
static const lsn_t KEEP_ALL = 1;

/* What is worked out once for a plan. */
struct planning {
    const struct slots_look *l;
    int node;
    const struct observe_slots *list, *primary_list;
    /* The node shall have all slots that slots.h names. */
    bool equipped;
    lsn_t rewind_lsn;
    /* No unused slot of ours stays behind this position. */
    lsn_t limit_lsn;
    int room;
    /* In ascending order, so that the same marks give the same markers. */
    int n_marks;
    uint32_t marks[2 * OBSERVE_SLOTS_MAX];
    struct slots_plan *out;
};

/* ---- positions ---- */

lsn_t slots_rewind_lsn(const struct slots_look *l)
{
    BUG_ON(!slots_known(l, l->primary));
    const struct observe_slot_server *primary = &l->of[l->primary]->server;
    lsn_t lsn = primary->redo_lsn;
    for (int i = 0; i < l->view->n_nodes; i++) {
        /* A replica that does not follow may have been promoted, at a point that this member cannot know. */
        if (l->policy.leaderless && i != l->primary && slots_promotable(l, i) &&
            !slots_follows(l, i))
            return KEEP_ALL;
        if (!slots_may_succeed(l, l->primary, i) || !slots_follows(l, i) ||
            l->view->nodes[i].obs.replay_lsn > primary->checkpoint_lsn)
            continue;
        lsn = MIN(lsn, slots_known(l, i) ? l->of[i]->server.redo_lsn : KEEP_ALL);
    }
    return lsn;
}

/* The primary keeps the WAL since its last checkpoint anyway, so the limit never passes that. */
static lsn_t limit_lsn(const struct slots_look *l)
{
    const lsn_t end = view_position(l->view, l->primary);
    if (!l->policy.keep_bytes || end <= l->policy.keep_bytes)
        return KEEP_ALL;
    return MIN(end - l->policy.keep_bytes, l->of[l->primary]->server.redo_lsn);
}

static lsn_t own_slot_lsn(const struct planning *p)
{
    const struct view *v = p->l->view;
    lsn_t lsn = p->rewind_lsn;
    /* A node of an older timeline may need a rewind, and its own slot moves past the fork when it tries to stream. */
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].seen && !v->nodes[i].found &&
            v->nodes[i].timeline < v->nodes[p->l->primary].timeline)
            return KEEP_ALL;
    /* A slot that loses its xmin begins as a copy of this one. */
    for (int i = 0; i < p->list->n; i++) {
        const struct observe_slot *s = &p->list->slots[i];
        if (s->physical && s->has_xmin && s->restart_lsn)
            lsn = MIN(lsn, s->restart_lsn);
    }
    return lsn;
}

/* A replica may need a rewind too, so no slot is ahead of the rewind point. */
static lsn_t needed_lsn(const struct planning *p, int node)
{
    const struct slots_look *l = p->l;
    if (node == p->node)
        return own_slot_lsn(p);
    if (node == l->primary)
        return p->rewind_lsn;
    if (slots_follows(l, node))
        return MIN(p->rewind_lsn, view_position(l->view, node));
    const struct observe_slot *s =
        observe_slots_find(p->primary_list, slots_choose(l, node, l->primary));
    return s && s->restart_lsn ? MIN(p->rewind_lsn, s->restart_lsn) : KEEP_ALL;
}

static lsn_t node_slot_lsn(const struct planning *p, int node)
{
    const lsn_t needed = needed_lsn(p, node);
    return needed > p->limit_lsn ? needed : p->limit_lsn;
}

/* ---- which slots the node shall have ---- */

static bool has_successor(const struct slots_look *l)
{
    for (int i = 0; i < l->view->n_nodes; i++)
        if (i != l->primary && slots_promotable(l, i))
            return true;
    return false;
}

static bool shall_have_slot_of(const struct planning *p, int node)
{
    const struct slots_look *l = p->l;
    if (l->view->nodes[node].found)
        return false;
    if (p->node != l->primary || node == p->node)
        return p->equipped;
    if (strcmp(slots_choose(l, node, p->node), l->names[node]) != 0)
        return false;
    return l->policy.manage || !slots_follows(l, node) ||
           strcmp(l->view->nodes[node].obs.primary_slot, l->names[node]) == 0;
}

/* The slot of the primary that this replica shall have a copy of; or NULL. */
static const struct observe_slot *original_of(const struct planning *p, const char *name)
{
    const struct observe_slot *s = observe_slots_find(p->primary_list, name);
    return p->equipped && p->node != p->l->primary && s && s->physical && slots_is_original(p->l, s)
               ? s
               : NULL;
}

static bool was_used_lately(const struct planning *p, const struct observe_slot *s)
{
    return s->active || (s->used_at && p->l->now - s->used_at < SLOTS_IDLE_FOR);
}

/* A cascading replica that answers is pointed at this slot. */
static bool is_awaited(const struct planning *p, const struct observe_slot *s)
{
    const struct view *v = p->l->view;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct observation *o = &v->nodes[i].obs;
        if (v->nodes[i].health.verdict == HEALTH_OK && o->role == ROLE_REPLICA &&
            strcmp(o->primary_slot, s->name) == 0 && view_pointed_at(v, i) == p->node)
            return true;
    }
    return false;
}

/* The operator's slot on the primary is dropped only when its node has been seen to go on without it. */
static bool has_moved_on(const struct slots_look *l, int node)
{
    const char *slot = l->view->nodes[node].obs.receiver_slot;
    return node == l->primary ||
           (slots_follows(l, node) &&
            (strcmp(slot, l->names[node]) == 0 || (!slot[0] && slots_is_overdrawn(l, node))));
}

static bool is_unwanted(const struct planning *p, const struct observe_slot *s,
                        struct slots_use use)
{
    const bool replica = p->node != p->l->primary;
    switch (use.purpose) {
    case SLOTS_NODE:
    case SLOTS_REWIND:
        return !shall_have_slot_of(p, use.node);
    case SLOTS_OBSOLETE:
        return true;
    case SLOTS_REPLACED:
        return p->l->policy.manage && (replica || has_moved_on(p->l, use.node));
    case SLOTS_COPY:
        /* An older or a cut list of the primary does not prove that the original is gone. */
        return !original_of(p, s->name) && !p->primary_list->more &&
               p->primary_list->asked_at > s->unused_since;
    case SLOTS_OTHER:
        /* A failover slot cannot be created on a replica, so it is left from the node's time as the primary. If the primary
         * has that name, it stops the synchronization of all slots (synchronize_one_slot in slotsync.c). If not, it is the
         * subscriber's last way to go on. */
        return p->l->policy.manage && replica && s->failover && !s->synced && !s->temporary &&
               observe_slots_find(p->primary_list, s->name);
    case SLOTS_OPERATOR:
    case SLOTS_MARKER:
    case SLOTS_PURPOSE_NR:
        break;
    }
    return false;
}

static bool shall_drop(const struct planning *p, const struct observe_slot *s, struct slots_use use)
{
    if (was_used_lately(p, s) || !is_unwanted(p, s, use))
        return false;
    if (p->node == p->l->primary || use.purpose == SLOTS_OBSOLETE)
        return p->l->now - s->unused_since >= SLOTS_IDLE_FOR;
    return !is_awaited(p, s);
}

/* ---- steps ---- */

static void add_step(const struct planning *p, enum slots_action action, const char *name,
                     lsn_t lsn)
{
    if (p->out->n == SLOTS_STEPS_MAX || (p->l->policy.advance_only && action != SLOTS_ADVANCE))
        return;
    struct slots_step *s = &p->out->steps[p->out->n++];
    s->action = action;
    s->lsn = lsn;
    (void)str_copy(s->name, sizeof(s->name), name);
}

/* Returns false for a slot that tanist does not move. */
static bool target_of(const struct planning *p, const struct observe_slot *s, lsn_t *lsn)
{
    const struct slots_use use = slots_use(p->l, p->node, s);
    if (use.purpose == SLOTS_COPY && original_of(p, s->name)) {
        *lsn = original_of(p, s->name)->restart_lsn;
        return true;
    }
    if ((use.purpose != SLOTS_NODE && use.purpose != SLOTS_REWIND) ||
        !shall_have_slot_of(p, use.node))
        return false;
    *lsn = node_slot_lsn(p, use.node);
    return true;
}

/* An xmin on a replica holds back vacuum on the primary, through hot_standby_feedback. */
static bool shall_renew(const struct planning *p, const struct observe_slot *s, lsn_t target)
{
    if (s->invalid || (s->restart_lsn == 0) != (target == 0))
        return true;
    if (!s->has_xmin || was_used_lately(p, s))
        return false;
    return p->node != p->l->primary || p->l->now - s->unused_since >= SLOTS_XMIN_FOR;
}

/* Adds the steps of one kind, RENEW or ADVANCE. */
static void move_slots(const struct planning *p, enum slots_action action)
{
    const lsn_t end = p->node == p->l->primary ? view_position(p->l->view, p->node)
                                               : p->l->view->nodes[p->node].obs.replay_lsn;
    for (int i = 0; i < p->list->n; i++) {
        const struct observe_slot *s = &p->list->slots[i];
        lsn_t target = 0;
        if (s->active || !target_of(p, s, &target))
            continue;
        const bool behind =
            s->restart_lsn && slots_before(p->list, s->restart_lsn, MIN(target, end));
        if (action == SLOTS_RENEW ? shall_renew(p, s, target) : behind)
            add_step(p, action, s->name, target);
    }
}

static void create_node_slots(struct planning *p)
{
    const struct slots_look *l = p->l;
    const int n = l->view->n_nodes;
    /* The node's own slot comes first, because the others begin as copies of it. */
    for (int k = 0; k < n && l->policy.manage && p->room > SLOTS_SPARE; k++) {
        const int i = (p->node + k) % n;
        if (!shall_have_slot_of(p, i) || observe_slots_find(p->list, l->names[i]) ||
            (p->node == l->primary && slots_find_withheld(l, i, NULL)))
            continue;
        add_step(p, SLOTS_CREATE, l->names[i], node_slot_lsn(p, i));
        p->room--;
    }
}

/* PostgreSQL copies a slot with its xmin, and begins a new one at the last checkpoint. */
static void choose_source(const struct planning *p)
{
    lsn_t oldest = p->list->server.redo_lsn;
    for (int i = 0; i < p->list->n; i++) {
        const struct observe_slot *s = &p->list->slots[i];
        lsn_t target = 0;
        if (s->active || s->has_xmin || !s->restart_lsn || s->restart_lsn >= oldest ||
            !target_of(p, s, &target) || !target)
            continue;
        oldest = s->restart_lsn;
        (void)str_copy(p->out->source, sizeof(p->out->source), s->name);
    }
}

/* ---- markers and copies ---- */

static void add_mark(struct planning *p, const char *slot, int node)
{
    BUG_ON(p->n_marks == (int)ARRAY_LEN(p->marks));
    const uint32_t mark = slots_mark(p->l, slot, node);
    int at = p->n_marks++;
    for (; at > 0 && p->marks[at - 1] > mark; at--)
        p->marks[at] = p->marks[at - 1];
    p->marks[at] = mark;
}

/* A replica keeps a mark for as long as it has the slot. */
static void mark_present_slots(struct planning *p)
{
    const bool primary = p->node == p->l->primary;
    for (int i = 0; i < p->list->n && (p->equipped || !primary); i++) {
        const struct observe_slot *s = &p->list->slots[i];
        const struct slots_use use = slots_use(p->l, p->node, s);
        const bool unmarked = use.purpose == SLOTS_OTHER || use.purpose == SLOTS_OPERATOR;
        if (use.purpose == SLOTS_COPY || (use.purpose == SLOTS_REPLACED && p->l->policy.manage) ||
            (primary && unmarked && s->physical && !s->temporary && !slots_is_reserved(s)))
            add_mark(p, s->name, use.node);
    }
}

static int count_markers(const struct planning *p)
{
    return (p->n_marks + SLOTS_MARKS_PER_NAME - 1) / SLOTS_MARKS_PER_NAME;
}

static void marker_name(const struct planning *p, int k, char out[TOPO_NAME_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, TOPO_NAME_MAX);
    strbuf_adds(&b, SLOTS_MARKER_PREFIX);
    for (int i = k * SLOTS_MARKS_PER_NAME; i < p->n_marks && i < (k + 1) * SLOTS_MARKS_PER_NAME;
         i++)
        strbuf_addf(&b, "%08x", (unsigned)p->marks[i]);
    BUG_ON(b.truncated);
}

static bool is_current_marker(const struct planning *p, const char *slot)
{
    char name[TOPO_NAME_MAX];
    for (int k = 0; k < count_markers(p); k++) {
        marker_name(p, k, name);
        if (strcmp(name, slot) == 0)
            return true;
    }
    return false;
}

/* New markers come before old ones go, so no slot is ever without its mark. Returns false if they do not fit. */
static bool replace_markers(struct planning *p)
{
    char name[TOPO_NAME_MAX];
    int spare = p->node == p->l->primary ? SLOTS_SPARE : 0;
    /* A marker that replaces another one needs its slot only for a moment. */
    for (int i = 0; i < p->list->n; i++)
        spare -= spare > 0 && slots_use(p->l, p->node, &p->list->slots[i]).purpose == SLOTS_MARKER;
    for (int k = 0; k < count_markers(p); k++) {
        marker_name(p, k, name);
        if (observe_slots_find(p->list, name))
            continue;
        if (p->room <= spare)
            return false;
        add_step(p, SLOTS_CREATE, name, 0);
        p->room--;
    }
    for (int i = 0; i < p->list->n; i++) {
        const struct observe_slot *s = &p->list->slots[i];
        if (slots_use(p->l, p->node, s).purpose != SLOTS_MARKER || is_current_marker(p, s->name))
            continue;
        add_step(p, SLOTS_DROP, s->name, 0);
        p->room++;
    }
    return true;
}

/* A copy that is missing at a promotion cannot be made up for, so copies may take spare slots, but for one marker's. */
static void create_copies(struct planning *p)
{
    const struct observe_slot *missing[OBSERVE_SLOTS_MAX];
    int n = 0;
    mark_present_slots(p);
    for (int i = 0; i < p->primary_list->n && n + 1 < p->room; i++) {
        const struct observe_slot *s = &p->primary_list->slots[i];
        if (observe_slots_find(p->list, s->name) || !original_of(p, s->name))
            continue;
        missing[n++] = s;
        add_mark(p, s->name, -1);
    }
    if (!replace_markers(p))
        return;
    for (int i = 0; i < n && p->room > 0; i++, p->room--)
        add_step(p, SLOTS_CREATE, missing[i]->name, missing[i]->restart_lsn);
}

/* ---- the plan ---- */

int slots_room(const struct slots_look *l, int node)
{
    BUG_ON(!slots_known(l, l->primary));
    const struct observe_slots *list = l->of[node], *primary = l->of[l->primary];
    int room = list->server.max_slots - list->n;
    for (int i = 0; list->server.syncs && i < primary->n; i++)
        room -= primary->slots[i].failover && !observe_slots_find(list, primary->slots[i].name);
    return room;
}

/* A newer timeline shows that the primary of a member without a leader has been replaced. */
static bool is_outdated(const struct slots_look *l)
{
    const struct view *v = l->view;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].seen && !v->nodes[i].found &&
            v->nodes[i].timeline > v->nodes[l->primary].timeline)
            return true;
    return false;
}

enum slots_keeper slots_keeper(const struct slots_look *l, const struct slots_member *m)
{
    BUG_ON(m->primary >= l->view->n_nodes);
    if (m->follow_mode)
        return SLOTS_IN_FOLLOW_MODE;
    if (m->leads)
        return SLOTS_BY_THIS_LEADER;
    if (l->now - m->leader_seen_at < SLOTS_LEADERLESS_AFTER)
        return SLOTS_BY_OTHER_LEADER;
    return m->may_lead && l->primary >= 0 && l->primary == m->primary && !is_outdated(l)
               ? SLOTS_BY_THIS_MEMBER
               : SLOTS_BY_NO_MEMBER;
}

/* The first answer of each node tells which slot it streams by, and whether another program manages it. */
static bool may_plan(const struct slots_look *l, int node)
{
    const struct view *v = l->view;
    if (!slots_known(l, l->primary) || !slots_known(l, node) || v->nodes[node].found)
        return false;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].health.verdict == HEALTH_UNKNOWN && !v->nodes[i].found)
            return false;
    const struct view_node *primary = &v->nodes[l->primary];
    if (l->policy.leaderless && is_outdated(l))
        return false;
    return primary->health.verdict == HEALTH_OK && primary->obs.role == ROLE_PRIMARY &&
           (node == l->primary || slots_follows(l, node));
}

static void plan_steps(const struct slots_look *l, int node, struct slots_plan *out)
{
    struct planning p = {.l = l,
                         .node = node,
                         .list = l->of[node],
                         .primary_list = l->of[l->primary],
                         .equipped =
                             l->policy.manage &&
                             (node == l->primary ? has_successor(l) : slots_promotable(l, node)),
                         .rewind_lsn = slots_rewind_lsn(l),
                         .limit_lsn = limit_lsn(l),
                         .room = slots_room(l, node),
                         .out = out};
    /* The other steps must wait for a list that has the new names. */
    if (node == l->primary)
        slots_withheld_plan(l, out);
    if (out->n > 0)
        return;
    choose_source(&p);
    /* A list that is cut may lack any slot, and any marker. */
    if (!p.list->more) {
        create_copies(&p);
        create_node_slots(&p);
    }
    /* The source is advanced only when no new slot needs it any more. */
    move_slots(&p, SLOTS_RENEW);
    move_slots(&p, SLOTS_ADVANCE);
    for (int i = 0; i < p.list->n; i++) {
        const struct observe_slot *s = &p.list->slots[i];
        if (shall_drop(&p, s, slots_use(l, node, s)))
            add_step(&p, SLOTS_DROP, s->name, 0);
    }
}

bool slots_plan(const struct slots_look *l, int node, struct slots_plan *out)
{
    BUG_ON(node < 0 || node >= l->view->n_nodes);
    BUG_ON(l->policy.leaderless && !l->policy.advance_only);
    memset(out, 0, sizeof(*out));
    if (!may_plan(l, node))
        return false;
    out->role = l->of[node]->server.role;
    if (l->of[node]->server.may_manage)
        plan_steps(l, node, out);
    out->set_standby_slots =
        !l->policy.advance_only && slots_standby_names(l, node, out->standby_slots);
    if (out->set_standby_slots)
        (void)str_copy(out->old_standby_slots, sizeof(out->old_standby_slots),
                       l->of[node]->server.standby_slots);
    return out->n > 0 || out->set_standby_slots || slots_sync_is_late(l, node);
}

static bool is_marker(const struct slots_step *s)
{
    return slice_starts(slice_of(s->name), SLOTS_MARKER_PREFIX);
}

bool slots_step_is_safe(const struct slots_plan *plan, int step, uint64_t failed)
{
    BUG_ON(step < 0 || step >= plan->n);
    const struct slots_step *s = &plan->steps[step];
    const bool needs_marker =
        s->action == SLOTS_CREATE ? !slice_starts(slice_of(s->name), SLOTS_PREFIX) : is_marker(s);
    for (int i = 0; i < step && needs_marker; i++)
        if ((failed & BIT(i)) && plan->steps[i].action == SLOTS_CREATE &&
            is_marker(&plan->steps[i]))
            return false;
    return true;
}
