#include "status.h"

#include <stdio.h>

#include "replication/base/attrs.h"
#include "replication/cluster/cluster_node_repair.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/sites.h"
#include "manager_private.h"

/* Only the leader knows what node_command does. */
static bool is_for_leader(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const bool serves = n->obs.streaming || i == cluster_last_primary(c);
    return c->failover_conf.node_command[0] && c->policy.decide.mode != FAILOVER_FOLLOW &&
           cluster_authority(c) != AUTHORITY_HELD && !n->found &&
           (n->health.verdict == HEALTH_DOWN || (n->health.verdict == HEALTH_OK && !serves));
}

/* Every member reports this, because the marks are shared. */
static void abandoned_cell(struct table *t, const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const struct history_mark *mark = history_mark_of(&c->memory, n->name);
    const bool is_near = c->topo.writer >= 0 && !view_is_remote(&c->view, c->topo.writer, i);
    char from[24], to[24], end[80] = "";
    if (n->health.verdict == HEALTH_OK)
        (void)snprintf(end, sizeof(end), ", up to %s of timeline %u",
                       lsn_text(view_position(&c->view, i), to), n->timeline);
    table_cellf(t,
                "may have commits that the primary lacks, after %s%s: to discard them, run tanist "
                "%s %s",
                lsn_text(mark ? mark->lsn : 0, from), end, is_near ? "rebuild" : "site rejoin",
                is_near ? n->name : sites_name(&c->view, i));
}

static void repair_row(struct table *t, const struct cluster *c, int i)
{
    const struct node_repair *r = &c->nodes[i]->repair;
    const bool active = c->topo.writer >= 0 && !view_is_remote(&c->view, c->topo.writer, i);
    const bool abandoned = c->view.nodes[i].history == HISTORY_ABANDONED && !active &&
                           !node_repair_rebuilding(r) && !(r->copies && r->copied);
    const enum node_repair_state state = abandoned ? NODE_REPAIR_PROTECTED : node_repair_shown(r);
    const int percent = cluster_node_repair_percent(c, i);
    const bool elsewhere = !abandoned && is_for_leader(c, i);
    table_cell(t, c->conf.name);
    table_cell(t, cluster_node_name(c, i));
    table_cell(t, elsewhere ? "leader" : node_repair_name(state));
    if (percent >= 0)
        table_cell_i64(t, percent);
    else
        table_cell(t, NULL);
    if (abandoned)
        abandoned_cell(t, c, i);
    else if (elsewhere && !c->coord->leader[0])
        table_cell(t, "waits for a leader, which repairs nodes: see tanist status");
    else if (elsewhere)
        table_cellf(
            t, "is left to the leader, %s: tanist status and the dashboard there show its repair",
            cluster_leader_name(c));
    else if (percent >= 0)
        table_cellf(t, "%s: %d %%", node_repair_text(state), percent);
    else
        table_cell(t, node_repair_text(state));
    table_cell(t, r->error[0] && state != NODE_REPAIR_NONE ? r->error : NULL);
}

struct table *status_repairs(struct manager *m)
{
    static const char *const columns[] = {"cluster",        "node",        "repair",
                                          "repair_percent", "repair_note", "repair_error"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        for (int j = 0; j < m->clusters[i]->n_nodes; j++)
            repair_row(t, m->clusters[i], j);
    return t;
}
