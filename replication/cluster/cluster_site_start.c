#include "cluster_site_start.h"

#include <stdio.h>
#include <string.h>

#include "cluster_node_command.h"
#include "replication/base/str.h"
#include "replication/core/decide/node_need.h"
#include "replication/core/decide/sites.h"

static const usec_t START_MAX = 60 * USEC_PER_SEC;

/* Returns the replicas of the site that only this command would start. */
static uint64_t leaderless_replicas(const struct cluster *c, const char *site)
{
    const int first = sites_find(&c->view, site, NULL), primary = cluster_last_primary(c);
    if (first < 0 || !c->location || !c->failover_conf.node_command[0] ||
        c->policy.decide.mode == FAILOVER_FOLLOW || !view_is_remote(&c->view, primary, first) ||
        c->view.nodes[primary].health.verdict == HEALTH_OK)
        return 0;
    const struct locator *l = &c->location->core;
    const usec_t now = clock_now(c->clock);
    /* Only the site's etcd shows that no takeover has given it a leader. */
    if (locator_answers(l, locator_active(l), now) ||
        !locator_answers(l, cluster_etcd_of(c, first), now))
        return 0;
    uint64_t nodes = 0;
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (!view_is_remote(&c->view, first, i) && !n->found && !n->drained &&
            view_may(n, MARK_PROMOTE) && n->obs.role != ROLE_PRIMARY)
            nodes |= BIT(i);
    }
    return nodes;
}

static void on_started(struct cluster *c, int node, const struct node_report *r,
                       const struct err *e)
{
    char *report = c->site_start.report;
    const size_t n = strlen(report);
    (void)r;
    if (node < 0 || !c->site_start.done)
        return;
    c->nodes[node]->site_start = e->code ? SITE_START_FAILED : SITE_START_DONE;
    (void)snprintf(report + n, CLUSTER_REPORT_MAX - n, "%s %s%s\n", cluster_node_name(c, node),
                   e->code ? "does not start: " : "was started", e->code ? e->text : "");
}

static void start_node(struct cluster *c, int node)
{
    struct err e = {0};
    const struct cluster_node_request r = {.action = NODE_ACTION_START_REPLICA,
                                           .node = node,
                                           .primary = -1,
                                           .timeout = START_MAX,
                                           .for_takeover = true,
                                           .done = on_started};
    c->nodes[node]->site_start = SITE_START_SENT;
    if (cluster_node_command(c, &r, &e) != 0)
        on_started(c, node, NULL, &e);
}

/* A replica that has started knows its position only when it has replayed its own WAL. */
static bool is_awaited(const struct cluster *c, int node)
{
    const struct view_node *n = &c->view.nodes[node];
    if (c->nodes[node]->site_start == SITE_START_DONE)
        return n->health.verdict != HEALTH_OK ||
               (n->obs.unread_wal && !n->obs.delayed && !n->obs.replay_paused);
    return c->nodes[node]->site_start == SITE_START_SENT || n->health.verdict == HEALTH_UNKNOWN ||
           n->health.reason == HEALTH_REFUSED_ONCE;
}

/* A takeover is proposed to an etcd that has answered lately, so that one must either answer again or count as silent. */
static bool has_etcd_in_doubt(const struct cluster *c)
{
    const struct locator *l = c->location ? &c->location->core : NULL;
    for (int i = 0; l && i < KV_ETCDS_MAX; i++)
        if (locator_answers(l, i, clock_now(c->clock)) &&
            l->etcds[i].answered_at < c->site_start.began)
            return true;
    return false;
}

void cluster_site_start_tick(struct cluster *c)
{
    if (!c->site_start.done)
        return;
    const uint64_t nodes = leaderless_replicas(c, c->site_start.site);
    bool waits = has_etcd_in_doubt(c);
    for (int i = 0; i < c->n_nodes; i++) {
        /* The return of the replicas makes the silent nodes suspect again (view.c), and the takeover needs them down. */
        waits |= nodes && c->view.nodes[i].health.reason == HEALTH_SILENT_ONCE;
        if (!(nodes & BIT(i)))
            continue;
        if (c->nodes[i]->site_start == SITE_START_NONE && node_need_refuses(&c->view.nodes[i]))
            start_node(c, i);
        waits |= is_awaited(c, i);
    }
    if (!waits || clock_now(c->clock) - c->site_start.began > START_MAX)
        cluster_site_start_end(c, &(struct err){0});
}

void cluster_site_start_end(struct cluster *c, const struct err *e)
{
    const struct cluster_site_start command = c->site_start;
    c->site_start = (struct cluster_site_start){0};
    for (int i = 0; i < c->n_nodes; i++)
        c->nodes[i]->site_start = SITE_START_NONE;
    if (command.done)
        command.done(command.arg, e, command.report);
}

static void describe_start(const struct cluster *c, const char *site, struct strbuf *b)
{
    const uint64_t nodes = leaderless_replicas(c, site);
    for (int i = 0; i < c->n_nodes; i++)
        if ((nodes & BIT(i)) && node_need_refuses(&c->view.nodes[i]))
            strbuf_addf(b, "%s is stopped, and would be started first\n", cluster_node_name(c, i));
}

void cluster_site_start(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                        void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    strbuf_init(&b, text, sizeof(text));
    if (sites_find(&c->view, cmd->node, &e) >= 0 && c->site_start.done)
        err_set(&e, ERR_REFUSED, "site %s is being started: wait for that", c->site_start.site);
    if (!e.code && cmd->dry_run)
        describe_start(c, cmd->node, &b);
    if (e.code || cmd->dry_run) {
        done(arg, &e, text);
        return;
    }
    c->site_start =
        (struct cluster_site_start){.done = done, .arg = arg, .began = clock_now(c->clock)};
    (void)str_copy(c->site_start.site, sizeof(c->site_start.site), cmd->node);
    cluster_mark_dirty(c);
}
