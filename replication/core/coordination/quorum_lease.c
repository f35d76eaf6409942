#include "quorum_lease.h"

#include <sys/param.h>

#include "replication/core/decide/quorum_in_force.h"
#include "coord_private.h"

/* A shorter lease would end between two requests to etcd. */
static const usec_t LEASE_MIN = 1500 * USEC_PER_MS;

/* An answer that is too late for the lease would also count as a failure of its node. */
usec_t quorum_lease_length(const struct health_policy *health)
{
    return MAX(health_detection_time(health), LEASE_MIN);
}

/* Returns the replicas whose last probe was sent at `since` or later, and found them streaming from the primary. */
static uint64_t followers_since(const struct view *v, int primary, usec_t since)
{
    uint64_t followers = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const int upstream = view_upstream(v, i);
        if (n->seen && n->obs.role == ROLE_REPLICA && n->obs.streaming && n->clock_asked >= since &&
            n->timeline == v->nodes[primary].timeline && (upstream < 0 || upstream == primary))
            followers |= UINT64_C(1) << i;
    }
    return followers;
}

/* Returns the last moment at which the nodes have ruled out a promotion, or 0. The primary's own
 * list counts, because the leader may have changed the quorum since this tanist last read etcd. */
static usec_t confirmed_by_nodes(const struct view *v, const struct decide_memory *m)
{
    const int primary = view_find(v, m->writer);
    if (primary < 0 || !v->nodes[primary].seen || v->nodes[primary].obs.role != ROLE_PRIMARY ||
        coord_sees_later_timeline(v, m))
        return 0;
    const struct view_node *p = &v->nodes[primary];
    if (!quorum_text_is_ours(p->obs.synchronous_standby_names))
        return p->clock_asked;
    struct quorum_record in_force;
    quorum_in_force(p->obs.synchronous_standby_names, v, &in_force);
    const struct quorum_config *quorum = quorum_newest(&in_force);
    const uint64_t standbys = quorum ? quorum_members(quorum, v) : 0;
    usec_t confirmed = 0;
    for (int i = 0; quorum && i < v->n_nodes; i++) {
        const usec_t asked = v->nodes[i].clock_asked;
        if (__builtin_popcountll(standbys & followers_since(v, primary, asked)) >= quorum->k)
            confirmed = MAX(confirmed, asked);
    }
    return MIN(confirmed, p->clock_asked);
}

usec_t quorum_lease_renew(struct quorum_lease *l, const struct quorum_lease_facts *f)
{
    l->named_at = MAX(l->named_at, f->named_at);
    const usec_t by_nodes = confirmed_by_nodes(f->view, f->memory);
    const usec_t confirmed = MAX(l->named_at, by_nodes);
    const usec_t until = confirmed ? confirmed + quorum_lease_length(f->health) : 0;
    l->until = MAX(until, MIN(l->until, f->now));
    return l->until;
}

bool quorum_lease_may_be_held(const struct coord *c, uint32_t timeline, usec_t now)
{
    for (const struct coord_member *m = c->members; m < c->members + c->n_members; m++)
        if (m->drained < c->state.generation && !coord_member_has_ended(c, m))
            return true;
    /* A member that has left can start again without etcd, if the others confirm its journal. */
    return (c->forgotten_on && c->forgotten_on >= timeline) ||
           (roster_promised(c, now) && roster_undrained(c, c->state.generation));
}
