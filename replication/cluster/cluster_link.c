#include "cluster_link.h"

#include "cluster_slots.h"

static const usec_t QUIET_AFTER = 5 * USEC_PER_SEC;
/* In quorum mode the replicas' answers renew the write lease. If they are late, a read of etcd must still come in time. */
static const usec_t LEASE_RESERVE = 700 * USEC_PER_MS;

static bool is_quiet(const struct cluster *c)
{
    return clock_now(c->clock) - c->ticks.changed_at >= QUIET_AFTER;
}

/* Returns true if this process leaves all changes of the nodes to the leader or to another failover
 * manager. The leader always manages the replication slots, so their manager shows that. */
static bool only_observes(const struct cluster *c)
{
    struct slots_look l;
    cluster_slots_look(c, &l);
    const enum slots_keeper keeper = cluster_slots_keeper(c, &l);
    return keeper == SLOTS_IN_FOLLOW_MODE || keeper == SLOTS_BY_OTHER_LEADER;
}

void cluster_link_tick(struct cluster *c)
{
    const int primary = c->topo.writer;
    if (primary < 0 || c->view.nodes[primary].health.verdict != HEALTH_OK || c->view.tilt ||
        failover_running(&c->failover) || c->preparing.command.active || c->roll)
        c->ticks.changed_at = clock_now(c->clock);
    /* Only a member says where it runs. */
    const bool quiet = is_quiet(c) && c->coord;
    const bool passive = is_quiet(c) && only_observes(c);
    for (int i = 0; i < c->n_nodes; i++) {
        c->nodes[i]->probe.brief = quiet && c->view.nodes[i].site != c->member_status.site;
        c->nodes[i]->probe.passive = passive;
    }
}

bool cluster_link_spares_etcd(const struct cluster *c, usec_t lease)
{
    return is_quiet(c) && cluster_is_remote(c) && !c->member_status.term &&
           lease - clock_now(c->clock) >= LEASE_RESERVE;
}
