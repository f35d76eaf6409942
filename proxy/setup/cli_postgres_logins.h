/* Checks rules against the logins that the cluster needs: those of every tanist, and those of every
 * node once another one is the primary. Main thread. */
#ifndef TANIST_PROXY_CLI_POSTGRES_LOGINS_H
#define TANIST_PROXY_CLI_POSTGRES_LOGINS_H

#include "replication/base/attrs.h"

struct cli_postgres;
struct hba;

/* Prints each login that an open node would lose with these rules, and returns the exit code. For
 * NULL, each node's own files are checked, because a reload also loads edits that were made there. */
int cli_postgres_logins_check(const struct cli_postgres *p, const struct hba *rules) MUST_CHECK;

#endif
