#include "cluster_hold.h"

#include "cluster_etcd.h"

int cluster_hold_check(const struct cluster *c, struct err *e)
{
    if (failover_running(&c->failover) || c->preparing.command.active || c->roll)
        return err_set(e, ERR_REFUSED,
                       "a failover, switchover or roll is under way: wait, or run tanist cancel");
    /* As the leader, such a member would let the clients go on. */
    if (c->coord && !cluster_members_are_at_least(c, "0.5"))
        return err_set(e, ERR_REFUSED, "a member runs a tanist before 0.5.0: upgrade it first");
    return 0;
}

bool cluster_hold_is_settled(struct cluster *c)
{
    if (cluster_authority(c) != AUTHORITY_HELD || !cluster_recorded(c, &c->memory))
        return false;
    return !(c->maintenance & MAINTENANCE_HOLD) ||
           (c->topo.writer < 0 && (!c->coord || !c->coord->state.primary[0]) &&
            publish_all_drained(c->publish, c->index, c->topo.epoch) && cluster_others_drained(c));
}

int cluster_hold_measured_primary(const struct cluster *c)
{
    if (c->topo.writer >= 0 || !(c->maintenance & MAINTENANCE_HOLD))
        return c->topo.writer;
    const int i = view_find(&c->view, c->memory.writer);
    const struct view_node *n = i < 0 ? NULL : &c->view.nodes[i];
    return n && n->health.verdict == HEALTH_OK && view_of_cluster(n, c->memory.system_identifier) &&
                   n->timeline == c->memory.timeline && !view_is_refused(n)
               ? i
               : -1;
}
