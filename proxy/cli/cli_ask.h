/* How a command asks the running daemon, through its console on the control socket: what goes wrong is shown on stderr and returned as
 * the exit code. */
#ifndef TANIST_PROXY_CLI_ASK_H
#define TANIST_PROXY_CLI_ASK_H

#include "replication/base/attrs.h"

struct cli;
struct cli_conn;
struct err;
struct table;

enum { CLI_SHOW_TIMEOUT_S = 10, CLI_CHANGE_TIMEOUT_S = 120, CLI_SQL_MAX = 8192 };

/* Returned connection is owned; NULL unless CLI_OK. */
int cli_ask_connect(const struct cli *cli, struct cli_conn **out) MUST_CHECK;
/* One statement, within --timeout or the given time. *out: its rows, owned; NULL if it has none. */
int cli_ask(const struct cli *cli, struct cli_conn *conn, const char *sql, int default_timeout_s,
            struct table **out) MUST_CHECK;
/* Prints the error; returns the exit code that it means. */
int cli_ask_complain(const struct err *e, const char *hint);
/* Returns true if the user answers yes. Without a terminal, `what` is refused unless --yes is given. */
bool cli_ask_user(const struct cli *cli, const char *what, const char *question) MUST_CHECK;

#endif
