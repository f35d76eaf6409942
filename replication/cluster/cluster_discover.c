#include "cluster_discover.h"

#include "cluster_configure.h"
#include "cluster_follow.h"
#include "cluster_publish.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/monitor/name_watch.h"

static void log_found(const struct cluster *c, const struct name_watch *w, const struct found *e,
                      struct found_verdict to)
{
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", e->name}};
    const char *host = w->conf.host;
    if (to.state == FOUND_NODE)
        log_event(LOG_NOTICE, "node.found", kv, 2, "%s is a node of \"%s\"", e->name, host);
    else if (to.state == FOUND_LEAVING)
        log_event(LOG_NOTICE, "node.leaving", kv, 2, "\"%s\" no longer has the address of %s", host,
                  e->name);
    else if (to.state == FOUND_DUPLICATE)
        log_event(LOG_INFO, "node.duplicate", kv, 2, "%s is left out: it is the server of %s",
                  e->name, cluster_node_name(c, to.same_as));
    else if (to.state == FOUND_NO_PLACE)
        log_event(LOG_WARNING, "node.no_place", kv, 2,
                  "%s is left out: a cluster has at most %d nodes; give \"%s\" fewer addresses",
                  e->name, TOPO_NODES_MAX - 1, host);
    else if (view_find(&c->view, e->name) >= 0)
        log_event(LOG_NOTICE, "node.gone", kv, 2, "%s is no longer a node of \"%s\"", e->name,
                  host);
}

static void add_found(struct cluster *c, const struct name_watch *w, struct found *e)
{
    struct node_conf conf;
    BUG_ON(!name_watch_node_conf(w, e->name, &conf));
    const int i = cluster_add_node(c, &conf);
    c->view.nodes[i].drained = e->drained;
    e->drained = false;
    node_probe(c->nodes[i], c->policy.health.check_timeout);
}

/* The last node takes the index. It is a found one too, and nothing else is kept by the index of such a node. */
static void remove_found(struct cluster *c, int i)
{
    const int last = c->n_nodes - 1;
    BUG_ON(!c->view.nodes[i].found || !c->view.nodes[last].found);
    cluster_drop_node(c, c->nodes[i]);
    c->nodes[i] = c->nodes[last];
    c->nodes[i]->index = i;
    c->n_nodes--;
    view_remove_node(&c->view, i);
    const uint64_t sampled = (c->samples.pending >> last & 1) << i;
    c->samples.pending = ((c->samples.pending & ~BIT(i)) | sampled) & ~BIT(last);
    c->decision.kept = -1;
}

/* Returns true if the view has changed. */
static bool apply_verdict(struct cluster *c, struct name_watch *w, int i,
                          const struct discovery_facts *f)
{
    struct found *e = &w->discovery.addrs[i];
    const struct found_verdict to = discovery_judge(&w->discovery, i, f);
    const int node = view_find(&c->view, e->name);
    const bool is_node = to.state == FOUND_NODE || to.state == FOUND_LEAVING;
    if (to.state == e->state && is_node == (node >= 0))
        return false;
    log_found(c, w, e, to);
    discovery_move(&w->discovery, i, to.state, f);
    if (is_node && node < 0)
        add_found(c, w, e);
    else if (is_node)
        c->view.nodes[node].leaving = to.state == FOUND_LEAVING;
    else if (node >= 0)
        remove_found(c, node);
    return is_node || node >= 0;
}

/* The view and the last snapshot must have the same indices again before anything is decided. */
static void publish_nodes(struct cluster *c)
{
    const int was = c->topo.writer;
    const int primary = was >= 0 ? view_find(&c->view, c->topo.nodes[was].name) : TOPO_NO_WRITER;
    view_refresh(&c->view, primary, &c->policy.lag, clock_now(c->clock));
    cluster_publish(c, primary, was >= 0 ? primary < 0 : c->topo.holding, 0);
}

void cluster_discover(struct cluster *c)
{
    const struct discovery_facts facts = {.view = &c->view,
                                          .primary = c->memory.writer,
                                          .system_identifier = c->memory.system_identifier,
                                          .now = clock_now(c->clock)};
    bool changed = false;
    c->view.looking = false;
    for (int k = 0; k < c->n_names; k++) {
        struct name_watch *w = c->names[k];
        c->view.looking |= name_watch_tick(w);
        if (failover_running(&c->failover))
            continue;
        (void)discovery_recall(&w->discovery, c->memory.writer, facts.now);
        for (int i = 0; i < w->discovery.n;) {
            const int before = w->discovery.n;
            changed |= apply_verdict(c, w, i, &facts);
            /* The last address takes the index of one that is gone. */
            i += w->discovery.n == before;
        }
    }
    cluster_respect_found_primary(c);
    if (changed)
        publish_nodes(c);
}
