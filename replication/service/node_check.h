/* The part of `tanist check --live` that runs node_command. Blocks, on a loop of its own. */
#ifndef TANIST_NODE_CHECK_H
#define TANIST_NODE_CHECK_H

#include <stdio.h>

#include "replication/conf/repl_conf.h"

struct table;

/* Runs the action `check` on every node, if node_command is set. `nodes` has what they answered by
 * SQL, in the columns cluster, node, role and system_identifier. Prints warnings and errors, and
 * returns the number of errors. */
int node_check(const struct repl_conf *conf, const struct table *nodes, FILE *out);

#endif
