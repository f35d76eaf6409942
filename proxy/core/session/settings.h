/* The session settings tanist.*: the statements that tanist answers itself, and what a transaction
 * on a server has done to them. To a server they are custom settings like any other. Pure. */
#ifndef TANIST_CORE_SETTINGS_H
#define TANIST_CORE_SETTINGS_H

#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "proxy/core/sql/lex_syntax.h"

enum settings_name {
    SETTINGS_UNKNOWN = 0,
    SETTINGS_CONSISTENCY,
    SETTINGS_MAX_LAG,
    SETTINGS_ROUTE,
    SETTINGS_FLOOR,
    SETTINGS_NODE, /* SHOW only: where the last statement ran */
    SETTINGS_PIN,  /* SHOW only: why the session is bound to a server */
    SETTINGS_NR
};

/* The names up to this one can be set. */
enum { SETTINGS_LAST_WRITABLE = SETTINGS_FLOOR };

/* A query for the settings that can be set: rows of name and value, NULL if it is not set. */
#define SETTINGS_SQL                                                                    \
    "SELECT n,CASE WHEN pg_catalog.current_setting(n,true) OPERATOR(pg_catalog.<>) '' " \
    "THEN pg_catalog.current_setting(n) END FROM (VALUES ('tanist.consistency'),"       \
    "('tanist.max_lag'),('tanist.route'),('tanist.floor')) s(n)"

/* The same for any name that ALTER ROLE or ALTER DATABASE has set. No view lists a session's custom settings. */
#define SETTINGS_DEFAULTS_SQL                                                                   \
    "SELECT DISTINCT n,pg_catalog.current_setting(n) FROM pg_catalog.pg_db_role_setting,"       \
    "pg_catalog.unnest(setconfig) v,pg_catalog.substring(v,'^(tanist[.][a-z0-9_.]{1,50})=') n " \
    "WHERE pg_catalog.current_setting(n,true) OPERATOR(pg_catalog.<>) '' LIMIT 8"

/* Returns true if the name begins with "tanist.", in any case. */
static inline bool settings_has_prefix(struct slice name)
{
    static const char prefix[] = "tanist.";
    const size_t n = sizeof(prefix) - 1;
    return name.n > n && slice_ieq((struct slice){name.p, n}, prefix);
}

/* Returns the name with its prefix. name is not SETTINGS_UNKNOWN. */
const char *settings_full_name(enum settings_name name);
/* Takes a name with its prefix, in lower case. */
enum settings_name settings_find(const char *full_name);

enum settings_verb { SETTINGS_NONE = 0, SETTINGS_SET, SETTINGS_SHOW, SETTINGS_RESET };

enum { SETTINGS_VALUE_MAX = 64 };

struct settings_command {
    enum settings_verb verb;
    enum settings_name name;
    bool local;      /* SET LOCAL */
    bool is_default; /* SET ... TO DEFAULT, or RESET */
    char column[32]; /* "tanist.floor" */
    char value[SETTINGS_VALUE_MAX];
};

/* Returns true if the text is one SET, SHOW or RESET of tanist.* in a plain form, and nothing else.
 * Cheap for all other texts, which a server runs. */
bool settings_parse(struct slice sql, enum lex_syntax syntax, struct settings_command *out);

/* One setting at the end of a transaction. NULL and "" both mean: not set. */
struct settings_change {
    /* The values on the server connection. */
    const char *before, *after;
    /* The server's default (ALTER ROLE, ALTER DATABASE, postgresql.conf), which RESET leads to there. */
    const char *initial;
    /* The transaction had a RESET of any setting. */
    bool resets;
    /* Its SQL named this setting. */
    bool named;
};

enum settings_outcome { SETTINGS_UNCHANGED = 1, SETTINGS_WAS_SET, SETTINGS_WAS_RESET };

/* Decides what the transaction did to the session's value. */
enum settings_outcome settings_outcome(const struct settings_change *change);

#endif
