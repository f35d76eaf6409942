#include "cluster_node_command.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/site_takeover.h"
#include "replication/core/decide/sites.h"

/* The shipped program gives up an ssh connection that is silent for 10 s, after at most 5 s for its start. */
static const usec_t ARRIVES_WITHIN = 15 * USEC_PER_SEC;

/* An action under way. It has the node's name, because a reload may move the nodes. */
struct cluster_node_run {
    struct cluster *c;
    int place; /* in c->node_runs */
    char node[TOPO_NAME_MAX];
    enum node_action action;
    /* It changes no server, so others run beside it. */
    bool harmless;
    struct node_command *command;
    cluster_node_cb done;
    void (*closed)(void *arg);
};

static struct cluster_node_run *run_on(const struct cluster *c, int node)
{
    BUG_ON(node < 0 || node >= c->view.n_nodes);
    for (int i = 0; i < TOPO_NODES_MAX; i++)
        if (c->repairs.node_runs[i] && !c->repairs.node_runs[i]->harmless &&
            strcmp(c->repairs.node_runs[i]->node, c->view.nodes[node].name) == 0)
            return c->repairs.node_runs[i];
    return NULL;
}

static void on_ended(void *arg, const struct node_report *r, const struct err *e)
{
    const struct cluster_node_run run = *(struct cluster_node_run *)arg;
    struct cluster *c = run.c;
    free(arg);
    c->repairs.node_runs[run.place] = NULL;
    if (run.closed) {
        run.closed(c);
        return;
    }
    const int node = view_find(&c->view, run.node);
    if (node >= 0)
        node_probe(c->nodes[node], c->policy.health.check_timeout);
    run.done(c, node, r, e);
    cluster_mark_dirty(c);
}

static struct node_command_place place_of(const struct cluster *c, int node)
{
    if (node < 0)
        return (struct node_command_place){0};
    const struct view_node *n = &c->view.nodes[node];
    return (struct node_command_place){.name = n->name, .host = n->host, .port = n->port};
}

int cluster_node_command_allowed(const struct cluster *c, struct err *e)
{
    if (!c->failover_conf.node_command[0])
        return err_set(e, ERR_REFUSED, "node_command is not set: set it in section [failover]");
    if (c->policy.decide.mode == FAILOVER_FOLLOW)
        return err_set(e, ERR_REFUSED,
                       "failover.mode is follow: another manager changes this cluster");
    if (c->close.pending || cluster_authority(c) != AUTHORITY_HELD)
        return err_set(e, ERR_REFUSED, "this tanist is not the leader of the cluster");
    return 0;
}

/* Returns true if the node may be on any timeline of a lost site. A replica of the site that takes over may have followed one unseen. */
static bool may_have_lost_timeline(const struct cluster *c, const struct cluster_node_request *r)
{
    const struct view_node *n = &c->view.nodes[r->node];
    if (r->copy)
        return view_mark(n)->site_lost || (r->data == PROOF_DATA_GIVEN_UP &&
                                           sites_has_own_history(&c->view, r->primary, r->node));
    return r->action == NODE_ACTION_START_REPLICA &&
           (r->for_takeover || site_takeover_is_pending(&c->memory)) && view_may(n, MARK_PROMOTE);
}

static int check_proof(const struct cluster *c, const struct cluster_node_request *r, struct err *e)
{
    /* The stop before a copy makes the node a standby. */
    const bool overwrites = r->action == NODE_ACTION_REWIND || r->action == NODE_ACTION_CLONE ||
                            (r->action == NODE_ACTION_STOP && r->copy);
    const bool follows = r->action == NODE_ACTION_START_REPLICA && r->primary >= 0;
    const struct proof_request request = {.verb = overwrites ? PROOF_OVERWRITE : PROOF_FOLLOW,
                                          .node = r->node,
                                          .source = r->primary,
                                          .data = r->data};
    BUG_ON(overwrites && r->primary < 0);
    return overwrites || follows ? cluster_check_proof(c, &request, e) : 0;
}

int cluster_node_command(struct cluster *c, const struct cluster_node_request *r, struct err *e)
{
    BUG_ON(!r->done || r->primary >= c->view.n_nodes || r->primary == r->node);
    const struct cluster_node_run *other = run_on(c, r->node);
    BUG_ON(r->for_takeover && (r->action != NODE_ACTION_START_REPLICA || r->primary >= 0));
    BUG_ON(r->only_checks && r->action != NODE_ACTION_STATUS);
    if (!r->only_checks && ((!r->for_takeover && cluster_node_command_allowed(c, e) != 0) ||
                            cluster_check_site(c, r->node, e) != 0 || check_proof(c, r, e) != 0))
        return e->code;
    if (other)
        return err_set(e, ERR_AGAIN, "node_command is running \"%s\" on %s: try again later",
                       node_report_action_name(other->action), other->node);
    BUG_ON(r->node < 0 || r->node >= TOPO_NODES_MAX);
    int place = 0;
    while (place < TOPO_NODES_MAX && c->repairs.node_runs[place])
        place++;
    if (place == TOPO_NODES_MAX)
        return err_set(e, ERR_AGAIN, "node_command is running on %d nodes: try again later", place);
    char slot[TOPO_NAME_MAX];
    slots_name(c->view.nodes[r->node].name, slot);
    /* The name by which a replica confirms commits is not passed. Only SQL under the leader's lock
     * sets it, so that a late command cannot give an old primary its quorum back. */
    const struct node_command_spec spec = {
        .command = c->failover_conf.node_command,
        .action = r->action,
        .copy = r->copy,
        .abandoned = may_have_lost_timeline(c, r),
        .cluster = c->conf.name,
        .node = place_of(c, r->node),
        .primary = place_of(c, r->primary),
        .relay = place_of(c, r->action == NODE_ACTION_CLONE
                                 ? sites_copy_source(&c->view, r->primary, r->node)
                                 : -1),
        .epoch = c->topo.epoch,
        .system_identifier = c->memory.system_identifier,
        .timeline = r->timeline ? r->timeline : c->memory.timeline,
        .monitor = c->conf.monitor,
        .password_file = c->conf.password_file,
        .slot = (c->repairs.slotless >> r->node) & 1 ? NULL : slot,
        .replication_user = c->conf.replication_user,
        .end_senders = r->end_senders,
        .timeout = r->timeout > USEC_PER_MS ? r->timeout : USEC_PER_MS,
    };
    struct cluster_node_run *run = malloc(sizeof(*run));
    BUG_ON(!run);
    *run =
        (struct cluster_node_run){.c = c,
                                  .place = place,
                                  .action = r->action,
                                  .harmless = r->only_checks || r->action == NODE_ACTION_PASSWORD ||
                                              r->action == NODE_ACTION_TLS,
                                  .done = r->done};
    str_copy(run->node, sizeof(run->node), spec.node.name);
    run->command = node_command_start(&c->loop->uv, &spec, on_ended, run, e);
    if (!run->command) {
        free(run);
        return e->code;
    }
    c->repairs.node_runs[place] = run;
    return 0;
}

enum node_action cluster_node_command_running(const struct cluster *c, int node)
{
    const struct cluster_node_run *run = run_on(c, node);
    return run ? run->action : NODE_ACTION_NONE;
}

bool cluster_node_command_may_overwrite(const struct cluster *c, int node)
{
    const enum node_action own = cluster_node_command_running(c, node);
    const struct proof_request request = {.verb = PROOF_OVERWRITE, .node = node, .source = -1};
    const usec_t since = c->repairs.inherited_at;
    if (own == NODE_ACTION_REWIND || own == NODE_ACTION_CLONE)
        return true;
    return c->failover_conf.node_command[0] && since &&
           clock_now(c->clock) - since < ARRIVES_WITHIN && node != cluster_last_primary(c) &&
           c->view.nodes[node].timeline <= c->memory.timeline &&
           cluster_proof(c, &request) == PROOF_OK;
}

const struct node_report *cluster_node_command_report(const struct cluster *c, int node)
{
    const struct cluster_node_run *run = run_on(c, node);
    return run ? node_command_report(run->command) : NULL;
}

void cluster_node_command_cancel(struct cluster *c, int node, const char *why)
{
    const struct cluster_node_run *run = run_on(c, node);
    if (run)
        node_command_cancel(run->command, why);
}

void cluster_node_command_cancel_removed(struct cluster *c)
{
    for (int i = 0; i < TOPO_NODES_MAX; i++)
        if (c->repairs.node_runs[i] && view_find(&c->view, c->repairs.node_runs[i]->node) < 0)
            node_command_cancel(c->repairs.node_runs[i]->command, "the node was removed");
}

int cluster_node_command_close(struct cluster *c, void (*closed)(void *arg))
{
    int n = 0;
    for (int i = 0; i < TOPO_NODES_MAX; i++) {
        if (!c->repairs.node_runs[i])
            continue;
        c->repairs.node_runs[i]->closed = closed;
        node_command_cancel(c->repairs.node_runs[i]->command, "the daemon stops");
        n++;
    }
    return n;
}
