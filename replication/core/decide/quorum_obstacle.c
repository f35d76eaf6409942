#include "quorum_obstacle.h"

#include "replication/base/bug.h"
#include "sync_standbys.h"

/* Returns true if the list takes a confirmation from each replica that the quorum may have. A list with priorities does not: it waits
 * for its first standby. The replicas are taken to stream under the names of their nodes. */
static bool admits_all(const struct quorum_obstacle_facts *f, int primary, const char *names)
{
    const uint64_t members = quorum_eligible(f->view, f->policy, primary);
    for (int i = 0; i < f->view->n_nodes; i++)
        if ((members & BIT(i)) && !sync_standbys_admits(names, f->view->nodes[i].name))
            return false;
    return true;
}

/* Returns the confirmations that the node's own list needs, if the quorum would be weaker than that list; else 0. */
static int stricter_list(const struct quorum_obstacle_facts *f, int node)
{
    static const struct observe_peers none;
    const char *names = f->view->nodes[node].obs.synchronous_standby_names;
    if (!f->view->nodes[node].seen || !*names || quorum_text_is_ours(names))
        return 0;
    struct sync_standbys list;
    sync_standbys_of(names, &none, false, &list);
    const bool kept = list.needed > 0 && f->policy->k >= list.needed &&
                      !quorum_yield_after(f->view, f->policy, node) &&
                      (f->is_explicit || admits_all(f, node, names));
    return kept ? 0 : list.needed > 0 ? list.needed : 1;
}

enum quorum_reason quorum_obstacle_find(const struct quorum_obstacle_facts *f, int *needed)
{
    const struct view *v = f->view;
    BUG_ON(f->primary >= v->n_nodes);
    const struct view_node *primary = f->primary < 0 ? NULL : &v->nodes[f->primary];
    const bool seen = primary && primary->seen;
    *needed = 0;
    /* Without the primary's word, a quorum that is recorded stays. */
    if (!f->policy->k || (!seen && f->record->n))
        return QUORUM_OK;
    /* A replica's list is the one that its promotion would replace. */
    for (int i = 0; i < v->n_nodes && !*needed; i++)
        if (!seen || i == f->primary)
            *needed = stricter_list(f, i);
    if (*needed)
        return QUORUM_OWN_LIST;
    const bool in_force = seen && (quorum_text_is_ours(primary->obs.synchronous_standby_names) ||
                                   quorum_yielded(f->record));
    return f->lacks_rights && !in_force ? QUORUM_RIGHTS : QUORUM_OK;
}
