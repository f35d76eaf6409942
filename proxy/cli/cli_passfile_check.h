/* The part of `tanist check --live` that asks whether a replica has a password for each node that
 * may become its primary. Blocks. */
#ifndef TANIST_PROXY_CLI_PASSFILE_CHECK_H
#define TANIST_PROXY_CLI_PASSFILE_CHECK_H

struct config;
struct table;

/* `nodes` has what they answered by SQL, in the columns node and role. Prints to stderr, and returns
 * the number of errors. */
int cli_passfile_check(const struct config *c, const struct table *nodes, int timeout_s);

#endif
