/* The part of `tanist check --live` that lists each link with its protection. */
#ifndef TANIST_PROXY_CLI_LINKS_H
#define TANIST_PROXY_CLI_LINKS_H

#include "replication/service/node_check.h"

struct config;

/* Asks the nodes, prints the table on stderr, and names the links between hosts that are not
 * verified. That is never an error. `reach` is what node_check has found. */
void cli_links_check(const struct config *c, const struct node_reach *reach, int timeout_s);

#endif
