/* The part of `tanist check --live` that runs node_command. Blocks, on a loop of its own. */
#ifndef TANIST_NODE_CHECK_H
#define TANIST_NODE_CHECK_H

#include <stdio.h>

#include "replication/conf/repl_conf.h"

struct table;

/* For each of the configuration's nodes: whether node_command has run, and its word for the link. */
struct node_reach {
    bool checked[TOPO_NODES_MAX];
    char link[TOPO_NODES_MAX][16];
};

/* Runs the action `check` on every node, if node_command is set. `nodes` has what they answered by
 * SQL, in the columns cluster, node, role and system_identifier. Prints warnings and errors, and
 * returns the number of errors. Fills `reach`, which must be zeroed. */
int node_check(const struct repl_conf *conf, const struct table *nodes, struct node_reach *reach,
               FILE *out);

#endif
