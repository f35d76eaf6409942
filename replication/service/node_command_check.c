#include "node_command_check.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/cluster/cluster_node_command.h"

static const usec_t TIMEOUT = 30 * USEC_PER_SEC;
/* The shipped program shares an ssh connection for a minute, which would hide a refused login. */
static const usec_t INTERVAL = 600 * USEC_PER_SEC;
static const usec_t SOON = 90 * USEC_PER_SEC;

static void on_checked(struct cluster *c, int node, const struct node_report *r,
                       const struct err *e)
{
    if (node < 0)
        return;
    struct node_command_check *k = &c->nodes[node]->command_check;
    const char *name = cluster_node_name(c, node);
    if (e->code && !k->error[0])
        log_event(LOG_WARNING, "node.command_fails",
                  LOG_KV({"cluster", c->conf.name}, {"node", name}), 2,
                  "this tanist could not start or repair %s: %s", name, e->text);
    str_copy(k->error, sizeof(k->error), e->code ? e->text : "");
    if (!e->code)
        str_copy(k->replaced, sizeof(k->replaced), r->replaced);
    k->running = false;
    if (k->due > clock_now(c->clock) && !e->code)
        k->due += INTERVAL - SOON;
}

/* A node that is down shows that itself, and those of other sites are left to their members. */
void node_command_check_tick(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    const bool used = c->failover_conf.node_command[0] && c->policy.decide.mode != FAILOVER_FOLLOW;
    for (int i = 0; i < c->n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        struct node_command_check *k = &c->nodes[i]->command_check;
        const struct cluster_node_request request = {.action = NODE_ACTION_STATUS,
                                                     .node = i,
                                                     .primary = -1,
                                                     .timeout = TIMEOUT,
                                                     .only_checks = true,
                                                     .done = on_checked};
        struct err ignored = {0};
        if (!k->due)
            k->due = now + SOON;
        if (!used)
            k->error[0] = k->replaced[0] = '\0';
        if (!used || k->running || now < k->due || n->found || n->health.verdict != HEALTH_OK ||
            c->maintenance || (c->coord && n->site != c->member_status.site))
            continue;
        if (k->postmaster_start != n->obs.postmaster_start)
            k->replaced[0] = '\0';
        k->postmaster_start = n->obs.postmaster_start;
        k->due = now + SOON;
        k->running = cluster_node_command(c, &request, &ignored) == 0;
    }
}

const char *node_command_check_replaced(const struct cluster *c, int node)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    const struct node_command_check *k = &c->nodes[node]->command_check;
    return k->postmaster_start == c->view.nodes[node].obs.postmaster_start ? k->replaced : "";
}
