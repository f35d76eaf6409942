/* The settings of every session that tanist opens for itself. They are the same whatever the server,
 * the database or the role sets, also after a reload. Pure.
 *
 * They are given by SET and not at the login, so reset_val in pg_settings still has the value that
 * the session would have had. A query that asks what clients get must read that column.
 *
 * A periodic query calls set_config(name, NULL, true) instead, which is cheaper. The first query
 * of a session gives the settings, also in tanist check and tanist init. */
#ifndef TANIST_CORE_CONTROL_SESSION_H
#define TANIST_CORE_CONTROL_SESSION_H

struct strbuf;

enum { CONTROL_SESSION_SQL_MAX = 1024 };

/* Appends the statements for a server of that server_version_num, with a last semicolon. They need no
 * right and no snapshot, and they commit, so that an error behind them does not undo them. */
void control_session_sql(int version, struct strbuf *out);

#endif
