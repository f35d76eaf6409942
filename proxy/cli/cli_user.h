/* The user as whom a command logs in to the nodes. Main thread, before any other starts. */
#ifndef TANIST_PROXY_CLI_USER_H
#define TANIST_PROXY_CLI_USER_H

#include "replication/base/attrs.h"

/* Lets root become the owner of state_dir for good, because the daemon's home has its keys and
 * passwords. If conf_file is not NULL and belongs to another user, root becomes that one, who has
 * chosen state_dir and the hooks. Any other user stays who it is. Returns false after printing an
 * error. */
bool cli_user_become_daemon(const char *state_dir, const char *conf_file) MUST_CHECK;

#endif
