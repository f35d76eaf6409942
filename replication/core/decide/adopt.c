#include "adopt.h"

#include "history.h"
#include "replication/base/str.h"

static int refuse(const struct view *v, int primary, int node, const struct decide_memory *m,
                  struct err *e)
{
    const struct view_node *n = &v->nodes[node];
    if (!n->seen || n->health.verdict != HEALTH_OK)
        return err_set(e, ERR_REFUSED, "%s %s", n->name, health_reason_text(n->health.reason));
    const bool ours = !m->system_identifier || n->obs.system_identifier == m->system_identifier;
    if (ours && (primary == node || n->obs.role != ROLE_PRIMARY))
        return err_set(e, ERR_REFUSED, "%s belongs to this cluster already", n->name);
    if (n->obs.role != ROLE_PRIMARY)
        return err_set(e, ERR_REFUSED, "%s is a replica: name the primary of its cluster", n->name);
    if (n->found && !v->follows)
        return err_set(e, ERR_REFUSED,
                       "%s was found by a name: give it a [node] section of its own", n->name);
    if (ours && primary >= 0)
        return err_set(e, ERR_REFUSED,
                       "the primary %s serves: run tanist maintenance on and stop it first",
                       v->nodes[primary].name);
    if (ours)
        return 0;
    if (primary >= 0 && primary != node)
        return err_set(e, ERR_REFUSED,
                       "%s belongs to another cluster, and the primary of this one, "
                       "%s, serves",
                       n->name, v->nodes[primary].name);
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *o = &v->nodes[i];
        if (i != node && o->seen && o->obs.role == ROLE_PRIMARY &&
            o->health.verdict != HEALTH_DOWN &&
            o->obs.system_identifier == n->obs.system_identifier)
            return err_set(e, ERR_REFUSED, "%s and %s are both primaries of that cluster", n->name,
                           o->name);
    }
    return 0;
}

/* Marks the nodes that have more of the chosen primary's timeline, or a newer one, which a failover would prefer. A node that was not
 * seen is taken to have all of the former primary. A replica with another timeline of that number is marked whatever its position is. */
static void mark_those_ahead(struct decide_memory *next, const struct view *v,
                             const struct decide_memory *m, int node)
{
    const struct view_node *w = &v->nodes[node];
    const struct history_mark *own = history_mark_of(m, w->name);
    const bool set_back = own && own->history == HISTORY_DIVERGED;
    const lsn_t kept = set_back ? own->lsn : w->obs.flush_lsn;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const struct history_mark *old = history_mark_of(m, n->name);
        if (i == node || (n->seen && n->obs.system_identifier != w->obs.system_identifier))
            continue;
        const lsn_t at = set_back ? view_position(v, i) : view_position_against(v, i, node);
        const lsn_t has = n->seen ? at : m->writer_lsn;
        if (old && (old->history == HISTORY_DIVERGED || old->history == HISTORY_ABANDONED))
            history_set_mark(next, n->name, old->history, old->lsn);
        else if (history_follows_twin(v, i, node) ||
                 (has > kept && (set_back || (n->timeline == w->timeline &&
                                              n->obs.role == ROLE_REPLICA && !n->obs.streaming))))
            history_set_mark(next, n->name, HISTORY_DIVERGED, has);
        else if ((n->seen ? n->timeline : m->timeline) > w->timeline)
            history_set_mark(next, n->name, HISTORY_PROMOTED, 0);
    }
}

int adopt(const struct view *v, int primary, int node, struct decide_memory *m, struct err *e)
{
    const int rc = refuse(v, primary, node, m, e);
    if (rc != 0)
        return rc;
    const struct observation *o = &v->nodes[node].obs;
    struct decide_memory next = {.epoch = m->epoch,
                                 .system_identifier = o->system_identifier,
                                 .timeline = v->nodes[node].timeline,
                                 .writer_lsn = o->flush_lsn};
    (void)str_copy(next.writer, sizeof(next.writer), v->nodes[node].name);
    if (!m->system_identifier || m->system_identifier == next.system_identifier)
        mark_those_ahead(&next, v, m, node);
    *m = next;
    return 0;
}
