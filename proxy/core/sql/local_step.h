/* What a local statement (txlocal.h) does to the savepoints and settings of its transaction. Pure. */
#ifndef TANIST_CORE_SQL_LOCAL_STEP_H
#define TANIST_CORE_SQL_LOCAL_STEP_H

#include "txlocal.h"
#include "lex_syntax.h"

enum local_verb { LOCAL_SETS = 0, LOCAL_SAVEPOINT, LOCAL_RELEASE, LOCAL_ROLLBACK };

enum local_trait {
    /* It may set a custom setting, whose name stays known after a rollback. */
    LOCAL_CUSTOM = 1,
    /* It may change the role or search_path; and whether it succeeds may depend on those. */
    LOCAL_SETS_CONTEXT = 2,
    LOCAL_USES_CONTEXT = 4,
    /* Its values may depend on earlier ones. */
    LOCAL_RELATIVE = 8,
    /* An implicit transaction does not take it. */
    LOCAL_NEEDS_BLOCK = 16
};

struct local_step {
    enum local_verb verb;
    unsigned traits;
    /* A hash of the savepoint's name, or of the names of the settings. It is 0 if one is not known. */
    uint64_t names;
};

/* Describes a statement for which txlocal_next has returned `kind`. */
struct local_step local_step_of(enum txlocal kind, struct slice text, enum lex_syntax syntax,
                                const struct msg_bind_rest *values);

#endif
