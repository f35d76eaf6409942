/* The search for effects in text that the lexer cannot follow: the pieces that dynamic SQL is put
 * together from, and code in other languages. Pure; allocates nothing.
 *
 * Such code has EFFECTS_OF_OPAQUE anyway. The search adds the effects that are too dear to assume:
 * those that pin a session, and DDL. */
#ifndef TANIST_CORE_CODE_STRINGS_H
#define TANIST_CORE_CODE_STRINGS_H

#include "code_effects.h"
#include "lex_syntax.h"

struct code_hints {
    /* enum effect */
    unsigned effects;
    /* A string begins with an SQL command. */
    bool has_command;
    /* The text has the word EXECUTE. */
    bool has_execute;
    /* It has a word such as INSERT, with which a command can reach triggers and defaults. */
    bool has_write;
};

/* Returns the text between the quotes of a string constant, as it is written. */
struct slice code_string_inner(const struct lex_token *t);

/* Searches the words of any text, and reports them to the sink with CODE_IN_STRING. */
struct code_hints code_search_text(struct slice text, const struct code_sink *sink);

/* Does the same for the string constants of SQL or PL/pgSQL, apart from messages. */
struct code_hints code_search_strings(struct slice sql, enum lex_syntax syntax,
                                      const struct code_sink *sink);

#endif
