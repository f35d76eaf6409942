/* The sites of the clusters that have several. */
#include <stdio.h>
#include <string.h>

#include "replication/cluster/cluster_takeover.h"
#include "replication/core/decide/site_takeover.h"
#include "replication/core/decide/sites.h"
#include "manager_private.h"
#include "status.h"

static void nodes_cell(struct table *t, const struct view *v, uint64_t nodes)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    for (int i = 0; i < v->n_nodes; i++)
        if (nodes & BIT(i))
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", v->nodes[i].name);
    table_cell(t, b.n ? text : NULL);
}

static void known_cell(struct table *t, int64_t value, int64_t unit)
{
    if (value < 0)
        table_cell(t, NULL);
    else
        table_cell_i64(t, value / unit);
}

static const char *etcd_state(const struct cluster *c, int node)
{
    if (!c->location)
        return NULL;
    const struct locator *l = &c->location->core;
    const int etcd = cluster_etcd_of(c, node);
    if (etcd == 0 && c->view.nodes[node].site != 0)
        return "none";
    if (!locator_is_current(l, etcd, clock_now(c->clock)))
        return "down";
    return etcd == locator_active(l) ? "active" : "ready";
}

static uint64_t protected_nodes(const struct view *v)
{
    uint64_t nodes = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (view_is_protected(&v->nodes[i]) && v->nodes[i].history != HISTORY_UNCOMPARED)
            nodes |= BIT(i);
    return nodes;
}

static void takeover_cells(struct table *t, const struct cluster *c, int first, bool standby)
{
    struct err e = {0};
    if (standby)
        table_cell_bool(t, cluster_takeover_check(c, first, true, &e) == 0);
    else
        table_cell(t, NULL);
    table_cell(t, e.code ? e.text : NULL);
}

static void site_row(struct table *t, const struct cluster *c, int first)
{
    const struct view *v = &c->view;
    const int primary = cluster_last_primary(c);
    const bool standby = view_is_remote(v, primary, first);
    const int relay = standby ? sites_relay(v, primary, first) : -1;
    const struct sites_loss loss = standby ? sites_loss(v, primary, first, clock_now(c->clock))
                                           : (struct sites_loss){-1, -1, -1};
    table_cell(t, c->conf.name);
    table_cell(t, sites_name(v, first));
    table_cell(t, standby ? "standby" : primary >= 0 ? "active" : NULL);
    nodes_cell(t, v, ~view_remote(v, first));
    table_cell(t, relay >= 0 ? v->nodes[relay].name : NULL);
    table_cell(t, loss.node >= 0 ? v->nodes[loss.node].name : NULL);
    known_cell(t, loss.time, USEC_PER_MS);
    known_cell(t, loss.bytes, 1);
    table_cell(t, etcd_state(c, first));
    nodes_cell(t, v, protected_nodes(v) & ~view_remote(v, first));
    takeover_cells(t, c, first, standby);
}

static void site_rows(struct table *t, const struct cluster *c)
{
    uint64_t shown = 0;
    for (int i = 0; i < c->view.n_nodes && view_remote(&c->view, 0); i++) {
        if (!(shown & BIT(i)))
            site_row(t, c, i);
        shown |= ~view_remote(&c->view, i);
    }
}

struct table *status_sites(struct manager *m)
{
    static const char *const columns[] = {"cluster", "site",      "role",          "nodes",
                                          "relay",   "candidate", "loss_ms",       "loss_bytes",
                                          "etcd",    "protected", "can_take_over", "obstacle"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        site_rows(t, m->clusters[i]);
    return t;
}

/* Returns a node of the site that should take over from a lost one, or -1. A member proposes its own site, whose row has any obstacle. */
static int site_to_take_over(const struct cluster *c, int primary)
{
    const bool lost = c->location && cluster_site_boot_facts(c).lost_active_site;
    uint64_t nodes = view_remote(&c->view, primary);
    for (int i = 0; i < c->view.n_nodes; i++) {
        struct err e = {0};
        if (!(nodes & BIT(i)))
            continue;
        if (lost ? c->view.nodes[i].site == c->member_status.site
                 : cluster_takeover_check(c, i, false, &e) == 0)
            return i;
        nodes &= view_remote(&c->view, i);
    }
    return -1;
}

void status_sites_advise(const struct cluster *c, char *text, size_t cap)
{
    const int primary = cluster_last_primary(c);
    if (primary < 0 || c->view.nodes[primary].health.verdict != HEALTH_DOWN ||
        c->policy.decide.mode == FAILOVER_FOLLOW || site_takeover_is_pending(&c->memory) ||
        (c->coord && !cluster_is_remote(c)))
        return;
    const int node = site_to_take_over(c, primary);
    const size_t n = strlen(text);
    if (node >= 0)
        (void)snprintf(text + n, cap - n,
                       "%ssite %s does not answer: if it is lost and serves nobody, run tanist "
                       "site takeover %s",
                       n ? "; " : "", sites_name(&c->view, primary), sites_name(&c->view, node));
}
