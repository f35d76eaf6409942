#include "cluster_follow.h"

#include "cluster_failover.h"
#include "replication/base/log.h"

/* For so long after the leader was last certain, Patroni is polled at every tick. */
static const usec_t URGENT_FOR = 120 * USEC_PER_SEC;

static bool follows(const struct cluster *c)
{
    return c->policy.decide.mode == FAILOVER_FOLLOW;
}

static void begin_following(struct cluster *c)
{
    c->policy.decide.mode = FAILOVER_FOLLOW;
    /* A run probes its candidate before it promotes, so a sign there still stops it. */
    if (failover_running(&c->failover))
        (void)cluster_failover_cancel(c);
}

void cluster_respect_manager(struct cluster *c, const struct view_node *n,
                             const struct node_conf *conf)
{
    const char *manager = conf->patroni[0] ? "Patroni" : n->seen ? n->obs.manager : "";
    /* A found node may belong to another cluster. */
    if (n->found && n->obs.system_identifier != c->memory.system_identifier)
        return;
    if (n->seen && n->obs.no_positions && !follows(c)) {
        LOG_AT(LOG_WARNING, "cluster.managed",
               LOG_KV({"cluster", c->conf.name}, {"node", n->name},
                      {"manager", manager[0] ? manager : "unknown"}),
               "%s reports no WAL positions, so tanist only follows; set mode = follow", n->name);
        begin_following(c);
    }
    if (!manager[0] || c->failover_conf.ignore_manager || follows(c))
        return;
    log_event(LOG_WARNING, "cluster.managed",
              LOG_KV({"cluster", c->conf.name}, {"node", n->name}, {"manager", manager}), 3,
              "%s manages this cluster: tanist only follows (mode = follow; ignore_manager)",
              manager);
    begin_following(c);
}

void cluster_respect_found_primary(struct cluster *c)
{
    const int w = view_find(&c->view, c->memory.writer);
    if (w < 0 || !c->view.nodes[w].found || follows(c))
        return;
    c->policy.decide.mode = FAILOVER_FOLLOW;
    log_event(LOG_WARNING, "cluster.managed",
              LOG_KV({"cluster", c->conf.name}, {"node", c->memory.writer}, {"manager", "unknown"}),
              3,
              "the primary %s was found by a name, so tanist only follows; give it a [node] "
              "section of that name and reload",
              c->memory.writer);
}

static void log_verdict(const struct cluster *c, int i, enum patroni_verdict verdict)
{
    const struct view_node *n = &c->view.nodes[i];
    const bool is_new = verdict > PATRONI_WAIT || n->patroni > PATRONI_WAIT;
    if (verdict != n->patroni && is_new && n->seen && n->obs.role == ROLE_PRIMARY)
        log_event(verdict == PATRONI_ALLOWS ? LOG_NOTICE : LOG_WARNING, "patroni.verdict",
                  LOG_KV({"cluster", c->conf.name}, {"node", n->name}), 2, "%s %s", n->name,
                  patroni_verdict_text(verdict));
}

void cluster_judge_patroni(struct cluster *c)
{
    struct patroni_node known[TOPO_NODES_MAX];
    const usec_t now = clock_now(c->clock);
    c->view.follows = follows(c) || cluster_election_follows(&c->election);
    for (int i = 0; i < c->n_nodes; i++)
        known[i] = c->nodes[i]->patroni.known;
    for (int i = 0; i < c->n_nodes; i++) {
        const enum patroni_verdict verdict =
            follows(c) ? patroni_judge(known, c->n_nodes, i, &c->nodes[i]->patroni.timing, now)
                       : PATRONI_ALLOWS;
        log_verdict(c, i, verdict);
        c->view.nodes[i].patroni = verdict;
        c->view.nodes[i].patroni_leader =
            verdict == PATRONI_ALLOWS && follows(c) && known[i].state == PATRONI_LEADER;
    }
}

void cluster_follow_tick(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    if (c->topo.writer >= 0 && c->view.nodes[c->topo.writer].patroni_leader)
        c->leader_certain_at = now;
    const usec_t doubt_for = c->leader_certain_at ? now - c->leader_certain_at : 0;
    const struct patroni_poll poll = {
        .interval = doubt_for > 0 && doubt_for < URGENT_FOR ? 0 : c->policy.health.check_interval,
        .timeout = c->policy.health.check_timeout,
        .system_identifier = c->memory.system_identifier,
        .ca_file = c->conf.patroni_ca_file,
    };
    for (int i = 0; i < c->n_nodes; i++) {
        struct node *n = c->nodes[i];
        /* Patroni's members keep their addresses. */
        node_tick(n, c->policy.health.check_timeout, follows(c) && !n->conf.patroni[0]);
        patroni_api_poll(&n->patroni, &poll);
        /* The new leader is being promoted. */
        if (poll.interval == 0 && c->view.nodes[i].patroni_leader && i != c->topo.writer)
            node_probe(n, c->policy.health.check_timeout);
    }
}
