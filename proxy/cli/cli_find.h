/* Where the daemon of a configuration listens for the command line. Main thread of a process that is no daemon.
 *
 * Its control socket is named after the port of the first listener, as the daemon has read it; the file may say another one by now.
 * So the other sockets in state_dir are asked, too. Several daemons may share that folder: ours serves a cluster of the file. */
#ifndef TANIST_PROXY_CLI_FIND_H
#define TANIST_PROXY_CLI_FIND_H

#include "replication/base/err.h"

struct cli_conn;
struct config;

/* ERR_NOTFOUND: there is none; the text says where was looked, and who else is there. */
int cli_find_daemon(const struct config *c, int timeout_s, struct cli_conn **out, struct err *e)
    MUST_CHECK;

#endif
