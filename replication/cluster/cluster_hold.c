#include "cluster_hold.h"

#include "cluster_etcd.h"
#include "replication/base/str.h"

enum { NAMES_MAX = 256 };

int cluster_hold_check(const struct cluster *c, struct err *e)
{
    if (failover_running(&c->failover) || c->preparing.command.active || c->roll)
        return err_set(e, ERR_REFUSED,
                       "a failover, switchover or roll is under way: wait, or run tanist cancel");
    return 0;
}

static bool undrained_are_silent(const struct cluster *c, char names[NAMES_MAX])
{
    struct strbuf b;
    strbuf_init(&b, names, NAMES_MAX);
    return !c->coord || coord_undrained_are_silent(c->coord, c->coord->state.generation,
                                                   clock_now(c->clock), &b);
}

bool cluster_hold_is_settled(struct cluster *c)
{
    char names[NAMES_MAX];
    if (cluster_authority(c) != AUTHORITY_HELD || !cluster_recorded(c, &c->memory))
        return false;
    return !(c->maintenance & MAINTENANCE_HOLD) ||
           (c->topo.writer < 0 && (!c->coord || !c->coord->state.primary[0]) &&
            publish_all_drained(c->publish, c->index, c->topo.epoch) && cluster_others_drained(c) &&
            undrained_are_silent(c, names));
}

void cluster_hold_describe(const struct cluster *c, struct strbuf *b)
{
    char names[NAMES_MAX];
    strbuf_adds(b, "writes wait, and no node is promoted or repaired, until tanist hold off\n");
    if (undrained_are_silent(c, names) && names[0])
        strbuf_addf(b,
                    "these members are silent: %s. In quorum mode a member can write without etcd, "
                    "so make sure that they are stopped\n",
                    names);
}

int cluster_hold_measured_primary(const struct cluster *c)
{
    if (c->topo.writer >= 0 || !(c->maintenance & MAINTENANCE_HOLD))
        return c->topo.writer;
    const int i = view_find(&c->view, c->memory.writer);
    const struct view_node *n = i < 0 ? NULL : &c->view.nodes[i];
    return n && n->health.verdict == HEALTH_OK && view_of_cluster(n, c->memory.system_identifier) &&
                   n->timeline == c->memory.timeline && view_may(n, MARK_SERVE)
               ? i
               : -1;
}
