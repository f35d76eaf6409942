#include "slots_logical.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

uint64_t slots_standbys(const struct slots_look *l)
{
    BUG_ON(l->primary < 0);
    uint64_t bits = 0;
    for (int i = 0; i < l->view->n_nodes; i++) {
        const struct view_node *n = &l->view->nodes[i];
        if (!slots_may_succeed(l, l->primary, i) || n->health.verdict == HEALTH_DOWN)
            continue;
        const struct observe_slot *s =
            observe_slots_find(l->of[l->primary], slots_choose(l, i, l->primary));
        if (s && (s->active || (s->used_at && l->now - s->used_at < SLOTS_AWAY_FOR)))
            bits |= BIT(i);
    }
    return bits;
}

/* ---- synchronized_standby_slots ---- */

static const char SEPARATORS[] = ", \t";

/* One element of the setting. */
struct listed {
    struct slice text;
    /* The slot that PostgreSQL takes it for. */
    char name[TOPO_NAME_MAX];
    bool ours;
};

/* Reads the element at *p, and moves *p behind it. Returns false at the end of the list. */
static bool next_listed(const char **p, struct listed *out)
{
    const char *at = *p + strspn(*p, SEPARATORS);
    const size_t n = strcspn(at, SEPARATORS);
    bool capitals = false, small = false;
    struct strbuf b;
    strbuf_init(&b, out->name, sizeof(out->name));
    for (size_t i = 0; i < n; i++) {
        const bool capital = at[i] >= 'A' && at[i] <= 'Z';
        capitals |= capital;
        small |= at[i] >= 'a' && at[i] <= 'z';
        if (at[i] != '"')
            strbuf_addc(&b, capital ? (char)(at[i] - 'A' + 'a') : at[i]);
    }
    out->text = (struct slice){at, n};
    out->ours = slice_starts(slice_of(out->name), SLOTS_PREFIX) || (capitals && !small);
    *p = at + n;
    return n > 0;
}

static bool is_listed(const char *names, const char *slot)
{
    struct listed e;
    while (next_listed(&names, &e))
        if (strcmp(e.name, slot) == 0)
            return true;
    return false;
}

static void add_listed(struct strbuf *b, const char *slot)
{
    const bool ours = slice_starts(slice_of(slot), SLOTS_PREFIX);
    strbuf_adds(b, b->n ? ", " : "");
    for (const char *p = slot; *p; p++)
        strbuf_addc(b, !ours && *p >= 'a' && *p <= 'z' ? (char)(*p - 'a' + 'A') : *p);
}

static bool is_in_use(const struct slots_look *l, int node)
{
    for (int i = 0; i < l->view->n_nodes; i++)
        if (slots_known(l, i) && l->of[i]->server.syncs && !l->view->nodes[i].found)
            return true;
    return l->of[node]->server.standby_slots[0] != '\0';
}

/* With no replica that streams, subscribers wait for whichever comes back first. */
static uint64_t awaited_nodes(const struct slots_look *l, int node)
{
    const uint64_t streaming = slots_standbys(l) & ~BIT(node) & ~view_remote(l->view, node);
    uint64_t promotable = 0;
    for (int i = 0; i < l->view->n_nodes; i++)
        if (slots_may_succeed(l, node, i))
            promotable |= BIT(i);
    return streaming ? streaming : promotable;
}

/* A node's slot is awaited although it is invalid, because it is about to be renewed. */
static bool is_awaited(const struct slots_look *l, int node, uint64_t nodes,
                       const struct observe_slot *s)
{
    for (int i = 0; i < l->view->n_nodes && s->physical && !s->temporary; i++)
        if ((nodes & BIT(i)) && strcmp(slots_choose(l, i, node), s->name) == 0)
            return true;
    return false;
}

bool slots_standby_names(const struct slots_look *l, int node, char out[OBSERVE_STANDBY_SLOTS_MAX])
{
    BUG_ON(!slots_known(l, node));
    const struct observe_slots *list = l->of[node];
    const char *names = list->server.standby_slots;
    struct strbuf b;
    strbuf_init(&b, out, OBSERVE_STANDBY_SLOTS_MAX);
    /* A value that is more than a list of names is the operator's as a whole. */
    if (!list->server.may_set_standby_slots || list->more || !is_in_use(l, node) ||
        strchr(names, '('))
        return false;
    const bool managed = l->policy.manage && (node == l->primary || slots_promotable(l, node));
    /* A replica's value is left until the slots that it would name are there. */
    if (managed && node != l->primary && !observe_slots_find(list, l->names[l->primary]))
        return false;
    const uint64_t nodes = managed ? awaited_nodes(l, node) : 0;
    bool changed = false;
    struct listed e;
    while (next_listed(&names, &e)) {
        /* Even without manage_slots, a name of ours goes with its slot: subscribers would wait for ever. */
        const struct observe_slot *s = observe_slots_find(list, e.name);
        const bool of_a_node = s && slots_use(l, node, s).purpose != SLOTS_OTHER &&
                               slots_use(l, node, s).purpose != SLOTS_COPY;
        if (e.ours && (!s || (managed && of_a_node && !is_awaited(l, node, nodes, s))))
            changed = true;
        else
            strbuf_addf(&b, "%s%.*s", b.n ? ", " : "", (int)e.text.n, e.text.p);
    }
    for (int i = 0; i < list->n; i++) {
        const struct observe_slot *s = &list->slots[i];
        if (!is_awaited(l, node, nodes, s) || is_listed(out, s->name))
            continue;
        add_listed(&b, s->name);
        changed = true;
    }
    return changed && !b.truncated;
}

bool slots_standby_is_absent(const struct slots_look *l)
{
    BUG_ON(!slots_known(l, l->primary));
    const struct observe_slots *list = l->of[l->primary];
    const char *names = list->server.standby_slots;
    struct listed e;
    if (list->more || !list->server.may_set_standby_slots || strchr(names, '('))
        return false;
    while (next_listed(&names, &e)) {
        const struct observe_slot *s = observe_slots_find(list, e.name);
        if ((!e.ours || !l->policy.manage) &&
            (!s || (!s->active && l->now - s->unused_since >= SLOTS_AWAY_FOR)))
            return true;
    }
    return false;
}

/* ---- replicas ---- */

bool slots_sync_is_late(const struct slots_look *l, int node)
{
    BUG_ON(!slots_known(l, l->primary));
    const struct observe_slots *list = l->of[node], *primary = l->of[l->primary];
    for (int i = 0; i < primary->n && list->server.syncs && list->server.feedback; i++) {
        const struct observe_slot *s = &primary->slots[i];
        if (s->failover && !s->invalid && !observe_slots_find(list, s->name))
            return true;
    }
    return false;
}

/* PostgreSQL starts the next WAL receiver only when the replica has replayed what it has. */
static bool reconnects_at_once(const struct slots_look *l, int node)
{
    const struct observation *o = &l->view->nodes[node].obs;
    return !o->delayed && !o->replay_paused && !o->no_alter_system &&
           o->receive_lsn <= o->replay_lsn + l->of[node]->server.segment_size;
}

/* A copy or a restore of another replica brings that replica's slot name along, and keeps it from streaming. */
static bool has_wrong_slot(const struct slots_look *l, int node)
{
    const char *slot = l->view->nodes[node].obs.primary_slot;
    return slot[0] && strcmp(slot, slots_choose(l, node, l->primary)) != 0;
}

static bool lacks_slot_or_dbname(const struct slots_look *l, int node)
{
    return l->policy.manage &&
           (!l->view->nodes[node].obs.primary_slot[0] || l->of[node]->server.lacks_dbname) &&
           observe_slots_find(l->of[l->primary], slots_choose(l, node, l->primary));
}

uint64_t slots_unattached(const struct slots_look *l)
{
    uint64_t bits = 0;
    if (!slots_known(l, l->primary) || !l->of[l->primary]->server.may_manage)
        return 0;
    for (int i = 0; i < l->view->n_nodes; i++) {
        const struct view_node *n = &l->view->nodes[i];
        if (n->found || !slots_known(l, i) || !slots_follows(l, i) || !n->obs.streaming ||
            view_upstream(l->view, i) != l->primary || !reconnects_at_once(l, i))
            continue;
        if (slots_is_overdrawn(l, i) ? n->obs.primary_slot[0] != '\0'
                                     : lacks_slot_or_dbname(l, i) || has_wrong_slot(l, i))
            bits |= BIT(i);
    }
    return bits;
}
