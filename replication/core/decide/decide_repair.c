/* What a decision leaves to be put right: replicas that follow nobody or the wrong one, a fence that is not needed any more. */
#include "decide.h"

#include <string.h>

#include "slots.h"

/* We pointed this replica once: its receiver uses the slot that we make. */
static bool pointed_by_us(const struct view *v, int i)
{
    char slot[TOPO_NAME_MAX];
    slots_name(v->nodes[i].name, slot);
    return !strcmp(v->nodes[i].obs.receiver_slot, slot);
}

/* A replica that should follow the writer but follows nobody, or a primary that may not serve, or a replica that was a
 * primary when we pointed it there (it missed a failover, and the old primary came back as a replica). One that follows
 * somebody whom we do not know is the operator's business (another name for the writer, a cascade). */
static bool is_stray(const struct view *v, int i, int writer)
{
    const struct observation *o = &v->nodes[i].obs;
    if (o->streaming) {
        int from = view_upstream(v, i);
        return from >= 0 && from != writer && v->nodes[from].seen &&
               (v->nodes[from].obs.role == ROLE_PRIMARY || pointed_by_us(v, i));
    }
    if (!o->has_primary_conninfo)
        return true;
    int to = view_at(v, o->primary_conninfo_host, o->primary_conninfo_port, i);
    return to >= 0 && to != writer;
}

uint64_t decide_strays(const struct view *v, const struct topology *t, int writer)
{
    uint64_t strays = 0;
    if (writer < 0 || v->tilt || v->nodes[writer].health.verdict != HEALTH_OK)
        return 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (i == writer || !view_of_cluster(n, t->system_identifier) ||
            n->health.verdict != HEALTH_OK || n->obs.role != ROLE_REPLICA ||
            n->timeline > t->timeline)
            continue;
        if (is_stray(v, i, writer))
            strays |= UINT64_C(1) << i;
    }
    return strays & ~view_found(v);
}

bool decide_unfence(const struct view *v, const struct decide_memory *m, const struct topology *t)
{
    if (t->writer < 0 || v->tilt)
        return false;
    const struct view_node *w = &v->nodes[t->writer];
    return w->health.verdict == HEALTH_OK && w->obs.read_only && !strcmp(w->name, m->fenced);
}
