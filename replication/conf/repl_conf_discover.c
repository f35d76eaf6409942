#include "repl_conf_discover.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/discovery.h"

int repl_conf_section_of(const struct repl_conf *c, const char *node)
{
    for (int i = 0; i < c->n_nodes; i++) {
        const struct node_conf *n = &c->nodes[i];
        if (n->discover ? discovery_address(n->name, node) != NULL : strcmp(n->name, node) == 0)
            return i;
    }
    return -1;
}

void repl_conf_found_node(const struct node_conf *section, const char *addr, struct node_conf *out)
{
    BUG_ON(!section->discover);
    *out = *section;
    out->promotable = false;
    discovery_name(section->name, addr, out->name);
    str_copy(out->found_at, sizeof(out->found_at), addr);
}

static int count_configured(const struct repl_conf *c, const char *cluster)
{
    int count = 0;
    for (int i = 0; i < c->n_nodes; i++)
        count += !c->nodes[i].discover && strcmp(c->nodes[i].cluster, cluster) == 0;
    return count;
}

static void check_discover_section(const struct repl_conf *c, const struct node_conf *n,
                                   struct conf_diags *diags)
{
    char section[TOPO_NAME_MAX + 16];
    snprintf(section, sizeof(section), "node %s", n->name);
    if (strlen(n->name) > DISCOVERY_SECTION_MAX)
        conf_diag_add(diags, false, section, "discover",
                      "needs a section name of at most %d characters: shorten it",
                      DISCOVERY_SECTION_MAX);
    if (n->host[0] == '/')
        conf_diag_add(diags, false, section, "discover", "needs a host name, not a Unix socket");
    if (n->patroni[0])
        conf_diag_add(diags, false, section, "patroni",
                      "is the URL of one node: remove it, or turn discover off");
    if (c->failover.mode != FAILOVER_FOLLOW && count_configured(c, n->cluster) == 0)
        conf_diag_add(diags, false, section, "discover",
                      "finds no node that may get writes: add a section for the primary, or set "
                      "mode = follow in [failover]");
    for (int i = 0; i < c->n_nodes; i++)
        if (discovery_address(n->name, c->nodes[i].name))
            conf_diag_add(diags, false, section, "discover",
                          "may give a found node the name of [node %s]: rename that section",
                          c->nodes[i].name);
}

void repl_conf_check_discover(const struct repl_conf *c, struct conf_diags *diags)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (c->nodes[i].discover)
            check_discover_section(c, &c->nodes[i], diags);
}

bool repl_conf_may_follow(const struct node_conf *replica, const struct node_conf *source)
{
    return replica != source && !replica->discover && !source->discover && source->promotable &&
           strcmp(replica->cluster, source->cluster) == 0;
}
