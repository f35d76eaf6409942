#include "slots_advice.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "slots_logical.h"

/* ---- replicas ---- */

static enum slots_reason logical_ready(const struct slots_look *l,
                                       const struct observe_slot *original, int node)
{
    const struct observe_slots *list = l->of[node];
    const struct observe_slot *s = observe_slots_find(list, original->name);
    if (!original->failover)
        return SLOTS_NO_FAILOVER;
    /* A promotion drops a synchronized slot that is still temporary. */
    if (s && s->synced && !s->temporary && !s->invalid)
        return SLOTS_FINE;
    if (!list->server.syncs || !list->server.feedback)
        return SLOTS_SYNC_OFF;
    return !s && list->n >= list->server.max_slots ? SLOTS_NO_ROOM : SLOTS_NOT_SYNCED;
}

enum slots_reason slots_ready(const struct slots_look *l, const struct observe_slot *original,
                              int node)
{
    BUG_ON(!slots_known(l, l->primary));
    const struct observe_slots *list = l->of[node];
    if (!slots_known(l, node))
        return SLOTS_NOT_COPIED;
    if (!original->physical)
        return logical_ready(l, original, node);
    const struct observe_slot *s = observe_slots_find(list, original->name);
    const bool usable = s && s->physical && !s->temporary && !s->invalid;
    if (usable && (!original->restart_lsn ||
                   (s->restart_lsn && !slots_before(list, original->restart_lsn, s->restart_lsn))))
        return SLOTS_FINE;
    if (!l->policy.manage)
        return SLOTS_NOT_MANAGED;
    if (usable && s->restart_lsn)
        return SLOTS_COPY_AHEAD;
    if (!list->server.may_manage)
        return SLOTS_NO_RIGHT;
    return !s && slots_room(l, node) <= 1 ? SLOTS_NO_ROOM : SLOTS_NOT_COPIED;
}

int slots_lacking(const struct slots_look *l, int node)
{
    BUG_ON(!slots_known(l, l->primary));
    const struct observe_slots *list = l->of[l->primary];
    int n = 0;
    for (int i = 0; i < list->n && node != l->primary; i++)
        n += slots_is_original(l, &list->slots[i]) &&
             slots_ready(l, &list->slots[i], node) != SLOTS_FINE;
    return n;
}

enum slots_reason slots_shortage(const struct slots_look *l, int node)
{
    if (!l->policy.manage || !slots_known(l, l->primary) || !slots_known(l, node) ||
        !slots_promotable(l, node) || l->view->n_nodes == 1)
        return SLOTS_FINE;
    for (int i = 0; i < l->view->n_nodes; i++) {
        const char *name = i == node ? l->names[i] : slots_choose(l, i, node);
        if (l->view->nodes[i].found || observe_slots_find(l->of[node], name) ||
            (node == l->primary && slots_find_withheld(l, i, NULL)))
            continue;
        if (!l->of[node]->server.may_manage)
            return SLOTS_NO_RIGHT;
        return slots_room(l, node) <= SLOTS_SPARE ? SLOTS_NO_ROOM : SLOTS_FINE;
    }
    return SLOTS_FINE;
}

/* ---- one slot ---- */

static struct slots_advice advise_original(const struct slots_look *l, const struct observe_slot *s)
{
    const struct observe_slot_server *server = &l->of[l->primary]->server;
    bool candidates = false;
    if (s->failover && slots_standby_is_absent(l))
        return (struct slots_advice){SLOTS_STANDBY_ABSENT, l->primary};
    for (int i = 0; i < l->view->n_nodes; i++) {
        if (!slots_may_succeed(l, l->primary, i))
            continue;
        candidates = true;
        const enum slots_reason r = slots_follows(l, i) ? slots_ready(l, s, i) : SLOTS_FINE;
        if (r != SLOTS_FINE && r != SLOTS_NOT_MANAGED && r != SLOTS_NO_FAILOVER)
            return (struct slots_advice){r, i};
    }
    if (s->failover && candidates && l->policy.manage && !server->may_set_standby_slots)
        return (struct slots_advice){SLOTS_NO_SETTING, l->primary};
    if (s->failover && candidates && server->standby_slots[0] && !slots_standbys(l))
        return (struct slots_advice){SLOTS_NO_STANDBY, l->primary};
    return (struct slots_advice){SLOTS_FINE, -1};
}

static struct slots_advice advise_unused(const struct slots_look *l, int node, struct slots_use use,
                                         enum slots_keeper keeper)
{
    const bool ours =
        use.purpose == SLOTS_NODE || use.purpose == SLOTS_REWIND || use.purpose == SLOTS_COPY;
    if (node == l->primary && use.node >= 0 && use.node != node && !slots_follows(l, use.node))
        return (struct slots_advice){SLOTS_NODE_AWAY, use.node};
    if (!ours)
        return (struct slots_advice){SLOTS_NO_CLIENT, node};
    if (keeper == SLOTS_IN_FOLLOW_MODE || !l->of[node]->server.may_manage)
        return (struct slots_advice){SLOTS_NOT_ADVANCED, node};
    return (struct slots_advice){keeper == SLOTS_BY_NO_MEMBER ? SLOTS_NO_LEADER : SLOTS_FINE, node};
}

struct slots_advice slots_advise(const struct slots_look *l, int node, const struct observe_slot *s,
                                 enum slots_keeper keeper)
{
    BUG_ON(!slots_known(l, node));
    const struct observe_slots *list = l->of[node];
    struct slots_advice a = {SLOTS_FINE, -1};
    const struct slots_use use = slots_use(l, node, s);
    const bool advancing = keeper != SLOTS_BY_NO_MEMBER && keeper != SLOTS_IN_FOLLOW_MODE;
    const bool idle_of_ours =
        !s->active && (use.purpose == SLOTS_COPY || slice_starts(slice_of(s->name), SLOTS_PREFIX));
    if (idle_of_ours && l->view->nodes[node].found)
        return (struct slots_advice){SLOTS_NOT_CONFIGURED, node};
    if (s->invalid)
        return (struct slots_advice){SLOTS_INVALIDATED, node};
    /* PostgreSQL moves a synchronized slot without making it active. */
    const bool synchronized = s->synced && list->server.syncs && list->server.role == ROLE_REPLICA;
    if (!s->active && !synchronized && s->restart_lsn &&
        ((idle_of_ours && !advancing) || slots_before(list, s->restart_lsn, list->server.redo_lsn)))
        a = advise_unused(l, node, use, keeper);
    if (a.reason == SLOTS_FINE && node == l->primary && slots_is_original(l, s))
        a = advise_original(l, s);
    return a;
}

/* ---- words ---- */

/* $ is the node. */
static const struct {
    const char *state, *text;
} reasons[SLOTS_REASON_NR] = {
    [SLOTS_FINE] = {"ok", ""},
    [SLOTS_NODE_AWAY] = {"unused",
                         "$ does not stream: start it, or remove it from the configuration"},
    [SLOTS_NO_CLIENT] = {"unused", "no client uses the slot: start its client, or drop it on $"},
    [SLOTS_NOT_ADVANCED] = {"unused",
                            "tanist advances no slot in follow mode, or if its role lacks "
                            "REPLICATION: drop the slot on $"},
    [SLOTS_NO_LEADER] = {"unused", "this member sees no leader, and may not advance the slots of $ "
                                   "itself: check etcd and the other members"},
    [SLOTS_NOT_CONFIGURED] = {"unused", "$ is not in the configuration, so tanist does not advance "
                                        "its slots: drop the slot there"},
    [SLOTS_INVALIDATED] = {"invalid", "PostgreSQL has invalidated the slot: see the log of $"},
    [SLOTS_NO_STANDBY] = {"waiting", "its subscriber waits until a replica streams from $, so that "
                                     "a failover loses no row: start a replica"},
    [SLOTS_STANDBY_ABSENT] = {"waiting",
                              "synchronized_standby_slots of $ names a slot that is missing or "
                              "unused: start that slot's client, or remove the name"},
    [SLOTS_NO_RIGHT] = {"not-ready", "tanist may not create slots on $: give its role REPLICATION"},
    [SLOTS_NO_ROOM] = {"not-ready", "$ has too few free slots: raise max_replication_slots"},
    [SLOTS_NOT_COPIED] = {"not-ready", "$ has no copy of the slot yet: wait a moment"},
    [SLOTS_COPY_AHEAD] = {"not-ready", "the slot on $ begins later than on the primary: let its "
                                       "client catch up"},
    [SLOTS_SYNC_OFF] = {"not-ready", "$ does not synchronize the slot: turn on "
                                     "sync_replication_slots and hot_standby_feedback there"},
    [SLOTS_NOT_SYNCED] = {"not-ready",
                          "$ has not synchronized the slot yet: let the subscriber run, and see "
                          "the log of that node"},
    [SLOTS_NO_SETTING] = {"not-ready", "tanist may not set synchronized_standby_slots on $: grant "
                                       "its role ALTER SYSTEM on that parameter"},
    [SLOTS_NOT_MANAGED] = {"not-ready", "$ has no copy of the slot: turn on manage_slots"},
    [SLOTS_NO_FAILOVER] = {"not-ready", "$ keeps logical slots only on PostgreSQL 17 and later, "
                                        "with failover = true"},
};

const char *slots_state_name(enum slots_reason r)
{
    BUG_ON((unsigned)r >= SLOTS_REASON_NR);
    return reasons[r].state;
}

void slots_advice_text(const struct view *v, struct slots_advice a, char *out, size_t cap)
{
    BUG_ON((unsigned)a.reason >= SLOTS_REASON_NR);
    BUG_ON(a.reason != SLOTS_FINE && (a.node < 0 || a.node >= v->n_nodes));
    struct strbuf b;
    strbuf_init(&b, out, cap);
    for (const char *p = reasons[a.reason].text; *p; p++)
        if (*p == '$')
            strbuf_adds(&b, v->nodes[a.node].name);
        else
            strbuf_addc(&b, *p);
}

const char *slots_purpose_name(enum slots_purpose p)
{
    static const char *const names[SLOTS_PURPOSE_NR] = {
        [SLOTS_OTHER] = "other",   [SLOTS_NODE] = "node",     [SLOTS_REWIND] = "rewind",
        [SLOTS_MARKER] = "marker", [SLOTS_OBSOLETE] = "node", [SLOTS_OPERATOR] = "node",
        [SLOTS_REPLACED] = "node", [SLOTS_COPY] = "copy"};
    BUG_ON((unsigned)p >= SLOTS_PURPOSE_NR);
    return names[p];
}
