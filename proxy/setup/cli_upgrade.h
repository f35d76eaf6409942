/* The parts of `tanist postgres upgrade`. They use those of cli_init.h, and report their errors in the same way. */
#ifndef TANIST_SETUP_CLI_UPGRADE_H
#define TANIST_SETUP_CLI_UPGRADE_H

#include "proxy/setup/core/upgrade_plan.h"
#include "cli_init.h"

/* Runs the command, with b for its texts. Returns the exit code. */
int cli_upgrade_run(struct cli_init *in, struct strbuf *b);

/* ---- cli_upgrade_daemon.c. Each of these outlasts a restart of the daemon, and a change of the leader. ---- */

/* Stores what the daemon shows in *r. */
bool cli_upgrade_ask(const struct cli_init *in, struct upgrade_request *r) MUST_CHECK;
/* Begins or ends the hold. The end waits for a primary that takes writes. */
bool cli_upgrade_hold(const struct cli_init *in, bool on) MUST_CHECK;
/* Returns when the leader's record has the cluster of h. The hold must be on. */
bool cli_upgrade_adopt(const struct cli_init *in, const struct init_host *h) MUST_CHECK;

#endif
