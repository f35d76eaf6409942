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

/* etcd names a node, not its data. A member checks these before it begins to send writes, and stops by itself if they went back. */
static bool is_in_doubt(const struct assigned *a, int primary, int published, int decided)
{
    const struct acknowledged *known = &a->view->acknowledged;
    const struct view_node *n = &a->view->nodes[primary];
    if (a->view->follows)
        return false;
    /* The leader publishes another timeline only by a decision, which has judged it. */
    if (view_is_refused(n) ||
        (a->memory->timeline && n->timeline != a->memory->timeline && decided != primary))
        return true;
    const bool unadmitted = decided != primary && published != primary &&
                            n->obs.postmaster_start != a->memory->writer_start;
    /* A snapshot brings its old settings, and only a leader can put the quorum in force again. */
    const struct quorum_record *q = &a->memory->quorum;
    if (unadmitted && q->n && q->c[0].k && !n->obs.synchronous_standby_names[0])
        return true;
    /* The state has only just arrived, so nothing is compared yet. */
    if (known->timeline != n->timeline)
        return a->memory->timeline && unadmitted;
    const bool unchecked =
        known->state == ACKNOWLEDGED_CHECKING || known->incarnation != n->obs.postmaster_start;
    return known->state == ACKNOWLEDGED_SET_BACK ||
           (unchecked && published != primary && !a->epoch_min);
}

void assigned_publish(const struct assigned *a, struct decide_publish *what)
{
    const struct coord_state *s = a->state;
    const struct topology *last = a->last;
    const bool granted = strcmp(s->primary, a->wanted) == 0 && s->generation;
    const int decided = what->writer;
    what->writer = primary_of(a);
    what->holding = what->writer < 0 && (s->holding || !s->generation || s->primary[0]);
    what->epoch_min = granted ? a->epoch_min : 0;
    /* Our workers always have no primary between two primaries, even if we have missed that state. */
    const int was =
        last->writer >= 0 ? view_find(a->view, last->nodes[last->writer].name) : TOPO_NO_WRITER;
    const bool too_soon =
        last->version && was != what->writer && (last->writer >= 0 || !a->drained);
    if (what->writer >= 0 && (too_soon || is_in_doubt(a, what->writer, was, decided))) {
        what->writer = TOPO_NO_WRITER;
        what->holding = true;
    }
}

bool assigned_overtakes(const struct coord_state *s, const struct decide_memory *of_run)
{
    return s->primary[0] && strcmp(s->primary, of_run->writer) != 0;
}
