#include "cluster_configure.h"

#include "cluster.h"
#include "cluster_council.h"
#include "cluster_follow.h"
#include "cluster_observe.h"
#include "cluster_publish.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

void cluster_set_policies(struct cluster *c, const struct repl_conf *conf)
{
    const struct cluster_conf *cc = &c->conf;
    c->failover_conf = conf->failover;
    health_policy_default(&c->health_policy);
    c->health_policy.check_interval = cc->check_interval;
    c->health_policy.check_timeout = cc->check_timeout;
    c->health_policy.misses = (int)cc->check_misses;
    c->health_policy.stall_timeout = conf->failover.stall_timeout;
    c->lag_policy = (struct lag_policy){
        .max_lag = conf->lag.max_lag,
        .max_lag_bytes = conf->lag.max_lag_bytes,
        .resume_percent = (int)conf->lag.lag_resume,
    };
    c->outlier_policy =
        (struct outlier_policy){.after = conf->lag.eject_after, .rest = conf->lag.eject_time};
    c->slow_start = conf->lag.slow_start;
    decide_policy_default(&c->decide_policy);
    c->decide_policy.mode = (enum failover_mode)conf->failover.mode;
    c->decide_policy.failover_max_lag = conf->failover.failover_max_lag;
    failover_policy_default(&c->failover_policy);
    c->failover_policy.drain_timeout = conf->failover.drain_timeout;
    c->failover_policy.promote_timeout = conf->failover.promote_timeout;
    c->failover_policy.catchup_timeout = conf->failover.catchup_timeout;
    c->failover_policy.failover_max_lag = conf->failover.failover_max_lag;
    c->failover_policy.has_fence = conf->failover.fence_command[0] != '\0';
    c->failover_policy.has_veto = conf->failover.pre_promote_command[0] != '\0';
    c->failover_policy.hook_timeout = conf->failover.hook_timeout;
    if (conf->failover.profile == 2) {
        c->health_policy.misses *= 2;
        c->decide_policy.veto_fresh *= 3;
    }
    quorum_policy_default(&c->quorum_policy);
    c->quorum_policy.k = conf->failover.synchronous == REPL_QUORUM ? (int)conf->failover.quorum : 0;
    c->quorum_policy.other_zone = conf->failover.quorum_zone == REPL_ZONE_OTHER;
    c->quorum_policy.yield_after = conf->failover.quorum_yield;
    c->decide_policy.quorum = c->failover_policy.quorum = c->quorum_policy;
    const bool stops = conf->failover.node_command[0] && !conf->failover.demote_command[0];
    c->failover_policy.step_down = conf->failover.demote == REPL_DEMOTE_SQL ? STEP_DOWN_SQL
                                   : stops                                  ? STEP_DOWN_STOP
                                                                            : STEP_DOWN_OFF;
}

static void configure_view_node(struct view_node *v, const struct node_conf *n, const char *addr)
{
    str_copy(v->name, sizeof(v->name), n->name);
    str_copy(v->zone, sizeof(v->zone), n->zone);
    str_copy(v->host, sizeof(v->host), n->host);
    str_copy(v->addr, sizeof(v->addr), addr);
    v->port = (uint16_t)n->port;
    v->weight = (uint32_t)n->weight;
    v->priority = (int)n->priority;
    v->promotable = n->promotable;
}

static struct node *make_node(struct cluster *c, const struct node_conf *conf)
{
    const struct node_sink sink = cluster_sink(c);
    return node_new(&c->loop->uv, c->clock, conf, c->conf.monitor, &sink);
}

static int add_node(struct cluster *c, const struct node_conf *conf, struct err *e)
{
    struct node *n = make_node(c, conf);
    if (!n)
        return err_set(e, ERR_NOMEM, "out of memory");
    n->index = view_add_node(&c->view, conf->name);
    BUG_ON(n->index < 0 || n->index != c->n_nodes);
    c->nodes[c->n_nodes++] = n;
    configure_view_node(&c->view.nodes[n->index], conf, node_addr(n));
    return 0;
}

static void dropped_one(void *arg)
{
    struct cluster *c = arg;
    c->dropping--;
    if (c->closing > 0)
        cluster_closed_one(c);
}

static int find_conf(const struct repl_conf *conf, const char *name)
{
    for (int i = 0; i < conf->n_nodes; i++) {
        if (strcmp(conf->nodes[i].name, name) == 0)
            return i;
    }
    BUG("a node without its configuration");
}

static struct node *take_node(struct cluster *c, const char *name)
{
    for (int i = 0; i < c->n_nodes; i++) {
        struct node *n = c->nodes[i];
        if (n && strcmp(n->conf.name, name) == 0) {
            c->nodes[i] = NULL;
            return n;
        }
    }
    return NULL;
}

/* How long a replica has been behind is known from the writer's past positions only: forgotten, it would look fresh. */
static void keep_history(struct view *to, const struct view *from)
{
    const int writer =
        from->history_of >= 0 ? view_find(to, from->nodes[from->history_of].name) : -1;
    if (writer < 0)
        return;
    to->history = from->history;
    to->inserted = from->inserted;
    to->sample = from->sample;
    to->visible = from->visible;
    to->history_of = writer;
}

/* The view is made anew in the order of the configuration; what is known of a node moves with its name. Positions in
 * the lists of peers and slots are found again by the next probes. */
void cluster_reload(struct cluster *c, const struct repl_conf *conf)
{
    struct view *old = malloc(sizeof(*old));
    struct node *nodes[TOPO_NODES_MAX];
    int n_nodes = 0;
    uint64_t repairing = 0; /* an action goes on, and so may a command of the operator's */
    BUG_ON(!old || failover_running(&c->failover));
    *old = c->view;
    c->conf = conf->clusters[c->index];
    cluster_set_policies(c, conf);
    cluster_council_configure(c, conf);
    view_init(&c->view, c->conf.name);
    c->view.tilt = old->tilt;
    for (int i = 0; i < conf->n_nodes; i++) {
        const struct node_conf *nc = &conf->nodes[i];
        if (strcmp(nc->cluster, c->conf.name) != 0)
            continue;
        struct node *n = take_node(c, nc->name);
        const int was = view_find(old, nc->name);
        const bool is_new = n == NULL;
        if (is_new)
            n = make_node(c, nc);
        BUG_ON(!n);
        n->index = view_add_node(&c->view, nc->name);
        nodes[n_nodes++] = n;
        if (was >= 0) {
            c->view.nodes[n->index] = old->nodes[was];
            repairing |= (c->repairing >> was & 1) << n->index;
        }
        configure_view_node(&c->view.nodes[n->index], nc, node_addr(n));
        cluster_respect_manager(c, &c->view.nodes[n->index], nc);
    }
    for (int i = 0; i < c->n_nodes; i++) {
        if (!c->nodes[i])
            continue;
        c->dropping++;
        node_close(c->nodes[i], dropped_one, c);
    }
    for (int i = 0; i < n_nodes; i++)
        c->nodes[i] = nodes[i];
    c->n_nodes = n_nodes;
    c->repairing = repairing;
    c->slotless = 0;
    c->preparing.wait.level = 0;
    c->watch = (struct quorum_watch){0};
    memset(c->rejoin_at, 0, sizeof(c->rejoin_at));
    memset(c->diverged_since, 0, sizeof(c->diverged_since));
    memset(c->witness_at, 0, sizeof(c->witness_at));
    c->decision.kept = -1;
    keep_history(&c->view, old);
    const int writer =
        c->topo.writer >= 0 ? view_find(&c->view, c->topo.nodes[c->topo.writer].name) : -1;
    for (int i = 0; i < n_nodes; i++)
        node_reconfigure(c->nodes[i], &conf->nodes[find_conf(conf, c->nodes[i]->conf.name)],
                         c->conf.monitor);
    free(old);
    cluster_claim_nodes(c);
    cluster_publish(c, writer, writer < 0, 0);
    cluster_probe_all(c);
    cluster_mark_dirty(c);
}

void cluster_add_nodes(struct cluster *c, const struct repl_conf *conf)
{
    struct err e;
    for (int i = 0; i < conf->n_nodes; i++) {
        if (strcmp(conf->nodes[i].cluster, c->conf.name) == 0)
            BUG_ON(add_node(c, &conf->nodes[i], &e) != 0); /* only without memory at start */
    }
}
