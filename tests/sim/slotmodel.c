#include "slotmodel.h"

#include <string.h>

#include "sim.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/slots_logical.h"

static_assert((int)SIM_SLOT_NODES == (int)SIM_NODES_MAX, "a slot for each node");

enum { SEGMENT = 4096, KEEP_BYTES = 16 * SEGMENT };
static const usec_t CHECKPOINT_EVERY = 3 * SIM_SEC, ORIGINAL_DROPPED_AT = 30 * SIM_SEC;
/* A program's slot on the primary, the operator's own on a replica, and a subscriber's. */
static const char BACKUP[] = "backup", MINE[] = "mine", FEED[] = "feed";

/* ---- the nodes ---- */

static int find_named(const struct sim *s, int i, const char *name)
{
    for (int k = 0; k < SIM_NAMED_SLOTS; k++)
        if (strcmp(s->slot_model.on[i].named[k].name, name) == 0)
            return k;
    return -1;
}

static struct sim_slot *named(struct sim *s, int i, const char *name)
{
    const int k = find_named(s, i, name);
    return k < 0 ? NULL : &s->slot_model.on[i].named[k];
}

static struct sim_slot *add_named(struct sim *s, int i, const char *name, lsn_t lsn)
{
    struct sim_slot *slot = named(s, i, "");
    BUG_ON(!slot);
    *slot = (struct sim_slot){.lsn = lsn};
    (void)str_copy(slot->name, sizeof(slot->name), name);
    return slot;
}

/* Half of the runs have PostgreSQL 17. */
static bool synchronizes(const struct sim *s)
{
    return s->seed % 2 == 0;
}

/* A walsender ends with its server, although the receiver may notice that later. */
static bool is_used(const struct sim *s, int i, int node)
{
    const struct sim_node *r = &s->nodes[node];
    return r->up && r->streaming && r->use_slot && r->upstream == i &&
           r->heard_at > s->nodes[i].down_at;
}

void sim_slots_init(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++)
        s->slot_model.on[i].redo = s->nodes[i].flush;
    s->slot_model.checkpoint_max = s->slot_model.client_max = s->nodes[0].flush;
    (void)add_named(s, 0, BACKUP, s->nodes[0].flush);
    /* Only the second node has synchronized the subscriber's slot. */
    for (int i = 0; i < 2 && i < s->n_nodes && synchronizes(s); i++)
        add_named(s, i, FEED, s->nodes[0].flush)->logical = true;
    if (s->n_nodes > 1)
        (void)add_named(s, s->n_nodes - 1, MINE, s->nodes[0].flush);
}

void sim_slots_wipe(struct sim *s, int i, int source)
{
    s->nodes[i].slots = 0;
    s->slot_model.on[i] = (struct sim_node_slots){.redo = s->slot_model.on[source].redo};
}

static void checkpoint(struct sim *s, int i)
{
    struct sim_slots *m = &s->slot_model;
    const struct sim_node *n = &s->nodes[i];
    const lsn_t redo = !n->recovery ? n->flush : n->upstream >= 0 ? m->on[n->upstream].redo : 0;
    if (!n->up || n->frozen || !redo || (n->recovery && redo >= n->replay))
        return;
    m->on[i].previous_redo = m->on[i].redo;
    m->on[i].redo = redo;
    if (redo > m->checkpoint_max)
        m->checkpoint_max = redo;
}

/* The program is slow, and in one run of three its slot is dropped. */
static void run_client(struct sim *s, int i)
{
    struct sim_slots *m = &s->slot_model;
    struct sim_slot *backup = named(s, i, BACKUP), *mine = named(s, i, MINE);
    if (mine)
        mine->name[0] = '\0';
    if (!backup || i != s->check.newest_writer)
        return;
    if (backup->lsn < s->nodes[i].flush)
        backup->lsn += (s->nodes[i].flush - backup->lsn) / 200;
    if (backup->lsn > m->client_max)
        m->client_max = backup->lsn;
    if (s->seed % 3 == 0 && s->now > ORIGINAL_DROPPED_AT)
        backup->name[0] = '\0';
}

void sim_slots_step(struct sim *s)
{
    struct sim_slots *m = &s->slot_model;
    const bool due = s->now >= m->checkpoint_at;
    if (due)
        m->checkpoint_at = s->now + CHECKPOINT_EVERY;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (due)
            checkpoint(s, i);
        if (n->up && !n->recovery)
            run_client(s, i);
        if (n->upstream >= 0 && is_used(s, n->upstream, i)) {
            m->on[n->upstream].of_node[i].lsn = n->flush;
            m->on[n->upstream].of_node[i].xmin = true;
        }
    }
}

/* A slot that a failover has created begins at the last checkpoint. */
static lsn_t node_slot_lsn(const struct sim *s, int i, int node)
{
    const struct sim_node_slots *on = &s->slot_model.on[i];
    return on->of_node[node].lsn ? on->of_node[node].lsn : on->redo;
}

void sim_slots_observe(const struct sim *s, int i, struct observe_slots *out)
{
    const struct sim_node *n = &s->nodes[i];
    const struct sim_node_slots *on = &s->slot_model.on[i];
    observe_slots_clear(out, 0);
    out->server = (struct observe_slot_server){
        .role = n->recovery ? ROLE_REPLICA : ROLE_PRIMARY,
        .checkpoint_lsn = on->redo,
        .redo_lsn = s->bug == SIM_BUG_NO_REWIND_WAL ? n->flush : on->redo,
        .segment_size = SEGMENT,
        .max_slots = SIM_SLOT_NODES + SIM_NAMED_SLOTS,
        .may_manage = true,
        .syncs = synchronizes(s),
        .may_set_standby_slots = synchronizes(s)};
    (void)str_copy(out->server.standby_slots, sizeof(on->standby_slots), on->standby_slots);
    for (int j = 0; j < s->n_nodes; j++) {
        if (!(n->slots & BIT(j)))
            continue;
        struct observe_slot *slot = &out->slots[out->n++];
        *slot = (struct observe_slot){.physical = true,
                                      .active = is_used(s, i, j),
                                      .has_xmin = on->of_node[j].xmin,
                                      .restart_lsn = node_slot_lsn(s, i, j)};
        slots_name(s->names.nodes[j].name, slot->name);
    }
    for (int k = 0; k < SIM_NAMED_SLOTS; k++) {
        const struct sim_slot *m = &on->named[k];
        /* The operator drops that slot when its node is promoted. */
        if (!m->name[0] || (!n->recovery && strcmp(m->name, MINE) == 0))
            continue;
        struct observe_slot *slot = &out->slots[out->n++];
        const bool misled = s->bug == SIM_BUG_COPY_PAST_CLIENT && !n->recovery && m->lsn;
        *slot = (struct observe_slot){.physical = !m->logical,
                                      .failover = m->logical,
                                      .synced = m->logical && i != 0,
                                      .restart_lsn = misled ? n->flush : m->lsn};
        (void)str_copy(slot->name, sizeof(slot->name), m->name);
    }
}

/* ---- plans ---- */

static int node_of_slot(const struct sim *s, const char *slot)
{
    char name[TOPO_NAME_MAX];
    for (int j = 0; j < s->n_nodes; j++) {
        slots_name(s->names.nodes[j].name, name);
        if (strcmp(name, slot) == 0)
            return j;
    }
    return -1;
}

/* NULL: node i has no such slot. */
static struct sim_slot *find(struct sim *s, int i, const char *name)
{
    const int j = node_of_slot(s, name);
    if (j < 0)
        return named(s, i, name);
    if (!(s->nodes[i].slots & BIT(j)))
        return NULL;
    s->slot_model.on[i].of_node[j].lsn = node_slot_lsn(s, i, j);
    return &s->slot_model.on[i].of_node[j];
}

static void check_advance(struct sim *s, int i, const char *name, lsn_t lsn)
{
    /* The client goes on from its slot on a new primary, which run_client may not have seen yet. */
    const struct sim_slot *used =
        s->check.newest_writer < 0 ? NULL : named(s, s->check.newest_writer, BACKUP);
    if (strcmp(name, BACKUP) == 0 && lsn > s->slot_model.client_max && (!used || lsn > used->lsn))
        sim_check_fail(s, "a copy of a slot keeps what its client still needs", "node %d", i);
    if (node_of_slot(s, name) >= 0 && lsn > s->slot_model.checkpoint_max)
        sim_check_fail(s, "our slots keep the WAL since the last checkpoint, for a rewind",
                       "%s on node %d", name, i);
}

static bool rename_slot(struct sim *s, int i, struct sim_slot *slot, const struct slots_step *step)
{
    const int from = node_of_slot(s, step->name), to = node_of_slot(s, step->new_name);
    BUG_ON(from < 0 && to < 0);
    if (slot->lsn > step->lsn)
        return true;
    if (find(s, i, step->new_name))
        return false;
    sim_trace(s, "slot %s on node %d becomes %s", step->name, i, step->new_name);
    struct sim_slot *copy =
        to < 0 ? add_named(s, i, step->new_name, 0) : &s->slot_model.on[i].of_node[to];
    copy->lsn = slot->lsn;
    copy->xmin = slot->xmin;
    copy->withheld_from = from;
    *slot = (struct sim_slot){0};
    s->nodes[i].slots ^= BIT(to < 0 ? from : to);
    return true;
}

/* Returns false if the step fails. */
static bool take_step(struct sim *s, int i, const char *source, const struct slots_step *step)
{
    struct sim_node *n = &s->nodes[i];
    struct sim_slot *slot = find(s, i, step->name);
    const int j = node_of_slot(s, step->name);
    const bool ours = slice_starts(slice_of(step->name), SLOTS_PREFIX);
    if ((!ours && !n->recovery) || strcmp(step->name, MINE) == 0)
        sim_check_fail(s, "slots of others are left alone", "%s on node %d", step->name, i);
    if ((slot && j >= 0 && is_used(s, i, j)) || (!slot && step->action != SLOTS_CREATE))
        return true;
    if (step->action == SLOTS_RENAME)
        return rename_slot(s, i, slot, step);
    if (step->action == SLOTS_DROP) {
        *slot = (struct sim_slot){0};
        n->slots &= j < 0 ? n->slots : ~BIT(j);
        return true;
    }
    if (!slot || step->action == SLOTS_RENEW) {
        const struct sim_slot *from = source[0] ? find(s, i, source) : NULL;
        if (source[0] && !from)
            return false;
        const lsn_t lsn = !step->lsn ? 0 : from ? from->lsn : s->slot_model.on[i].redo;
        n->slots |= j < 0 ? 0 : BIT(j);
        slot = slot    ? slot
               : j < 0 ? add_named(s, i, step->name, 0)
                       : &s->slot_model.on[i].of_node[j];
        slot->xmin = from && from->xmin;
        slot->lsn = lsn;
    }
    const lsn_t end = n->recovery ? n->replay : n->flush, lsn = step->lsn < end ? step->lsn : end;
    if (lsn > slot->lsn) {
        check_advance(s, i, step->name, lsn);
        slot->lsn = lsn;
    }
    return true;
}

void sim_slots_apply(struct sim *s, int i, const struct slots_plan *plan)
{
    struct sim_node_slots *on = &s->slot_model.on[i];
    for (int k = 0; k < plan->n && s->nodes[i].recovery == (plan->role == ROLE_REPLICA); k++)
        if (!take_step(s, i, plan->source, &plan->steps[k]))
            return;
    if (plan->set_standby_slots)
        (void)str_copy(on->standby_slots, sizeof(on->standby_slots), plan->standby_slots);
}

/* The planted bug takes a slot on a replica for a copy although it has no mark. */
WRAP(slots_plan);
bool __wrap_slots_plan(const struct slots_look *l, int node, struct slots_plan *out)
{
    struct observe_slots *list = &sim_current()->cluster->nodes[node]->slots;
    if (sim_world->bug == SIM_BUG_UNMARKED_COPY && observe_slots_find(list, MINE)) {
        struct observe_slot *marker = &list->slots[list->n++];
        *marker = (struct observe_slot){.physical = true};
        snprintf(marker->name, sizeof(marker->name), SLOTS_MARKER_PREFIX "%08x",
                 (unsigned)slots_mark(l, MINE, -1));
    }
    return __real_slots_plan(l, node, out);
}

/* ---- in the end ---- */

static bool names_streaming_replicas(const struct sim *s, int w)
{
    char name[TOPO_NAME_MAX];
    uint64_t streaming = 0, listed = 0;
    for (int j = 0; j < s->n_nodes; j++) {
        slots_name(s->names.nodes[j].name, name);
        streaming |= is_used(s, w, j) && !view_is_remote(&s->names, w, j) ? BIT(j) : 0;
        listed |= strstr(s->slot_model.on[w].standby_slots, name) ? BIT(j) : 0;
    }
    const bool alone = (view_remote(&s->names, w) | BIT(w)) == BIT(s->n_nodes) - 1;
    return streaming || alone ? listed == streaming : listed != 0;
}

/* A node that stays down keeps its withheld slot. */
static uint64_t withheld_of_stopped(const struct sim *s, int i)
{
    uint64_t nodes = 0;
    for (const struct sim_slot *slot = s->slot_model.on[i].named;
         slot < s->slot_model.on[i].named + SIM_NAMED_SLOTS; slot++)
        if (slice_starts(slice_of(slot->name), SLOTS_WITHHELD_PREFIX) &&
            !s->nodes[slot->withheld_from].up)
            nodes |= BIT(slot->withheld_from);
    return nodes;
}

const char *sim_slots_unsettled(const struct sim *s, int i, int w)
{
    const struct sim_node *n = &s->nodes[i];
    const struct sim_node_slots *on = &s->slot_model.on[i];
    const uint64_t configured = (BIT(s->n_nodes) - 1) & ~view_found(&s->names);
    if (s->mode == FAILOVER_FOLLOW || s->n_nodes == 1 || !(configured & BIT(i)) ||
        (i != w && !(n->up && n->recovery && n->streaming && n->upstream == w)))
        return NULL;
    if ((n->slots | withheld_of_stopped(s, i)) != configured)
        return "a node's slot is missing";
    for (int j = 0; j < s->n_nodes; j++) {
        if (is_used(s, i, j) || !(n->slots & BIT(j)))
            continue;
        if (node_slot_lsn(s, i, j) + KEEP_BYTES + SEGMENT < on->previous_redo)
            return "an unused slot keeps more than the limit";
        if (i != w && on->of_node[j].xmin)
            return "an unused slot holds back vacuum";
    }
    if (i == w)
        return synchronizes(s) && !names_streaming_replicas(s, w)
                   ? "subscribers do not wait for the replicas that stream"
                   : NULL;
    /* The first primary may have been replaced before its slot was marked. */
    if ((find_named(s, i, BACKUP) < 0) != (find_named(s, w, BACKUP) < 0) && i != 0)
        return "a copy is missing, or has outlived its original";
    return i == 0 && find_named(s, i, FEED) >= 0 && find_named(s, w, FEED) >= 0
               ? "a failover slot is left from its time as primary"
               : NULL;
}
