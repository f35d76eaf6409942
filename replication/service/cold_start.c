#include "cold_start.h"

#include "replication/cluster/cluster_node_command.h"

static const usec_t TIMEOUT = 30 * USEC_PER_SEC;
static const usec_t INTERVAL = 15 * USEC_PER_SEC;

static bool is_cold(const struct cluster *c)
{
    if (c->memory.writer[0] || c->decision.verdict != DECIDE_NONE || c->n_nodes < 2)
        return false;
    for (int i = 0; i < c->n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (n->health.verdict == HEALTH_UNKNOWN ||
            (n->health.verdict == HEALTH_OK && n->obs.role == ROLE_PRIMARY))
            return false;
    }
    return true;
}

static void on_node_status(struct cluster *c, int node, const struct node_report *r,
                           const struct err *e)
{
    if (node < 0)
        return;
    struct last_primary_disk *disk = &c->nodes[node]->disk;
    *disk = (struct last_primary_disk){.role = ROLE_UNKNOWN};
    if (e->code || !r->role[0] || !r->timeline)
        return;
    disk->role = strcmp(r->role, "primary") == 0 ? ROLE_PRIMARY : ROLE_REPLICA;
    disk->timeline = r->timeline;
}

void cold_start_tick(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    struct err ignored = {0};
    if (!is_cold(c) || cluster_node_command_allowed(c, &ignored) != 0)
        return;
    for (int i = 0; i < c->n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        const struct cluster_node_request request = {.action = NODE_ACTION_STATUS,
                                                     .node = i,
                                                     .primary = -1,
                                                     .timeout = TIMEOUT,
                                                     .done = on_node_status};
        if (n->health.verdict == HEALTH_DOWN && !n->found && now >= c->nodes[i]->disk_ask_at &&
            cluster_node_command(c, &request, &ignored) == 0)
            c->nodes[i]->disk_ask_at = now + INTERVAL;
    }
}

bool cold_start_last_primary(const struct cluster *c, struct last_primary *out)
{
    struct last_primary_disk disks[TOPO_NODES_MAX];
    if (!is_cold(c))
        return false;
    for (int i = 0; i < c->n_nodes; i++)
        disks[i] = c->nodes[i]->disk;
    *out = last_primary_find(&c->view, disks);
    return true;
}
