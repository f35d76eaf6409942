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
        if (i == l->primary || !slots_promotable(l, i) || n->health.verdict == HEALTH_DOWN)
            continue;
        const struct observe_slot *s =
            observe_slots_find(l->of[l->primary], slots_choose(l, i, l->primary));
        if (s && (s->active || (s->used_at && l->now - s->used_at < SLOTS_AWAY_FOR)))
            bits |= BIT(i);
    }
    return bits;
}

static const char SEPARATORS[] = ", \"";

static bool is_listed(const char *names, const char *slot)
{
    for (const char *p = names; *p; p += strspn(p, SEPARATORS)) {
        const size_t n = strcspn(p, SEPARATORS);
        if (n == strlen(slot) && strncmp(p, slot, n) == 0)
            return true;
        p += n;
    }
    return false;
}

/* Returns true if `names` has one of ours. The others are added to b. */
static bool remove_ours(const char *names, struct strbuf *b)
{
    bool removed = false;
    for (const char *p = names + strspn(names, SEPARATORS); *p; p += strspn(p, SEPARATORS)) {
        const size_t n = strcspn(p, SEPARATORS);
        if (strncmp(p, SLOTS_PREFIX, strlen(SLOTS_PREFIX)) == 0)
            removed = true;
        else
            strbuf_addf(b, "%s%.*s", b->n ? ", " : "", (int)n, p);
        p += n;
    }
    return removed;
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
    const uint64_t streaming = slots_standbys(l) & ~BIT(node);
    uint64_t promotable = 0;
    for (int i = 0; i < l->view->n_nodes; i++)
        if (i != node && slots_promotable(l, i))
            promotable |= BIT(i);
    return streaming ? streaming : promotable;
}

static bool is_awaited(const struct slots_look *l, int node, uint64_t nodes,
                       const struct observe_slot *s)
{
    if (!s->physical || s->temporary)
        return false;
    /* A node's slot stays although it is invalid, because it is about to be renewed. */
    for (int i = 0; i < l->view->n_nodes; i++)
        if ((nodes & BIT(i)) && strcmp(slots_choose(l, i, node), s->name) == 0)
            return true;
    const enum slots_purpose purpose = slots_use(l, node, s).purpose;
    return !s->invalid && (purpose == SLOTS_OTHER || purpose == SLOTS_COPY) &&
           is_listed(l->of[node]->server.standby_slots, s->name);
}

bool slots_standby_names(const struct slots_look *l, int node, char out[OBSERVE_STANDBY_SLOTS_MAX])
{
    BUG_ON(!slots_known(l, node));
    const struct observe_slots *list = l->of[node];
    struct strbuf b;
    strbuf_init(&b, out, OBSERVE_STANDBY_SLOTS_MAX);
    if (!list->server.may_set_standby_slots || list->more || !is_in_use(l, node))
        return false;
    /* A replica that keeps no slots of ours must not name them: after a promotion subscribers would wait for ever. */
    if (node != l->primary && !(l->policy.manage && slots_promotable(l, node)))
        return remove_ours(list->server.standby_slots, &b) && !b.truncated;
    /* A replica's value is left until the slots that it would name are there. */
    if (node != l->primary && !observe_slots_find(list, l->names[l->primary]))
        return false;
    const uint64_t nodes = awaited_nodes(l, node);
    for (int i = 0; i < list->n; i++)
        if (is_awaited(l, node, nodes, &list->slots[i]))
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", list->slots[i].name);
    return !b.truncated && strcmp(out, list->server.standby_slots) != 0;
}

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

uint64_t slots_unattached(const struct slots_look *l)
{
    uint64_t bits = 0;
    if (!l->policy.manage || !slots_known(l, l->primary) || !l->of[l->primary]->server.may_manage)
        return 0;
    for (int i = 0; i < l->view->n_nodes; i++) {
        const struct view_node *n = &l->view->nodes[i];
        if (n->found || !slots_known(l, i) || !slots_follows(l, i) ||
            (n->obs.primary_slot[0] && !l->of[i]->server.lacks_dbname))
            continue;
        if (n->obs.streaming && view_upstream(l->view, i) == l->primary &&
            reconnects_at_once(l, i) &&
            observe_slots_find(l->of[l->primary], slots_choose(l, i, l->primary)))
            bits |= BIT(i);
    }
    return bits;
}
