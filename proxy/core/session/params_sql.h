/* The statements that give a server connection a session's settings. Pure.
 *
 * A value goes as a parameter of set_config(). Only a role that may not call that function gets SET
 * with literals. The statements must be sent one by one, by the extended protocol, because they may
 * change the client_encoding in which the next ones are spelled. */
#ifndef TANIST_CORE_SESSION_PARAMS_SQL_H
#define TANIST_CORE_SESSION_PARAMS_SQL_H

#include "proxy/core/sql/lex_syntax.h"
#include "bound_values.h"

struct params_change {
    const struct params *have, *want;
    /* The start-up parameters, or NULL. A server does not convert those from client_encoding, so a
     * value of `want` that equals one of them is in the server's encoding. */
    const struct params *base;
    /* The server has pg_settings_get_flags(), which allows cheaper SQL. */
    bool has_flags;
    /* The role may not call set_config(). Only then do the next two members matter. */
    bool lacks_set_config;
    /* The syntax of the session's client_encoding. */
    enum lex_syntax syntax;
    /* The settings of the database's modules, with commas between them, or NULL. */
    const char *modules;
};

/* Adds the statements that lead from `have` to `want`, each with its semicolon; none if they are
 * equal. Role and session authorization are given up first, since others may need the rights of the
 * user who logged in, and taken last. The values are borrowed from `want`. Returns false if the text
 * did not fit. */
bool params_diff_sql(const struct params_change *change, struct strbuf *out,
                     struct bound_values *values) MUST_CHECK;

/* Adds the list of one SELECT that gives a connection `want` and its role behind a RESET ALL. `have`
 * is not used, and login has the connection's start-up parameters. Returns false if one statement
 * cannot do that, or the text did not fit. */
bool params_restore_calls(const struct params_change *change, const struct params *login,
                          struct strbuf *out, struct bound_values *values) MUST_CHECK;

struct params_refill {
    /* The start-up parameters that a RESET may have taken away. */
    const struct params *base;
    /* They are set only for the transaction. */
    bool local;
    /* The role is set too, if there is none. */
    bool role;
    bool lacks_set_config;
};

/* Adds a statement that sets those of base which the session has not set. Returns false if it did not
 * fit. */
bool params_refill_sql(const struct params_refill *refill, struct strbuf *out) MUST_CHECK;

/* Adds `select` and a FROM clause with a row for each custom setting of base, if it has any: its
 * name n, its value v in base, its current value c, and is_reset. Only a comparison with the default
 * shows a RESET of these, so each has its default for the rest of the transaction. Returns
 * false if nothing was added. */
bool params_add_reset_check(const struct params *base, const char *select, struct strbuf *out);

#endif
