/* What the commands `tanist postgres ...` share: the nodes of one cluster, and a change that reaches
 * all of them or none. Errors are printed, and returned as the exit code. Main thread. */
#ifndef TANIST_PROXY_CLI_POSTGRES_H
#define TANIST_PROXY_CLI_POSTGRES_H

#include "cli_postgres_node.h"

struct cli_postgres {
    const struct cli *cli;
    struct config *conf;
    /* The daemon's SHOW CLUSTERS, with the row and the name of this cluster, and its SHOW MEMBERS. */
    struct table *clusters, *members;
    int row;
    const char *cluster;
    /* The first n_open are open, and the very first is the primary. The others are left out. */
    struct cli_postgres_node nodes[TOPO_NODES_MAX];
    int n_nodes, n_open;
};

/* Opens the nodes, and keeps other such commands out. *out is owned, also after an error. */
int cli_postgres_open(const struct cli *cli, struct cli_postgres **out) MUST_CHECK;
/* p may be NULL. */
void cli_postgres_close(struct cli_postgres *p);

/* Prints an error of a node, and returns CLI_REFUSED. */
int cli_postgres_refuse(const struct cli_postgres_node *n, const struct err *e);

struct cli_postgres_change {
    const char *command;
    /* Each gets the index of a node. A reload and `verify`, which may be NULL, follow a good `write`.
     * `restore` is also called for a write that has failed. */
    int (*write)(void *arg, int node, struct err *e);
    int (*verify)(void *arg, int node, struct err *e);
    int (*restore)(void *arg, int node, struct err *e);
    void *arg;
};

/* Ends the plan, asks, and changes the open nodes, the primary last. All are restored if a step fails,
 * or a login of tanist or of a replica that worked before. A dry run returns CLI_OK after the plan. */
int cli_postgres_apply(const struct cli_postgres *p, const struct cli_postgres_change *change)
    MUST_CHECK;

#endif
