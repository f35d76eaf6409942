#include "assigned.h"

#include <string.h>

/* Whoever does not hear of new states for long may see the writer of an old one become a primary again. It has another timeline
 * then, and others decide since when clients may write there. */
static int writer_of(const struct assigned *a)
{
    const int w = a->state->writer[0] ? view_find(a->view, a->state->writer) : TOPO_NO_WRITER;
    const uint32_t timeline = a->memory->timeline;
    const bool later = w >= 0 && !a->decides && timeline && a->view->nodes[w].timeline != timeline;
    /* Another cluster may have been given the address of a found node. */
    const bool foreign = w >= 0 && a->view->nodes[w].found &&
                         !view_of_cluster(&a->view->nodes[w], a->memory->system_identifier);
    return later || foreign ? TOPO_NO_WRITER : w;
}

/* etcd names a node, not its data. A member checks these before it begins to send writes, and stops by itself if they went back. */
static bool is_in_doubt(const struct assigned *a, int writer, int published, int decided)
{
    const struct acknowledged *known = &a->view->acknowledged;
    const struct view_node *n = &a->view->nodes[writer];
    if (a->view->follows)
        return false;
    /* The leader publishes another timeline only by a decision, which has judged it. */
    if (view_is_refused(n) ||
        (a->memory->timeline && n->timeline != a->memory->timeline && decided != writer))
        return true;
    if (known->timeline != n->timeline)
        return false;
    const bool unchecked =
        known->state == ACKNOWLEDGED_CHECKING || known->incarnation != n->obs.postmaster_start;
    return known->state == ACKNOWLEDGED_SET_BACK ||
           (unchecked && published != writer && !a->epoch_min);
}

void assigned_publish(const struct assigned *a, struct decide_publish *what)
{
    const struct coord_state *s = a->state;
    const struct topology *last = a->last;
    const bool granted = strcmp(s->writer, a->wanted) == 0 && s->reign;
    const int decided = what->writer;
    what->writer = writer_of(a);
    what->holding = what->writer < 0 && (s->holding || !s->reign || s->writer[0]);
    what->epoch_min = granted ? a->epoch_min : 0;
    /* Our own workers go from one writer to the next by none, too, though we may have missed that state. */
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
    return s->writer[0] && strcmp(s->writer, of_run->writer) != 0;
}
