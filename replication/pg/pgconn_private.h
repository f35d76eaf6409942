/* What the files of pgconn share: the way to a connection, results, and what libpq's errors mean to us. */
#ifndef TANIST_PGCONN_PRIVATE_H
#define TANIST_PGCONN_PRIVATE_H

#include <libpq-fe.h>

#include "replication/base/err.h"
#include "replication/core/control_session.h"
#include "monitor_secrets.h"
#include "pgconn.h"

struct pgresult {
    PGresult *res;
};

/* NULL for want of memory; see PQconnectStartParams. Ends with PQfinish. */
PGconn *pgconn_start(const struct pgconn_target *t, const struct monitor_login *login);
/* Returns the password to try after a node has refused one, borrowed from login, or NULL. */
const char *pgconn_next_password(PGconn *refused, struct monitor_login *login);
/* Like pgconn_start, with the options of a refused login and another password. */
PGconn *pgconn_start_again(PGconn *refused, const char *password);

/* libpq's messages end in a newline and may have several lines; a log line has one. Advice for interactive users ("Is the
 * server running...") stands behind a tab and is left out. */
void pgconn_one_line(struct err *e);
/* Of an answer with this SQLSTATE; and the code of an error that says so. */
enum pgconn_fail pgconn_fail_of(const char *sqlstate);
int pgconn_code_of(enum pgconn_fail fail);
/* Why connecting failed; pq NULL: for want of memory. */
enum pgconn_fail pgconn_why(const PGconn *pq, bool unix_socket, struct err *e);

/* Reads from the socket, and delivers the whole messages. Returns false at the end of the stream,
 * with e set only if the receiver has caused it. */
bool pgconn_copy_read(PGconn *pq, const struct pgconn_copy *copy, struct err *e);

enum { PGCONN_IDENTITY_SQL_MAX = CONTROL_SESSION_SQL_MAX + 256 };
/* Writes the last step of a connect, which also makes the session's settings. */
void pgconn_identity_sql(int version, char out[PGCONN_IDENTITY_SQL_MAX]);
/* Takes the outcome of that query (r, fail, e) into peer. Returns the outcome of the connect, and sets or clears e. */
enum pgconn_fail pgconn_identity_read(const struct pgresult *r, enum pgconn_fail fail,
                                      int64_t expected, struct pgconn_peer *peer, struct err *e);

#endif
