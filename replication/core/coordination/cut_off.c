#include "cut_off.h"

#include "coord_private.h"

/* Within this time the members find each other on the primary, and a process that stood still hears from etcd. */
static const usec_t APART_MIN = 3 * USEC_PER_SEC;

static bool is_reached(const struct view_node *n)
{
    return n->health.verdict != HEALTH_DOWN || health_down_but_running(&n->health);
}

/* A primary that refuses connections is stopped for all members, so it belongs to neither side. */
static bool reaches_most_nodes(const struct view *v, int primary)
{
    int lead = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (i != primary || v->nodes[i].health.reason != HEALTH_REFUSED)
            lead += is_reached(&v->nodes[i]) ? 1 : -1;
    return lead > 0;
}

static bool reaches_all_nodes(const struct view *v)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (!is_reached(&v->nodes[i]))
            return false;
    return true;
}

static bool is_apart(const struct cut_off_facts *f, int primary)
{
    /* Only a member that reaches etcd can have promoted a node. */
    if (!f->view->follows && coord_sees_later_timeline(f->view, f->memory))
        return true;
    if (reaches_all_nodes(f->view))
        return false;
    if (primary >= 0 && f->view->nodes[primary].health.verdict == HEALTH_OK &&
        roster_armed(f->coord))
        return !failsafe_hears_most(f->coord, f->now);
    return !reaches_most_nodes(f->view, primary);
}

bool cut_off_watch(struct cut_off *w, const struct cut_off_facts *f)
{
    const int primary = view_find(f->view, f->memory->writer);
    if (!is_apart(f, primary))
        w->apart_since = 0;
    else if (!w->apart_since || (f->view->tilt && !w->is_cut_off))
        w->apart_since = f->now;
    const bool writes = f->has_write_lease && primary >= 0 && is_reached(&f->view->nodes[primary]);
    /* An etcd that is not trusted has answered, so the network is not at fault. */
    w->is_cut_off = f->lacks_etcd && !f->coord->trouble && !writes && coord_has_others(f->coord) &&
                    w->apart_since && f->now - w->apart_since >= APART_MIN;
    w->is_cut_off |= f->suspects_takeover;
    return w->is_cut_off;
}
