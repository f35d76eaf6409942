/* The parts of `tanist keys renew`. They use those of cli_init.h, and report their errors in the same way. */
#ifndef TANIST_SETUP_CLI_KEYS_H
#define TANIST_SETUP_CLI_KEYS_H

#include "replication/pg/passfile.h"
#include "cli_init.h"

enum { CLI_KEYS_COMPLETE = -1 };

/* Runs the command, with b for its texts. Returns the exit code, or CLI_KEYS_COMPLETE if init's plan
 * for the present hosts must follow, which also checks the result. */
int cli_keys_run(struct cli_init *in, struct strbuf *b);

/* ---- cli_keys_password.c: the password of the role tanist. It needs no ssh. ---- */

/* Returns true if the monitor logs in as init has set it up. */
bool cli_keys_password_is_own(const struct cli_init *in);
/* Finds the line of the password file that the primary accepts, and puts a new password into
 * in->password. */
bool cli_keys_password_make(struct cli_init *in, char present[PASSFILE_PASSWORD_MAX]) MUST_CHECK;
/* Gives the role in->password. */
bool cli_keys_password_alter(const struct cli_init *in, const char *present) MUST_CHECK;
/* Waits until all nodes accept in->password. */
bool cli_keys_password_await(const struct cli_init *in) MUST_CHECK;

#endif
