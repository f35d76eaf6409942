#include "repl_conf_quorum.h"

#include <stdio.h>
#include <string.h>

#include "repl_conf_sites.h"

/* Nodes that are found by a name never confirm commits. A standby zone is checked when the primary is
 * to move there. */
static bool is_node_of(const struct repl_conf *c, const struct node_conf *n, const char *cluster)
{
    return !n->discover && strcmp(n->cluster, cluster) == 0 &&
           repl_conf_site(&c->failover, n->zone) == 0;
}

/* Returns the replicas that the largest site of the cluster has beside a primary. */
static int most_replicas(const struct repl_conf *c, const char *cluster)
{
    int most = 0;
    for (const struct node_conf *a = c->nodes; a < c->nodes + c->n_nodes; a++) {
        const int site = repl_conf_site(&c->failover, a->zone);
        int others = 0;
        for (const struct node_conf *b = c->nodes; b < a; b++)
            others += !b->discover && strcmp(b->cluster, cluster) == 0 &&
                      repl_conf_site(&c->failover, b->zone) == site;
        if (!a->discover && strcmp(a->cluster, cluster) == 0 && others > most)
            most = others;
    }
    return most;
}

int repl_conf_quorum(const struct repl_conf *c, const char *cluster)
{
    const struct failover_conf *f = &c->failover;
    if (f->synchronous == REPL_QUORUM)
        return (int)f->quorum;
    if (f->synchronous != REPL_SYNCHRONOUS_AUTO || f->mode != FAILOVER_AUTOMATIC)
        return 0;
    const int replicas = most_replicas(c, cluster);
    return replicas < f->quorum ? replicas : (int)f->quorum;
}

bool repl_conf_any_quorum(const struct repl_conf *c)
{
    for (int i = 0; i < c->n_clusters; i++)
        if (repl_conf_quorum(c, c->clusters[i].name) > 0)
            return true;
    return false;
}

static void check_size(const struct repl_conf *c, const char *cluster, struct conf_diags *diags)
{
    const int quorum = (int)c->failover.quorum;
    int nodes = 0;
    for (int i = 0; i < c->n_nodes; i++)
        nodes += is_node_of(c, &c->nodes[i], cluster);
    if (nodes <= quorum)
        conf_diag_add(diags, false, "failover", "quorum",
                      "= %d needs at least %d nodes, and cluster %s has %d%s: no commit could "
                      "ever be confirmed",
                      quorum, quorum + 1, cluster, nodes,
                      c->failover.standby_zones[0] ? " outside of standby_zones" : "");
}

/* Any node may be the primary, so each zone needs a quorum outside of it. */
static void check_zone_of(const struct repl_conf *c, const struct node_conf *primary,
                          struct conf_diags *diags)
{
    int outside = 0;
    for (const struct node_conf *n = c->nodes; n < c->nodes + c->n_nodes; n++) {
        if (!is_node_of(c, n, primary->cluster))
            continue;
        const bool same = strcmp(n->zone, primary->zone) == 0;
        /* The first node of the zone has reported it. */
        if (same && n < primary)
            return;
        outside += !same && n->promotable;
    }
    if (outside < c->failover.quorum)
        conf_diag_add(diags, false, "failover", "quorum_zone",
                      "= other needs %d promotable node(s) outside of zone %s, and cluster %s has "
                      "%d: add one, or lower quorum",
                      (int)c->failover.quorum, primary->zone, primary->cluster, outside);
}

static void check_zones(const struct repl_conf *c, const char *cluster, struct conf_diags *diags)
{
    for (int i = 0; i < c->n_nodes; i++) {
        const struct node_conf *n = &c->nodes[i];
        char section[TOPO_NAME_MAX + 8];
        if (!is_node_of(c, n, cluster))
            continue;
        snprintf(section, sizeof(section), "node %s", n->name);
        if (n->zone[0])
            check_zone_of(c, n, diags);
        else
            conf_diag_add(diags, false, section, "zone",
                          "is not set: with quorum_zone = other, set it for every node");
    }
}

void repl_conf_quorum_check(const struct repl_conf *c, struct conf_diags *diags)
{
    static const char NO_EFFECT[] = "has no effect outside of quorum mode";
    const struct failover_conf *f = &c->failover;
    if (!repl_conf_any_quorum(c)) {
        if (f->quorum_zone == REPL_ZONE_OTHER)
            conf_diag_add(diags, true, "failover", "quorum_zone", "%s", NO_EFFECT);
        if (f->quorum_yield > 0)
            conf_diag_add(diags, true, "failover", "quorum_yield", "%s", NO_EFFECT);
        return;
    }
    for (int i = 0; i < c->n_clusters; i++) {
        if (f->synchronous == REPL_QUORUM)
            check_size(c, c->clusters[i].name, diags);
        if (f->quorum_zone == REPL_ZONE_OTHER && repl_conf_quorum(c, c->clusters[i].name) > 0)
            check_zones(c, c->clusters[i].name, diags);
    }
    if (f->mode == FAILOVER_FOLLOW)
        conf_diag_add(diags, false, "failover", "synchronous",
                      "= quorum needs another mode: in follow mode nothing is changed");
}
