#include "cluster_warnings.h"

#include "cluster_state.h"
#include "replication/base/bug.h"

int cluster_warnings_differences(const struct cluster *c, int node, struct strbuf *out)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    const int primary = cluster_last_primary(c);
    const struct view_node *n = &c->view.nodes[node];
    /* A node that is away counts as it was last seen: it misses a change, or is the old primary and
     * has one that its successor missed. */
    if (primary < 0 || node == primary || n->found)
        return 0;
    return observe_config_differences(&c->nodes[node]->probe.config,
                                      &c->nodes[primary]->probe.config,
                                      n->promotable && !n->obs.delayed, out);
}

const struct archive_backlog *cluster_warnings_archive(const struct cluster *c)
{
    const struct archive_check *k = &c->checks.archive;
    const int primary = cluster_last_primary(c);
    const bool current = primary >= 0 && strcmp(k->node, cluster_node_name(c, primary)) == 0;
    return current && k->backlog.known ? &k->backlog : NULL;
}

void cluster_warnings_plan(const struct cluster *c, struct strbuf *out)
{
    const struct archive_backlog *backlog = cluster_warnings_archive(c);
    const int primary = cluster_last_primary(c);
    if (backlog && backlog->segments > 0) {
        strbuf_adds(out, "warning: ");
        archive_backlog_text(backlog, cluster_node_name(c, primary), out);
        strbuf_addc(out, '\n');
    }
    for (int i = 0; i < c->n_nodes; i++) {
        char text[512];
        struct strbuf b;
        strbuf_init(&b, text, sizeof(text));
        if (cluster_warnings_differences(c, i, &b) > 0)
            strbuf_addf(out, "warning: %s differs from the primary in %s\n",
                        cluster_node_name(c, i), text);
    }
    const struct observe_config *config = primary < 0 ? NULL : &c->nodes[primary]->probe.config;
    if (config && config->known && !config->may_read_hba)
        strbuf_adds(out, "pg_hba.conf is not compared: the role of monitor may not execute "
                         "pg_hba_file_rules\n");
}

uint64_t cluster_warnings_barred(const struct cluster *c)
{
    uint64_t nodes = 0;
    for (int i = 0; i < c->n_nodes; i++)
        if (c->nodes[i]->access.barred)
            nodes |= BIT(i);
    return nodes;
}

const char *cluster_warnings_by_command(const struct cluster *c)
{
    if (c->maintenance)
        return "maintenance";
    if (c->policy.decide.mode != FAILOVER_AUTOMATIC)
        return "failover.mode";
    if (c->policy.lacks_proof)
        return "no quorum";
    return c->planned.state == PLANNED_PAUSED && cluster_authority(c) == AUTHORITY_HELD ? "pause"
                                                                                        : NULL;
}
