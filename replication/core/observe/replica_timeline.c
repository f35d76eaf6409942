#include "replica_timeline.h"

#include <sys/param.h>

#include "replication/base/bug.h"

/* Returns the cluster's newest known timeline. That includes the recorded primary's, because it may
 * have failed before this process could probe it. */
static uint32_t newest_timeline(const struct view *v, uint64_t system_identifier)
{
    uint32_t newest =
        v->acknowledged.system_identifier == system_identifier ? v->acknowledged.timeline : 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (view_of_cluster(&v->nodes[i], system_identifier))
            newest = MAX(newest, v->nodes[i].timeline);
    return newest;
}

/* Returns true if a known history of timeline `later` forks from `timeline` at or after `lsn`. */
static bool ends_before_fork(const struct view *v, uint32_t timeline, lsn_t lsn, uint32_t later)
{
    const struct timeline_history *h = &v->lineage;
    for (int i = 0; i < v->n_nodes && h->timeline != later; i++)
        h = &v->nodes[i].obs.lineage;
    return h->timeline == later && timeline_can_follow(h, timeline, lsn);
}

bool replica_timeline_is_in_doubt(const struct view *v, int i, const struct observation *o)
{
    BUG_ON(i < 0 || i >= v->n_nodes || o->outcome != OBSERVE_OK);
    const struct view_node *n = &v->nodes[i];
    if (o->role != ROLE_REPLICA || o->no_positions || o->timeline_received || o->unread_wal)
        return false;
    const bool restarted = n->obs.postmaster_start != o->postmaster_start;
    /* A restarted or newly seen replica is always asked, because it may be the only node that knows
     * of a promotion. */
    if (restarted || (!n->replayed[0].timeline && !n->identified_lsn))
        return true;
    if (n->identified_lsn == observe_position(o))
        return false;
    const uint32_t shown = MAX(o->timeline, n->shown_timeline);
    const uint32_t newest = newest_timeline(v, o->system_identifier);
    /* A replica whose position has advanced between probes may have followed another promotion, which the known history
     * lacks. Only a known primary as its source speaks against that. */
    const bool stands = !n->obs.unread_wal && n->probed_lsn == observe_position(o);
    const int source = view_at(v, o->primary_conninfo_host, o->primary_conninfo_port, i);
    const bool unwatched = o->sent_at - n->obs.sent_at > VIEW_GAP;
    if (!stands && (unwatched || source < 0 || v->nodes[source].obs.role != ROLE_PRIMARY))
        return true;
    return shown < newest && !(stands && ends_before_fork(v, shown, n->probed_lsn, newest));
}

bool replica_timeline_identify(struct observation *o, const struct replica_identity *answer)
{
    BUG_ON(o->role != ROLE_REPLICA || o->unread_wal);
    /* A later position means that the replica has gone on since the probe, perhaps to another timeline. */
    if (answer->system_identifier != o->system_identifier || answer->lsn > observe_position(o))
        return false;
    o->timeline = MAX(o->timeline, answer->timeline);
    o->timeline_identified = answer->lsn == observe_position(o);
    return o->timeline_identified;
}

bool replica_timeline_precedes(const struct view *v, int i, uint32_t timeline)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    if (!n->seen || n->timeline >= timeline || n->obs.unread_wal)
        return false;
    return n->obs.role == ROLE_PRIMARY || n->obs.timeline_received ||
           (n->identified_lsn && n->identified_lsn == n->probed_lsn) ||
           ends_before_fork(v, n->timeline, n->probed_lsn, timeline);
}

uint64_t replica_timeline_comparable(const struct view *v, uint64_t nodes, uint32_t timeline)
{
    lsn_t end = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if ((nodes & BIT(i)) && v->nodes[i].timeline == timeline)
            end = MAX(end, view_position(v, i));
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].obs.unread_wal ||
            (v->nodes[i].timeline < timeline && view_position(v, i) > end &&
             !replica_timeline_precedes(v, i, timeline)))
            nodes &= ~BIT(i);
    return nodes;
}
