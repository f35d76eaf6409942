/* What the text of a function or of a DO block does by itself. Pure; allocates nothing.
 *
 * The names in the text go to a sink, which adds what they stand for: the catalog graph makes edges
 * of them, and the classifier looks them up. */
#ifndef TANIST_CORE_CODE_EFFECTS_H
#define TANIST_CORE_CODE_EFFECTS_H

#include "mentions.h"
#include "lex_syntax.h"

enum setting_use { SETTING_ASKED = 1, SETTING_SET_LOCAL, SETTING_SET };

/* A name stands in a string that may become SQL. This role goes with enum mention_role. */
enum { CODE_IN_STRING = 256 };

/* This name stands for one that dynamic SQL computes. It has what any relation has that pins. */
#define CODE_ANY_RELATION "(any relation)"

struct code_sink {
    /* The name is lent for the call. roles: enum mention_role. */
    void (*on_name)(void *arg, struct slice name, unsigned roles);
    /* The run of operator characters may hold several operators. */
    void (*on_operator)(void *arg, struct slice run);
    /* The name of a custom setting is a part of the text, in any case, of at most 63 bytes. It is
     * empty if the code sets one whose name it computes. */
    void (*on_setting)(void *arg, struct slice name, enum setting_use use);
    /* The code calls a function that is known to pin; the name is lent for the call. With an empty
     * name, it executes a command that it does not spell out. The sink decides on EFFECT_PINS, since
     * the operator may have vouched for either. */
    void (*on_pin)(void *arg, struct slice name);
    void *arg;
};

struct code_summary {
    /* enum effect */
    unsigned effects;
    /* enum mentions_fact */
    unsigned facts;
    bool creates_temporary;
    /* The body has CURRENT_USER or its like. */
    bool names_session;
};

/* Scans a body in SQL or PL/pgSQL. dynamic_sql.h describes `arguments`. */
struct code_summary code_scan(struct slice body, const char *arguments,
                              enum mentions_language language, enum lex_syntax syntax,
                              const struct code_sink *sink);

/* Returns the effects of a body in SQL or PL/pgSQL that cannot be cut into tokens. */
unsigned code_unreadable(struct slice body, const struct code_sink *sink);

/* Returns the effects of a use of a setting, and reports a custom one to the sink. An empty or
 * malformed name stands for one that is computed. */
unsigned code_setting(struct slice name, enum setting_use use, const struct code_sink *sink);

/* Returns the effects of a call, apart from a pin, which it reports to the sink. `written` is the
 * folded `name` as it stands within `text`. */
unsigned code_call(struct slice name, struct slice text, struct slice written,
                   const struct code_sink *sink);

/* Returns the effects that the first word of a command shows by itself. It is in lower case. */
unsigned code_command(struct slice word);

/* Returns the EFFECTS_OF_DDL of a command that begins with these two words, in any case. */
unsigned code_definition(struct slice command, struct slice object);

#endif
