/* The statements of core/session/params_sql.h for a session and its linked connection. Worker's
 * thread. */
#ifndef TANIST_SESSION_SETTINGS_SQL_H
#define TANIST_SESSION_SETTINGS_SQL_H

#include "proxy/core/session/bound_values.h"

struct session;

/* Like SET TRANSACTION, but without a warning when it is sent by itself outside of a block. */
#define SETTINGS_SQL_OWN_ISOLATION "SET transaction_isolation='read committed';"

/* Adds those that lead from `have` to the session's settings. The values are borrowed from the
 * session. Returns false if the text did not fit. */
bool settings_sql_add_difference(const struct session *ss, const struct params *have,
                                 struct strbuf *sql, struct bound_values *values) MUST_CHECK;

/* Adds the list of a SELECT that restores the session's settings behind a RESET ALL. Returns false
 * if one statement cannot do that. */
bool settings_sql_add_restore(const struct session *ss, struct strbuf *sql,
                              struct bound_values *values) MUST_CHECK;

/* Adds the one that sets these start-up parameters again, where a RESET has taken them away. It adds
 * nothing if the connection's own login had them all. role: the role too may have been reset. */
bool settings_sql_add_refill(const struct session *ss, const struct params *base, bool role,
                             struct strbuf *sql) MUST_CHECK;

#endif
