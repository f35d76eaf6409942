/* Follows the pieces that dynamic SQL joins to a command. Pure.
 *
 * code_strings.h searches each string by itself. That finds what the command does only if the first
 * word of each statement, and the name of each function with its parenthesis, stand in one string.
 *
 * A state is a set of things that may be true at the end of the pieces so far. So the state behind
 * one of several alternatives is the bitwise or of theirs. */
#ifndef TANIST_CORE_COMMAND_PIECES_H
#define TANIST_CORE_COMMAND_PIECES_H

#include "replication/base/str.h"

enum pieces_state {
    /* The next word is the first of a statement. */
    PIECES_AT_COMMAND = 1 << 0,
    /* The last piece has ended with that word. */
    PIECES_IN_COMMAND = 1 << 1,
    /* A letter would continue a word. */
    PIECES_IN_WORD = 1 << 2,
    /* A name in this place can be that of a function, unlike one behind INSERT INTO. */
    PIECES_AT_EXPRESSION = 1 << 3,
    /* A parenthesis would call a function, and no string would show that call. */
    PIECES_BEHIND_NAME = 1 << 4,
    /* ON can begin a condition. */
    PIECES_BEHIND_JOIN = 1 << 5,
    /* The strings do not show what the command does. This state is final. */
    PIECES_UNKNOWN = 1 << 6,

    PIECES_START = PIECES_AT_COMMAND | PIECES_AT_EXPRESSION
};

/* Returns the state behind a part of a string constant. */
unsigned pieces_add_text(unsigned state, struct slice text);

/* Returns the state behind a value that is one token: a quoted name, a literal or a number. */
unsigned pieces_add_token(unsigned state);

/* A value of a type is any text, or one token. */
enum pieces_type { PIECES_OTHER = 0, PIECES_TEXT, PIECES_TOKEN };

/* These three take the name of a type, a predefined variable or a function, in any case. */
enum pieces_type pieces_of_type(struct slice name);
bool pieces_name_is_token(struct slice name);
bool pieces_call_is_token(struct slice name);

#endif
