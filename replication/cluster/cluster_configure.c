#include "cluster_configure.h"

#include "cluster.h"
#include "cluster_coord.h"
#include "cluster_follow.h"
#include "cluster_observe.h"
#include "cluster_publish.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/node_need.h"
#include "replication/monitor/name_watch.h"
#include "replication/conf/repl_conf_quorum.h"
#include "replication/conf/repl_conf_sites.h"

static const usec_t DEFAULT_YIELD = 5 * USEC_PER_SEC;

void cluster_set_policies(struct cluster *c, const struct repl_conf *conf)
{
    const struct cluster_conf *cc = &c->conf;
    c->failover_conf = conf->failover;
    c->member_status.site = repl_conf_site(&conf->failover, conf->coordination.zone);
    health_policy_default(&c->policy.health);
    c->policy.health.check_interval = cc->check_interval;
    c->policy.health.check_timeout = cc->check_timeout;
    c->policy.health.misses = (int)cc->check_misses;
    c->policy.health.stall_timeout = conf->failover.stall_timeout;
    c->policy.lag = (struct lag_policy){
        .max_lag = conf->lag.max_lag,
        .max_lag_bytes = conf->lag.max_lag_bytes,
        .resume_percent = (int)conf->lag.lag_resume,
    };
    c->policy.outlier =
        (struct outlier_policy){.after = conf->lag.eject_after, .rest = conf->lag.eject_time};
    c->policy.slow_start = conf->lag.slow_start;
    decide_policy_default(&c->policy.decide);
    c->policy.decide.mode = (enum failover_mode)conf->failover.mode;
    c->policy.decide.failover_max_lag = conf->failover.failover_max_lag;
    failover_policy_default(&c->policy.failover);
    c->policy.failover.drain_timeout = conf->failover.drain_timeout;
    c->policy.failover.promote_timeout = conf->failover.promote_timeout;
    c->policy.failover.catchup_timeout = conf->failover.catchup_timeout;
    c->policy.failover.failover_max_lag = conf->failover.failover_max_lag;
    c->policy.failover.has_fence = conf->failover.fence_command[0] != '\0';
    c->policy.failover.has_veto = conf->failover.pre_promote_command[0] != '\0';
    c->policy.failover.hook_timeout = conf->failover.hook_timeout;
    if (conf->failover.profile == 2) {
        c->policy.health.misses *= 2;
        c->policy.decide.veto_fresh *= 3;
    }
    quorum_policy_default(&c->policy.quorum);
    c->policy.quorum.k = c->synchronous.configured = repl_conf_quorum(conf, cc->name);
    c->policy.quorum.other_zone = conf->failover.quorum_zone == REPL_ZONE_OTHER;
    c->policy.quorum.spare_forbids_yield = conf->failover.quorum_yield < 0;
    c->policy.quorum.yield_after =
        conf->failover.quorum_yield < 0 ? DEFAULT_YIELD : conf->failover.quorum_yield;
    c->policy.decide.quorum = c->policy.failover.quorum = c->policy.quorum;
    const bool stops = conf->failover.node_command[0] && !conf->failover.demote_command[0];
    c->policy.failover.step_down = conf->failover.demote == REPL_DEMOTE_SQL ? STEP_DOWN_SQL
                                   : stops                                  ? STEP_DOWN_STOP
                                                                            : STEP_DOWN_OFF;
}

static void configure_view_node(struct cluster *c, int i, const struct node_conf *n,
                                const char *addr)
{
    struct view_node *v = &c->view.nodes[i];
    str_copy(v->name, sizeof(v->name), n->name);
    str_copy(v->zone, sizeof(v->zone), n->zone);
    str_copy(v->host, sizeof(v->host), n->host);
    str_copy(v->addr, sizeof(v->addr), addr);
    v->port = (uint16_t)n->port;
    v->weight = (uint32_t)n->weight;
    v->priority = (int)n->priority;
    v->site = repl_conf_site(&c->failover_conf, n->zone);
    v->promotable = n->promotable;
    v->found = n->found_at[0] != '\0';
    v->leaving &= v->found;
}

static struct node *make_node(struct cluster *c, const struct node_conf *conf)
{
    const struct node_sink sink = cluster_sink(c);
    struct node *n = node_new(&c->loop->uv, c->clock, conf, c->conf.monitor, &sink);
    if (n) {
        n->probe.view = n->second.view = &c->view;
        n->probe.index = n->second.index = &n->index;
    }
    return n;
}

int cluster_add_node(struct cluster *c, const struct node_conf *conf)
{
    struct node *n = make_node(c, conf);
    BUG_ON(!n);
    n->index = view_add_node(&c->view, conf->name);
    BUG_ON(n->index < 0 || n->index != c->n_nodes);
    c->nodes[c->n_nodes++] = n;
    configure_view_node(c, n->index, conf, node_addr(n));
    return n->index;
}

static void dropped_one(void *arg)
{
    struct cluster *c = arg;
    c->close.dropping--;
    if (c->close.pending > 0)
        cluster_closed_one(c);
}

void cluster_drop_node(struct cluster *c, struct node *n)
{
    c->close.dropping++;
    node_close(n, dropped_one, c);
}

/* ---- sections with discover = on ---- */

static void on_name_lookup(void *arg)
{
    cluster_mark_dirty(arg);
}

static void drop_name(struct cluster *c, int k)
{
    c->close.dropping++;
    name_watch_close(c->names[k]);
    c->names[k] = c->names[--c->n_names];
}

void cluster_drop_names(struct cluster *c)
{
    while (c->n_names > 0)
        drop_name(c, 0);
}

static bool is_name_of(const struct cluster *c, const struct node_conf *section)
{
    return section->discover && strcmp(section->cluster, c->conf.name) == 0;
}

static void configure_names(struct cluster *c, const struct repl_conf *conf)
{
    const struct name_watch_events events = {
        .on_lookup = on_name_lookup, .on_closed = dropped_one, .arg = c};
    bool is_watched[TOPO_NODES_MAX] = {false};
    for (int k = c->n_names - 1; k >= 0; k--) {
        int i = 0;
        while (i < conf->n_nodes && strcmp(conf->nodes[i].name, c->names[k]->conf.name) != 0)
            i++;
        if (i == conf->n_nodes || !is_name_of(c, &conf->nodes[i])) {
            drop_name(c, k);
            continue;
        }
        name_watch_configure(c->names[k], &conf->nodes[i]);
        is_watched[i] = true;
    }
    for (int i = 0; i < conf->n_nodes; i++)
        if (is_name_of(c, &conf->nodes[i]) && !is_watched[i])
            c->names[c->n_names++] =
                name_watch_new(&c->loop->uv, c->clock, &conf->nodes[i], &events);
}

/* ---- reload ---- */

/* Fills `out` with the settings of the nodes that the cluster has from now on: the configured ones, then the found ones whose section
 * remains. Returns their number. */
static int list_nodes(const struct cluster *c, const struct repl_conf *conf,
                      struct node_conf out[TOPO_NODES_MAX])
{
    int n = 0;
    for (int i = 0; i < conf->n_nodes; i++)
        if (!conf->nodes[i].discover && strcmp(conf->nodes[i].cluster, c->conf.name) == 0)
            out[n++] = conf->nodes[i];
    for (int i = 0; i < c->n_nodes; i++) {
        const struct node_conf *was = &c->nodes[i]->conf;
        const int places = TOPO_NODES_MAX - (strcmp(was->name, c->memory.writer) != 0);
        for (int k = 0; k < c->n_names && n < places; k++)
            n += name_watch_node_conf(c->names[k], was->name, &out[n]);
    }
    return n;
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

/* A replica's lag time is computed from the primary's past positions. Without them it would seem fresh. */
static void keep_history(struct view *to, const struct view *from)
{
    const int primary =
        from->history_of >= 0 ? view_find(to, from->nodes[from->history_of].name) : -1;
    if (primary < 0)
        return;
    to->history = from->history;
    to->inserted = from->inserted;
    to->sample = from->sample;
    to->visible = from->visible;
    to->history_of = primary;
    to->history_system = from->history_system;
}

/* The view is made anew in the order of the configuration; what is known of a node moves with its name. Positions in
 * the lists of peers and slots are found again by the next probes. */
void cluster_reload(struct cluster *c, const struct repl_conf *conf)
{
    struct view *old = malloc(sizeof(*old));
    struct node_conf *confs = calloc(TOPO_NODES_MAX, sizeof(*confs));
    struct node *nodes[TOPO_NODES_MAX];
    uint64_t repairing = 0; /* an action goes on, and so may a command of the operator's */
    BUG_ON(!old || !confs || failover_running(&c->failover));
    *old = c->view;
    c->conf = conf->clusters[c->index];
    cluster_set_policies(c, conf);
    cluster_coord_configure(c, conf);
    view_init(&c->view, c->conf.name);
    c->view.tilt = old->tilt;
    c->view.acknowledged = old->acknowledged;
    c->view.minimum = old->minimum;
    c->view.reused = old->reused;
    configure_names(c, conf);
    const int n_nodes = list_nodes(c, conf, confs);
    for (int i = 0; i < n_nodes; i++) {
        const struct node_conf *nc = &confs[i];
        struct node *n = take_node(c, nc->name);
        const int was = view_find(old, nc->name);
        const bool is_new = n == NULL;
        if (is_new)
            n = make_node(c, nc);
        BUG_ON(!n);
        n->index = view_add_node(&c->view, nc->name);
        nodes[i] = n;
        if (was >= 0) {
            c->view.nodes[n->index] = old->nodes[was];
            repairing |= (c->repairs.busy >> was & 1) << n->index;
        }
        configure_view_node(c, n->index, nc, node_addr(n));
        cluster_respect_manager(c, &c->view.nodes[n->index], nc);
    }
    cluster_respect_found_primary(c);
    c->view.follows = c->policy.decide.mode == FAILOVER_FOLLOW;
    for (int i = 0; i < c->n_nodes; i++)
        if (c->nodes[i])
            cluster_drop_node(c, c->nodes[i]);
    for (int i = 0; i < n_nodes; i++)
        c->nodes[i] = nodes[i];
    c->n_nodes = n_nodes;
    c->repairs.busy = repairing;
    c->repairs.slotless = 0;
    c->preparing.wait.level = 0;
    c->quorum.watch = (struct quorum_watch){0};
    for (int i = 0; i < n_nodes; i++) {
        node_need_reload(&c->nodes[i]->repair);
        c->nodes[i]->command_check.due = clock_now(c->clock);
    }
    c->decision.kept = -1;
    keep_history(&c->view, old);
    const int primary =
        c->topo.writer >= 0 ? view_find(&c->view, c->topo.nodes[c->topo.writer].name) : -1;
    for (int i = 0; i < n_nodes; i++)
        node_reconfigure(c->nodes[i], &confs[i], c->conf.monitor);
    free(confs);
    free(old);
    cluster_synchronous_update(c);
    cluster_claim_nodes(c);
    cluster_publish(c, primary, primary < 0, 0);
    cluster_probe_all(c);
    cluster_mark_dirty(c);
}

void cluster_add_nodes(struct cluster *c, const struct repl_conf *conf)
{
    for (int i = 0; i < conf->n_nodes; i++)
        if (!conf->nodes[i].discover && strcmp(conf->nodes[i].cluster, c->conf.name) == 0)
            (void)cluster_add_node(c, &conf->nodes[i]);
    configure_names(c, conf);
}
