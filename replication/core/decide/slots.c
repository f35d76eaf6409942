#include "slots.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* FNV-1a: slot names must be the same in every run and on every machine, so that the process-local hash will not do. */
static uint32_t name_hash(const char *s)
{
    uint32_t h = 2166136261u;
    for (; *s; s++)
        h = (h ^ (uint8_t)*s) * 16777619u;
    return h;
}

enum { SLOT_NAME_LEN_MAX = TOPO_NAME_MAX - 1, HASH_SUFFIX_LEN = 9 };

void slots_name(const char *node_name, char out[TOPO_NAME_MAX])
{
    struct strbuf b;
    bool changed = false;
    strbuf_init(&b, out, TOPO_NAME_MAX);
    strbuf_adds(&b, SLOTS_PREFIX);
    for (const char *s = node_name; *s; s++) {
        bool plain = (*s >= 'a' && *s <= 'z') || (*s >= '0' && *s <= '9') || *s == '_';
        if (b.n == SLOT_NAME_LEN_MAX) {
            changed = true;
            break;
        }
        strbuf_addc(&b, plain ? *s : *s >= 'A' && *s <= 'Z' ? (char)(*s - 'A' + 'a') : '_');
        changed = changed || !plain;
    }
    if (!changed)
        return;
    if (b.n > SLOT_NAME_LEN_MAX - HASH_SUFFIX_LEN) {
        b.n = SLOT_NAME_LEN_MAX - HASH_SUFFIX_LEN;
        b.p[b.n] = '\0';
    }
    strbuf_addf(&b, "_%08x", (unsigned)name_hash(node_name));
    BUG_ON(b.truncated);
}

void slots_choose(const struct view *v, int node, int primary, char out[TOPO_NAME_MAX])
{
    BUG_ON(node < 0 || node >= v->n_nodes);
    const struct observation *o = &v->nodes[node].obs;
    const bool foreign =
        o->receiver_slot[0] && !slice_starts(slice_of(o->receiver_slot), SLOTS_PREFIX);
    if (foreign && o->streaming && primary >= 0 && view_upstream(v, node) == primary)
        (void)str_copy(out, TOPO_NAME_MAX, o->receiver_slot);
    else
        slots_name(v->nodes[node].name, out);
}

const struct observe_slot *slots_find(const struct observe_slots *slots, const char *name)
{
    for (int i = 0; i < slots->n; i++)
        if (!strcmp(slots->slots[i].name, name))
            return &slots->slots[i];
    return NULL;
}

static bool is_wanted(const struct view *v, int writer, uint64_t followers, const char *slot)
{
    char name[TOPO_NAME_MAX];
    for (int i = 0; i < v->n_nodes; i++) {
        if (i == writer || !(followers & (UINT64_C(1) << i)))
            continue;
        slots_name(v->nodes[i].name, name);
        if (!strcmp(name, slot))
            return true;
    }
    return false;
}

static void add_step(struct slots_plan *out, enum slots_action action, int for_node,
                     const char *name)
{
    struct slots_step *s = &out->steps[out->n++];
    s->action = action;
    s->for_node = for_node;
    (void)str_copy(s->name, sizeof(s->name), name);
}

void slots_plan(const struct view *v, int writer, uint64_t followers,
                const struct observe_slots *actual, struct slots_plan *out)
{
    char name[TOPO_NAME_MAX];
    out->n = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        if (i == writer || !(followers & (UINT64_C(1) << i)))
            continue;
        slots_name(v->nodes[i].name, name);
        if (!slots_find(actual, name))
            add_step(out, SLOTS_CREATE, i, name);
    }
    for (int i = 0; i < actual->n; i++) {
        const struct observe_slot *s = &actual->slots[i];
        bool ours =
            s->physical && !s->temporary && !strncmp(s->name, SLOTS_PREFIX, strlen(SLOTS_PREFIX));
        if (ours && !s->active && !is_wanted(v, writer, followers, s->name))
            add_step(out, SLOTS_DROP, -1, s->name);
    }
}

static bool is_used_by_node(const struct view *v, const char *slot)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (!strcmp(v->nodes[i].obs.receiver_slot, slot))
            return true;
    return false;
}

void slots_of_others(const struct view *v, const struct observe_slots *slots,
                     struct observe_slots *out)
{
    out->n = 0;
    out->more = slots->more;
    for (int i = 0; i < slots->n; i++) {
        const struct observe_slot *s = &slots->slots[i];
        const bool ours = s->physical && !strncmp(s->name, SLOTS_PREFIX, strlen(SLOTS_PREFIX));
        if (!s->temporary && !ours && !is_used_by_node(v, s->name))
            out->slots[out->n++] = *s;
    }
}

uint64_t slots_followers(const struct view *v, int node, int writer)
{
    char name[TOPO_NAME_MAX];
    uint64_t bits = 0;
    for (int i = 0; node == writer && i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        slots_name(n->name, name);
        const bool other = n->seen && n->health.verdict == HEALTH_OK && n->obs.streaming &&
                           view_upstream(v, i) == writer && strcmp(n->obs.receiver_slot, name) != 0;
        if (i != writer && !other)
            bits |= UINT64_C(1) << i;
    }
    return bits;
}

static bool may_lose_slots(const struct slots_look *l)
{
    const struct view *v = l->view;
    const struct view_node *n = &v->nodes[l->node];
    if (!n->seen || !n->obs.idle_slots || n->health.verdict != HEALTH_OK)
        return false;
    if (l->node == l->writer)
        return n->obs.role == ROLE_PRIMARY;
    return n->obs.role == ROLE_REPLICA && n->obs.streaming && l->writer >= 0 &&
           view_upstream(v, l->node) == l->writer && n->timeline == v->nodes[l->writer].timeline;
}

static usec_t idle_since(const struct slots_idle *idle, const char *name, usec_t now)
{
    for (int i = 0; i < idle->n; i++)
        if (!strcmp(idle->slots[i].name, name))
            return idle->slots[i].since;
    return now;
}

const char *slots_idle(struct slots_idle *idle, const struct slots_look *l, usec_t now)
{
    if (l->slots->n == 0 || !may_lose_slots(l)) {
        idle->n = 0;
        return NULL;
    }
    const struct slots_idle was = *idle;
    struct slots_plan plan;
    const char *found = NULL;
    idle->n = 0;
    slots_plan(l->view, l->node, slots_followers(l->view, l->node, l->writer), l->slots, &plan);
    for (int i = 0; i < plan.n && idle->n < SLOTS_IDLE_MAX; i++) {
        if (plan.steps[i].action != SLOTS_DROP)
            continue;
        const int at = idle->n++;
        (void)str_copy(idle->slots[at].name, TOPO_NAME_MAX, plan.steps[i].name);
        idle->slots[at].since = idle_since(&was, plan.steps[i].name, now);
        if (!found && now - idle->slots[at].since >= SLOTS_IDLE_FOR)
            found = idle->slots[at].name;
    }
    return found;
}
