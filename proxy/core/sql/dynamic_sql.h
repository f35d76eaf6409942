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

/* Returns true if the body spells out the command of each EXECUTE. A body whose expressions are too
 * deep or take too many steps gives false.
 *
 * arguments has the names and types of the function's arguments, as in "$1,int4,n,int4"; it may be
 * NULL. */
bool dynamic_sql_is_spelled_out(struct slice body, const char *arguments, enum lex_syntax syntax);

#endif
