#include "cluster_restore.h"

#include "cluster_action.h"
#include "cluster_node_command.h"
#include "cluster_readers.h"
#include "replication/base/log.h"

/* The shutdown of a replica writes a restartpoint. */
static const usec_t RESTART_TIMEOUT = 300 * USEC_PER_SEC;
static const usec_t EMPTY_TIMEOUT = 5 * USEC_PER_SEC;

static void log_failed_restart(const struct cluster *c, int node, const struct err *e)
{
    log_event(LOG_WARNING, "repair.failed",
              LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, node)},
                     {"action", node_report_action_name(NODE_ACTION_RESTART)}),
              3, "restart on %s: %s", cluster_node_name(c, node), e->text);
}

static void on_restarted(struct cluster *c, int node, const struct node_report *r,
                         const struct err *e)
{
    if (node >= 0 && r->result != NODE_RESULT_DONE)
        log_failed_restart(c, node, e);
}

static void restart_replica(struct cluster *c, int node)
{
    struct err e = {0};
    const struct cluster_node_request request = {.action = NODE_ACTION_RESTART,
                                                 .node = node,
                                                 .primary = -1,
                                                 .timeout = RESTART_TIMEOUT,
                                                 .done = on_restarted};
    if (cluster_node_command(c, &request, &e) != 0)
        log_failed_restart(c, node, &e);
    else
        log_event(LOG_NOTICE, "failover.restore.restart",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, node)}), 2,
                  "restarting %s, to end its restore_command", cluster_node_name(c, node));
}

static void free_replica(struct cluster *c, int node)
{
    const struct failover *f = &c->failover;
    const bool detached = failover_running(f) && (f->revoked & BIT(node)) && f->source < 0;
    switch (hung_restore_next(&c->nodes[node]->restore, &c->view.nodes[node], detached,
                              clock_now(c->clock))) {
    case HUNG_RESTORE_NOTHING:
        return;
    case HUNG_RESTORE_REPORT:
        log_event(LOG_WARNING, "failover.restore.hangs",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, node)}), 2,
                  "writes wait for %s, whose restore_command does not return",
                  cluster_node_name(c, node));
        return;
    case HUNG_RESTORE_EMPTY:
        (void)cluster_action(c, FX_STOP_RECEIVER, node, -1, EMPTY_TIMEOUT, true);
        return;
    case HUNG_RESTORE_RESTART:
        if (c->failover_conf.node_command[0] && !(c->maintenance & MAINTENANCE_HOLD))
            restart_replica(c, node);
        return;
    }
}

void cluster_restore_tick(struct cluster *c)
{
    const uint64_t awaited = cluster_readers_awaited(c, clock_now(c->clock));
    for (int i = 0; i < c->n_nodes; i++)
        if ((awaited & BIT(i)) && cluster_node_command_running(c, i) == NODE_ACTION_NONE)
            free_replica(c, i);
}

bool cluster_restore_cuts_off(struct cluster *c, enum failover_effect_kind kind, int node, int to)
{
    if (kind != FX_STOP_RECEIVER && kind != FX_REPOINT)
        return false;
    struct hung_restore *h = &c->nodes[node]->restore;
    const struct view_node *n = &c->view.nodes[node];
    /* A replica that is pointed at the same node again either streams, or may need the archive. */
    if (kind == FX_REPOINT)
        return h->emptied &&
               (failover_running(&c->failover) || view_pointed_at(&c->view, node) != to);
    const bool empties = c->policy.quorum.k > 0 || view_restore_hangs(n);
    h->emptied |= empties && n->obs.restores;
    return empties;
}

uint64_t cluster_restore_due(const struct cluster *c)
{
    uint64_t nodes = 0;
    for (int i = 0; i < c->n_nodes; i++)
        if (hung_restore_is_over(&c->nodes[i]->restore, &c->view.nodes[i], c->memory.timeline))
            nodes |= BIT(i);
    return nodes;
}
