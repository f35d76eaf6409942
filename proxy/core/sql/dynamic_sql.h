/* Whether the text of PL/pgSQL spells out the commands that it executes. Pure; allocates nothing.
 *
 * A command is spelled out if it consists of string constants and of values that are one token:
 * what format() quotes, the results of quote_ident() and its like, and values of types such as
 * integer and regclass. No such value may be a statement's first word or the name of a function
 * (command_pieces.h). A variable stands for all that the body assigns to it. Whatever else an
 * expression has makes its command unknown. */
#ifndef TANIST_CORE_DYNAMIC_SQL_H
#define TANIST_CORE_DYNAMIC_SQL_H

#include "replication/base/str.h"
#include "lex_syntax.h"

enum dynamic_sql {
    DYNAMIC_UNKNOWN = 0,
    /* The commands are spelled out, but one is put together, and so may name any relation. */
    DYNAMIC_JOINED,
    /* Each command is one string constant, into which format() puts at most literals. */
    DYNAMIC_CONSTANT
};

/* Judges the commands of all EXECUTE in a body. One whose expressions are too deep or take too many
 * steps is unknown.
 *
 * arguments has the names and types of the function's arguments, as in "$1,int4,n,int4"; it may be
 * NULL. */
enum dynamic_sql dynamic_sql_judge(struct slice body, const char *arguments,
                                   enum lex_syntax syntax);

#endif
