/* The parts of `tanist check --live` about replication logins: those of the replicas, and that of the WAL stream. Blocks. */
#ifndef TANIST_CLI_REPLICATION_CHECK_H
#define TANIST_CLI_REPLICATION_CHECK_H

struct config;
struct table;

/* Asks whether each replica has a password for each node that may become its primary.
 * `nodes` has what they answered by SQL, in the columns node and role. Prints to stderr, and returns
 * the number of errors. */
int cli_passfile_check(const struct config *c, const struct table *nodes, int timeout_s);

/* Tries a replication login on each configured node that has answered, since each may become the
 * primary. Prints what is missing, and each cluster's promise. `nodes` has the columns cluster, node
 * and role. */
void cli_stream_check(const struct config *c, const struct table *nodes, int timeout_s);

#endif
