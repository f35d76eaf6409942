/* The defaults that a backend got at its login, and which of them a session must take along to a
 * backend that got others. Pure.
 *
 * ALTER ROLE and ALTER DATABASE ... SET concern only later logins. A *record* of one login is a struct
 * params with what those commands had set, and with every other value that is not built in. Texts are
 * in the server's encoding. */
#ifndef TANIST_CORE_SESSION_LOGIN_DEFAULTS_H
#define TANIST_CORE_SESSION_LOGIN_DEFAULTS_H

#include "params.h"

/* A row of pool/queries/altered_settings.sql or login_values.sql has these columns. */
enum login_column {
    /* 'a' for the first query, 'v' for the second, and 'z' for its last row. */
    LOGIN_KIND = 0,
    /* name=value, in hexadecimal. */
    LOGIN_PAIR,
    /* 't' if the role can set that value. */
    LOGIN_SETTABLE,
    /* The built-in value in hexadecimal, or NULL. */
    LOGIN_BUILT_IN,
    /* The number of columns tells the row from the others of a login. */
    LOGIN_COLUMNS = 5
};

/* A record that is being read. It begins zeroed. */
struct login_reading {
    struct params record;
    /* A hash of the altered settings that did not fit, or 0. */
    uint64_t omitted;
    bool has_last_row, lacks_values;
};

/* Returns true for the keepalive settings and tanist.*, which have their own rules. No record has
 * them. */
bool login_defaults_omit(const char *name);
/* Takes a row. hidden has the settings of the backend's start-up packet, which hide their defaults. */
void login_defaults_take(struct login_reading *r, const struct slice row[LOGIN_COLUMNS],
                         const struct params *hidden);
/* Completes r->record. The role may have been denied either query. */
void login_defaults_end(struct login_reading *r);

/* Returns a number, never 0, that two records share if the same settings were altered alike. */
uint64_t login_defaults_key(const struct params *record);
/* Returns true if the role or the database had a value for this setting. */
bool login_defaults_altered(const struct params *record, const char *name);
/* Returns the default of a built-in setting, or NULL if the record does not spell it out. */
const char *login_defaults_value(const struct params *record, const char *name);

/* Adds to a session's start-up parameters `base` each default of its own record that the other one
 * would replace. Returns NULL, or the borrowed name of such a default that cannot be set and can change
 * an answer. may_differ is the operator's list of answer_settings.h. */
const char *login_defaults_keep(const struct params *own, const struct params *other,
                                const char *may_differ, struct params *base) MUST_CHECK;

#endif
