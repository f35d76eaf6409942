/* What the commands of `tanist` say about replication slots. */
#ifndef TANIST_PROXY_CLI_SLOTS_H
#define TANIST_PROXY_CLI_SLOTS_H

#include <stdio.h>

struct cli;
struct cli_conn;
struct cli_style;
struct table;

/* For `status`: prints the rows of SHOW SLOTS that are another program's or have advice, after an empty line. */
void cli_slots_print(const struct table *slots, const struct cli_style *style, FILE *out);
/* Before a question: runs `command` (SWITCHOVER or FAILOVER) as a dry run, and prints to stderr the slots that it would lose,
 * and its warnings. */
void cli_slots_warn_of_loss(const struct cli *cli, const char *command);
/* For `check --live`: prints to stderr what keeps a node, one of `n_nodes` in its cluster, from having its slots. */
void cli_slots_check(struct cli_conn *conn, const char *node, int n_nodes, int timeout_s);

#endif
