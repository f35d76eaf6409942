#include "slots.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/str.h"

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
    strbuf_addf(&b, "_%08x", (unsigned)fnv32(slice_of(node_name)));
    BUG_ON(b.truncated);
}

void slots_look_init(struct slots_look *l, const struct view *v)
{
    l->view = v;
    for (int i = 0; i < v->n_nodes; i++)
        slots_name(v->nodes[i].name, l->names[i]);
}

bool slots_known(const struct slots_look *l, int node)
{
    BUG_ON(node >= l->view->n_nodes);
    return node >= 0 && l->view->nodes[node].seen &&
           l->of[node]->server.role == l->view->nodes[node].obs.role;
}

bool slots_promotable(const struct slots_look *l, int node)
{
    const struct view_node *n = &l->view->nodes[node];
    return n->promotable && !n->found && !n->obs.delayed;
}

bool slots_may_succeed(const struct slots_look *l, int primary, int node)
{
    return node != primary && slots_promotable(l, node) && !view_is_remote(l->view, primary, node);
}

bool slots_is_overdrawn(const struct slots_look *l, int node)
{
    const struct view *v = l->view;
    return view_is_remote(v, l->primary, node) && l->policy.keep_bytes &&
           view_position(v, node) + l->policy.keep_bytes < view_position(v, l->primary);
}

bool slots_follows(const struct slots_look *l, int node)
{
    BUG_ON(l->primary < 0);
    const struct view_node *n = &l->view->nodes[node], *primary = &l->view->nodes[l->primary];
    return n->health.verdict == HEALTH_OK && view_of_cluster(n, primary->obs.system_identifier) &&
           n->obs.role == ROLE_REPLICA && (n->obs.streaming || n->obs.restores) &&
           n->timeline == primary->timeline;
}

bool slots_before(const struct observe_slots *list, lsn_t a, lsn_t b)
{
    BUG_ON(list->server.segment_size == 0);
    return a / list->server.segment_size < b / list->server.segment_size;
}

static bool has_prefix(const char *name, const char *prefix)
{
    return slice_starts(slice_of(name), prefix);
}

/* A configured replica other than `but` whose primary_slot_name is that slot; or -1. */
static int named_by(const struct view *v, const char *slot, int but)
{
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (i != but && !n->found && n->obs.role == ROLE_REPLICA &&
            strcmp(n->obs.primary_slot, slot) == 0)
            return i;
    }
    return -1;
}

const char *slots_choose(const struct slots_look *l, int node, int upstream)
{
    BUG_ON(node < 0 || node >= l->view->n_nodes);
    BUG_ON(upstream < 0 || upstream >= l->view->n_nodes);
    const struct observation *o = &l->view->nodes[node].obs;
    const char *own = o->primary_slot;
    if (o->role != ROLE_REPLICA || !own[0] || has_prefix(own, SLOTS_PREFIX) ||
        (l->policy.manage && view_is_remote(l->view, l->primary, node)))
        return l->names[node];
    if (o->streaming && view_upstream(l->view, node) == upstream)
        return own;
    /* A copy of another replica brings that replica's slot name along. */
    const struct observe_slot *s = observe_slots_find(l->of[upstream], own);
    return s && s->physical && named_by(l->view, own, node) < 0 ? own : l->names[node];
}

void slots_withheld_name(const struct slots_look *l, int node, lsn_t start, char out[TOPO_NAME_MAX])
{
    BUG_ON(l->primary < 0);
    snprintf(out, TOPO_NAME_MAX, SLOTS_WITHHELD_PREFIX "%08x_%u_%llu",
             (unsigned)fnv32(slice_of(l->names[node])), l->view->nodes[l->primary].timeline,
             (unsigned long long)start);
}

const struct observe_slot *slots_find_withheld(const struct slots_look *l, int node, lsn_t *start)
{
    BUG_ON(l->primary < 0);
    const struct observe_slots *list = l->of[l->primary];
    const struct observe_slot *found = NULL;
    lsn_t latest = 0, lsn = 0;
    for (const struct observe_slot *s = list->slots; s < list->slots + list->n; s++) {
        char name[TOPO_NAME_MAX];
        if (!has_prefix(s->name, SLOTS_WITHHELD_PREFIX) ||
            !str_to_u64(strrchr(s->name, '_') + 1, &lsn))
            continue;
        slots_withheld_name(l, node, lsn, name);
        if (strcmp(name, s->name) == 0 && lsn > latest) {
            found = s;
            latest = lsn;
        }
    }
    if (start)
        *start = latest;
    return found && !observe_slots_find(list, l->names[node]) ? found : NULL;
}

uint32_t slots_mark(const struct slots_look *l, const char *slot, int node)
{
    char text[2 * TOPO_NAME_MAX];
    snprintf(text, sizeof(text), "%s %s", slot, node < 0 ? "" : l->names[node]);
    return fnv32(slice_of(text));
}

bool slots_marked(const struct observe_slots *list, uint32_t mark)
{
    char text[SLOTS_MARK_LEN + 1];
    snprintf(text, sizeof(text), "%08x", (unsigned)mark);
    for (int i = 0; i < list->n; i++) {
        const char *name = list->slots[i].name;
        if (!has_prefix(name, SLOTS_MARKER_PREFIX))
            continue;
        for (size_t at = strlen(SLOTS_MARKER_PREFIX); at < strlen(name); at += SLOTS_MARK_LEN)
            if (strncmp(name + at, text, SLOTS_MARK_LEN) == 0)
                return true;
    }
    return false;
}

static bool has_marker(const struct observe_slots *list)
{
    for (int i = 0; i < list->n; i++)
        if (has_prefix(list->slots[i].name, SLOTS_MARKER_PREFIX))
            return true;
    return false;
}

static struct slots_use use_of_ours(const struct slots_look *l, int on,
                                    const struct observe_slot *s)
{
    const char *name = s->name;
    for (int i = 0; i < l->view->n_nodes; i++)
        if (!l->view->nodes[i].found && strcmp(l->names[i], name) == 0)
            return (struct slots_use){i == on ? SLOTS_REWIND : SLOTS_NODE, i};
    const bool withheld = on == l->primary && has_prefix(name, SLOTS_WITHHELD_PREFIX);
    for (int i = 0; withheld && i < l->view->n_nodes; i++)
        if (slots_find_withheld(l, i, NULL) == s)
            return (struct slots_use){SLOTS_NODE, i};
    return (struct slots_use){has_prefix(name, SLOTS_MARKER_PREFIX) ? SLOTS_MARKER : SLOTS_OBSOLETE,
                              -1};
}

struct slots_use slots_use(const struct slots_look *l, int on, const struct observe_slot *s)
{
    const struct observe_slots *list = l->of[on];
    if (!s->physical || s->temporary)
        return (struct slots_use){SLOTS_OTHER, -1};
    if (has_prefix(s->name, SLOTS_PREFIX))
        return use_of_ours(l, on, s);
    const bool replica = list->server.role == ROLE_REPLICA;
    const int user = named_by(l->view, s->name, on);
    if (!replica && user >= 0)
        return (struct slots_use){SLOTS_OPERATOR, user};
    const bool has_marks = has_marker(list);
    /* A slot that is active on the primary, and that no replica names, has got another client. */
    for (int i = 0; has_marks && (replica || !s->active) && i < l->view->n_nodes; i++)
        if (slots_marked(list, slots_mark(l, s->name, i)))
            return (struct slots_use){SLOTS_REPLACED, i};
    /* A copy that a client has used on this replica is that client's. The next plan removes its mark. */
    if (replica && !s->streamed && slots_marked(list, slots_mark(l, s->name, -1)))
        return (struct slots_use){SLOTS_COPY, -1};
    return (struct slots_use){user >= 0 ? SLOTS_OPERATOR : SLOTS_OTHER, user};
}

bool slots_is_reserved(const struct observe_slot *s)
{
    return strcmp(s->name, "pg_conflict_detection") == 0;
}

bool slots_is_original(const struct slots_look *l, const struct observe_slot *s)
{
    BUG_ON(l->primary < 0);
    return !s->temporary && !s->invalid && !slots_is_reserved(s) &&
           slots_use(l, l->primary, s).purpose == SLOTS_OTHER;
}
