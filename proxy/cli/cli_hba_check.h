/* The part of `tanist check --live` that reads the servers' pg_hba.conf. Blocks; main thread. */
#ifndef TANIST_PROXY_CLI_HBA_CHECK_H
#define TANIST_PROXY_CLI_HBA_CHECK_H

struct cli_conn;
struct config;
struct table;

/* Prints warnings and errors to stderr, and returns the number of errors. nodes has the columns cluster, node and role; a node
 * without a role did not answer, and is not asked again. */
int cli_hba_check(const struct config *c, const struct table *nodes, int timeout_s);

/* The part of it that a new process needs before it takes over: prints which clients of the daemon could not log in again, and returns
 * the number of errors. */
int cli_hba_check_clients(const struct config *c, struct cli_conn *daemon, int timeout_s);

#endif
