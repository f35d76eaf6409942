/* The part of `tanist check --live` about the WAL stream. It prints notes, and never fails the check. */
#ifndef TANIST_CLI_STREAM_CHECK_H
#define TANIST_CLI_STREAM_CHECK_H

struct config;
struct table;

/* Tries a replication login on each configured node that has answered, since each may become the
 * primary. Prints what is missing, and each cluster's promise. `nodes` has the columns cluster, node
 * and role. */
void cli_stream_check(const struct config *c, const struct table *nodes, int timeout_s);

#endif
