/* The part of `tanist check --live` that reads the servers' pg_hba.conf. Blocks; main thread. */
#ifndef TANIST_PROXY_CLI_HBA_CHECK_H
#define TANIST_PROXY_CLI_HBA_CHECK_H

struct config;
struct table;

/* Prints warnings and errors to stderr, and returns the number of errors. nodes has the columns cluster, node and role; a node
 * without a role did not answer, and is not asked again. */
int cli_hba_check(const struct config *c, const struct table *nodes, int timeout_s);

#endif
