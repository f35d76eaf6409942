#include "zones.h"

#include <string.h>

#include "replication/base/bug.h"

static uint64_t nodes_in(const struct view *v, const char *zone)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (!v->nodes[i].found && strcmp(v->nodes[i].zone, zone) == 0)
            bits |= BIT(i);
    return bits;
}

int zones_primary_without(const struct zones_facts *f, uint64_t lost)
{
    const struct candidate_list *list = f->candidates;
    if (!(lost & BIT(f->primary)))
        return f->primary;
    const uint64_t detached = view_ready(f->view, f->primary) & ~lost & ~f->barred;
    if (list->n == 0 || (f->policy->k && !quorum_revoked(f->record, f->view, detached)))
        return -1;
    if (!(lost & BIT(list->preferred)))
        return list->preferred;
    for (int i = 0; i < list->n; i++)
        if (!(lost & BIT(list->order[i])))
            return list->order[i];
    return -1;
}

/* A replica that answers but does not stream cannot be counted on. */
static uint64_t streaming_nodes(const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].obs.streaming)
            bits |= BIT(i);
    return bits;
}

static bool lacks_quorum(const struct zones_facts *f, int primary, uint64_t lost)
{
    const struct view *v = f->view;
    const uint64_t left = view_ready(v, primary) & streaming_nodes(v) & ~lost;
    const struct quorum_config *now = quorum_newest(f->record);
    struct quorum_record next;
    if (!f->policy->k || quorum_yield_after(v, f->policy, primary) || !now || !now->k)
        return false;
    quorum_after(v, f->policy, primary, left, &next);
    return __builtin_popcountll(quorum_members(quorum_newest(&next), v) & left) < f->policy->k;
}

bool zones_commits_wait(const struct zones_facts *f, int primary, uint64_t lost)
{
    const struct view_node *nodes = f->view->nodes;
    bool waits = lacks_quorum(f, primary, lost);
    for (int k = 0; primary != f->primary && k < f->candidates->n && !waits; k++) {
        const int i = f->candidates->order[k];
        waits = !(lost & BIT(i)) && candidate_compare_merit(&nodes[i], &nodes[primary]) <= 0 &&
                lacks_quorum(f, i, lost);
    }
    return waits;
}

struct zones_loss zones_judge(const struct zones_facts *f)
{
    const struct view *v = f->view;
    BUG_ON(f->primary >= v->n_nodes);
    const bool serves = f->primary >= 0 && v->nodes[f->primary].health.verdict == HEALTH_OK;
    const uint64_t anywhere = nodes_in(v, "");
    struct zones_loss out = {0};
    uint64_t judged = anywhere;
    for (int i = 0; i < v->n_nodes; i++) {
        if (v->nodes[i].found || (judged & BIT(i)))
            continue;
        const uint64_t lost = nodes_in(v, v->nodes[i].zone) | anywhere;
        const bool loses_nothing = serves && (f->safe == QUORUM_OK || !(lost & BIT(f->primary)));
        const int primary = loses_nothing ? zones_primary_without(f, lost) : -1;
        judged |= lost;
        out.all |= BIT(i);
        if (primary >= 0)
            out.losable |= BIT(i);
        if (primary >= 0 && zones_commits_wait(f, primary, lost))
            out.blocking |= BIT(i);
    }
    return out;
}
