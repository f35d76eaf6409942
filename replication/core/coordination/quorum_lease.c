#include "quorum_lease.h"

#include <sys/param.h>

#include "replication/base/bug.h"
#include "coord_private.h"

/* A shorter lease would end between two requests to etcd. */
static usec_t lease_length(const struct quorum_lease_facts *f)
{
    const usec_t renew = f->coord->policy.renew;
    return MAX(health_detection_time(f->health), renew + renew / 2);
}

/* Returns the replicas whose last probe was sent at `since` or later, and found them streaming from the primary. */
static uint64_t followers_since(const struct quorum_lease_facts *f, usec_t since)
{
    const int primary = view_find(f->view, f->memory->writer);
    uint64_t followers = 0;
    for (int i = 0; i < f->view->n_nodes; i++) {
        const struct view_node *n = &f->view->nodes[i];
        const int upstream = view_upstream(f->view, i);
        if (n->seen && n->obs.role == ROLE_REPLICA && n->obs.streaming && n->clock_asked >= since &&
            n->timeline == f->memory->timeline && (upstream < 0 || upstream == primary))
            followers |= UINT64_C(1) << i;
    }
    return followers;
}

static usec_t until_by_replicas(const struct quorum_lease_facts *f)
{
    const struct quorum_record *record = &f->memory->quorum;
    usec_t until = 0;
    if (coord_sees_later_timeline(f->view, f->memory))
        return 0;
    /* A quorum that has yielded, or is not in force yet, allows no automatic failover. */
    if (!quorum_revoked(record, f->view, UINT64_MAX))
        return USEC_NEVER;
    for (int i = 0; i < f->view->n_nodes; i++) {
        const usec_t asked = f->view->nodes[i].clock_asked;
        if (!quorum_revoked(record, f->view, ~followers_since(f, asked)))
            until = MAX(until, asked + lease_length(f));
    }
    return until;
}

usec_t quorum_lease_renew(struct quorum_lease *l, const struct quorum_lease_facts *f)
{
    const struct coord *c = f->coord;
    BUG_ON(!coord_counted(c));
    if (f->follows_state)
        l->named_at = c->learned_at;
    const usec_t confirmed = MAX(l->named_at, c->failsafe.confirmed_at);
    const usec_t until = MAX(confirmed ? confirmed + lease_length(f) : 0, until_by_replicas(f));
    const usec_t ended = l->until < f->now ? l->until : f->now;
    l->until = coord_has_others(c) ? MAX(until, ended) : USEC_NEVER;
    return l->until;
}
