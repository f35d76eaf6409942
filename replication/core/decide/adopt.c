#include "adopt.h"

#include "history_change.h"
#include "replication/base/str.h"

/* A server that is only restarted is back within this time. */
static const usec_t GONE_AFTER = 5 * USEC_PER_SEC;

int adopt_newcomer(const struct view *v, const struct decide_memory *m)
{
    int primary = -1;
    uint64_t identifier = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!n->seen || n->health.verdict != HEALTH_OK)
            continue;
        if (view_of_cluster(n, m->system_identifier) || !view_of_cluster(n, identifier))
            return -1;
        identifier = n->obs.system_identifier;
        primary = n->obs.role == ROLE_PRIMARY ? i : primary;
    }
    return primary;
}

bool adopt_others_are_gone(const struct view *v, usec_t now)
{
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const struct health *h = &n->health;
        const bool is_gone =
            h->verdict == HEALTH_DOWN && now - h->since >= GONE_AFTER &&
            (h->reason == HEALTH_REFUSED || (h->reason == HEALTH_SILENT && n->leaving));
        if (h->verdict != HEALTH_OK && !is_gone)
            return false;
    }
    return true;
}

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
        history_mark_ahead(&next, v, m, node);
    *m = next;
    return 0;
}
