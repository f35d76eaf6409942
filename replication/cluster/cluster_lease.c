#include "cluster_lease.h"

#include "cluster_state.h"

/* A probe that is sent this long before the end of the lease is usually answered in time. */
static const usec_t PROBE_AHEAD = 700 * USEC_PER_MS;
/* The clocks of two hosts may differ by one part in so many in their rates. */
enum { RATE_TOLERANCE = 50 };

bool cluster_lease_applies(const struct cluster *c)
{
    if (c->coord)
        return coord_counted(c->coord);
    return cluster_election_follows(&c->election) && c->policy.quorum.k > 0;
}

static void probe_in_time(struct cluster *c, usec_t now)
{
    const usec_t outdated = now + PROBE_AHEAD - quorum_lease_length(&c->policy.health);
    for (int i = 0; i < c->n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (n->health.verdict == HEALTH_OK && n->clock_asked < outdated)
            node_probe(c->nodes[i], health_probe_timeout(&n->health, &c->policy.health));
    }
}

usec_t cluster_lease_renew(struct cluster *c, usec_t named_at)
{
    const struct quorum_lease_facts f = {.view = &c->view,
                                         .memory = &c->memory,
                                         .health = &c->policy.health,
                                         .named_at = named_at,
                                         .now = clock_now(c->clock)};
    const usec_t until = quorum_lease_renew(&c->lease.core, &f);
    if (until - f.now < PROBE_AHEAD && c->topo.writer >= 0)
        probe_in_time(c, f.now);
    return until;
}

void cluster_lease_tick(struct cluster *c)
{
    if (c->coord)
        return;
    const bool applies = cluster_lease_applies(c);
    if (applies || c->lease.is_published)
        publish_write_lease(c->publish, c->index, applies ? cluster_lease_renew(c, 0) : USEC_NEVER);
    c->lease.is_published = applies;
}

void cluster_lease_note_peers(struct cluster *c, bool has_peers)
{
    c->lease.has_peers = has_peers;
}

/* Followers tell the leader nothing, so it waits whenever there is one. */
usec_t cluster_lease_wait(const struct cluster *c)
{
    const usec_t length = quorum_lease_length(&c->policy.health);
    const bool may_be_held =
        c->coord ? coord_counted(c->coord) &&
                       quorum_lease_may_be_held(c->coord, c->memory.timeline, clock_now(c->clock))
                 : c->policy.quorum.k > 0 && c->lease.has_peers;
    return may_be_held ? length + length / RATE_TOLERANCE : 0;
}
