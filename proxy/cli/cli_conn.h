/* A small blocking PostgreSQL client for the command line: the console's, and `check --live`'s. Main thread of a process
 * that is no daemon. The only file besides replication/pg/pgconn.c that includes libpq: pgconn is made for loops. */
#ifndef TANIST_PROXY_CLI_CONN_H
#define TANIST_PROXY_CLI_CONN_H

#include <stddef.h>

#include "replication/base/err.h"

struct cli_conn;
struct table;

/* Errors: ERR_NOTFOUND nobody listens, ERR_TIMEOUT, ERR_AUTH, ERR_IO, ERR_SERVER. Returned connection is owned. */
int cli_conn_open_console(const char *dir, int port, int timeout_s, struct cli_conn **out,
                          struct err *e) MUST_CHECK;
/* Returns ERR_AUTH if a socket for this port is open in a folder that this user may not enter,
 * else 0. The default state_dir depends on the user, so the daemon's may be another one. */
int cli_conn_find_forbidden(int port, struct err *e) MUST_CHECK;
struct node_conf;
struct repl_conf;
/* A node by the monitor's connection string; host and port are added. */
int cli_conn_open_node(const struct repl_conf *repl, const struct node_conf *node, int timeout_s,
                       struct cli_conn **out, struct err *e) MUST_CHECK;
/* Does the same for another database than that of the connection string. */
int cli_conn_open_database(const struct repl_conf *repl, const struct node_conf *node,
                           const char *dbname, int timeout_s, struct cli_conn **out, struct err *e)
    MUST_CHECK;
/* Does the same as a physical replication client. */
int cli_conn_open_walsender(const struct repl_conf *repl, const struct node_conf *node,
                            int timeout_s, struct cli_conn **out, struct err *e) MUST_CHECK;
/* A host and a port replace those of conninfo, and a password serves if conninfo has none. Each may be
 * empty. */
struct cli_conn_login {
    const char *conninfo, *host, *password;
    unsigned port;
};
/* Logs in to any server. ERR_AUTH without an SQLSTATE means that a password is needed. */
int cli_conn_open_login(const struct cli_conn_login *login, int timeout_s, struct cli_conn **out,
                        struct err *e) MUST_CHECK;
/* Copies the value that the connection has for a keyword of libpq, or "". */
void cli_conn_option(const struct cli_conn *c, const char *keyword, char *out, size_t cap);
void cli_conn_close(struct cli_conn *c); /* NULL is fine */

/* Runs one statement. *out is the rows (owned), or NULL if the statement has none. ERR_SERVER carries the SQLSTATE, and
 * detail and hint (if any) are in cli_conn_hint until the next call. ERR_TIMEOUT: no answer in time; the connection is useless. */
int cli_conn_query(struct cli_conn *c, const char *sql, int timeout_s, struct table **out,
                   struct err *e) MUST_CHECK;
/* Does the same with a value for $1, unless param is NULL. */
int cli_conn_query_with(struct cli_conn *c, const char *sql, const char *param, int timeout_s,
                        struct table **out, struct err *e) MUST_CHECK;
/* The same for what waits as long as others please (PAUSE): when the time is over or a signal ends the wait, the command is
 * taken back, and its answer says what became of it. *ended: the signal (SIGINT, SIGTERM, SIGHUP), SIGALRM for the time, or 0. */
int cli_conn_query_waiting(struct cli_conn *c, const char *sql, int timeout_s, int *ended,
                           struct table **out, struct err *e) MUST_CHECK;
const char *cli_conn_hint(const struct cli_conn *c);

/* Waits until the process at the other end of a console connection has ended, or at least closed it. */
int cli_conn_wait_gone(struct cli_conn *c, int timeout_s, struct err *e) MUST_CHECK;

#endif
