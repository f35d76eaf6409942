/* Which settings a text or a function makes for certain, and before anything else runs. Pure. */
#ifndef TANIST_CORE_SET_ORDER_H
#define TANIST_CORE_SET_ORDER_H

#include "sqllex.h"

enum ordered_kind {
    /* BEGIN, SAVEPOINT and RELEASE run no code and change no setting. */
    ORDERED_NEUTRAL = 1,
    /* SET, RESET, or a SELECT that uses no table and calls only set_config(). */
    ORDERED_SETS,
    /* COMMIT or ROLLBACK, also to a savepoint. */
    ORDERED_ENDS,
    ORDERED_OTHER
};

struct ordered_statement {
    enum ordered_kind kind;
    /* These borrow from the text. The second is the function that a SELECT or CALL begins with, or
     * has the kind LEX_END. */
    struct slice text;
    struct lex_token callee;
};

/* Reads the next statement that is not empty. Returns false at the end of the text. */
bool set_order_next(struct lexer *lx, struct ordered_statement *out);

/* Returns true if each call of a function that succeeds passes this place in its body. */
bool set_order_is_reached(struct slice body, const char *place);

/* Writes the catalog's key for a function that always sets a name. Returns an empty slice if the
 * key would be too long. */
struct slice set_order_key(struct slice function, struct slice name, char key[LEX_NAME_MAX + 1]);

#endif
