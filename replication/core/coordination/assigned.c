#include "assigned.h"

#include <string.h>

/* A member with an outdated state may see the primary of that state being promoted again. The node then has another timeline,
 * and only a newer state can allow writes there. */
static int primary_of(const struct assigned *a)
{
    const int w = a->state->primary[0] ? view_find(a->view, a->state->primary) : TOPO_NO_WRITER;
    const uint32_t timeline = a->memory->timeline;
    const bool later = w >= 0 && !a->decides && timeline && a->view->nodes[w].timeline != timeline;
    /* Another cluster may have been given the address of a found node. */
    const bool foreign = w >= 0 && a->view->nodes[w].found &&
                         !view_of_cluster(&a->view->nodes[w], a->memory->system_identifier);
    return later || foreign ? TOPO_NO_WRITER : w;
}

/* Returns true if the workers have only waited for this node, which was silent and was never given up. */
static bool was_only_silent(const struct assigned *a, int node)
{
    const struct view_node *n = &a->view->nodes[node];
    const int i = topology_find(a->last, n->name);
    const struct topo_node *was = i >= 0 ? &a->last->nodes[i] : NULL;
    return was && was->role == ROLE_PRIMARY && was->unreadable == READ_DOWN && !was->deposed &&
           !was->stopped && n->timeline == a->last->timeline;
}

void assigned_publish(const struct assigned *a, struct decide_publish *what)
{
    const struct coord_state *s = a->state;
    const struct topology *last = a->last;
    const bool granted = strcmp(s->primary, a->wanted) == 0 && s->generation;
    what->writer = primary_of(a);
    what->holding = what->writer < 0 && (s->holding || !s->generation || s->primary[0]);
    what->epoch_min = granted ? a->epoch_min : 0;
    /* A tanist process that is not the leader may have missed the end of the old primary's
     * transactions. Letting them finish now would let them read from a replaced primary, so they
     * are ended at once. */
    what->announced = !a->decides && s->primary[0];
    /* Our workers always have no primary between two primaries, even if we have missed that state. */
    const int was =
        last->writer >= 0 ? view_find(a->view, last->nodes[last->writer].name) : TOPO_NO_WRITER;
    const bool too_soon =
        last->version && was != what->writer && (last->writer >= 0 || !a->drained);
    if (what->writer >= 0 && too_soon && (last->writer >= 0 || !was_only_silent(a, what->writer))) {
        what->writer = TOPO_NO_WRITER;
        what->holding = true;
    }
}

bool assigned_overtakes(const struct coord_state *s, const struct decide_memory *of_run)
{
    return s->primary[0] && strcmp(s->primary, of_run->writer) != 0;
}
