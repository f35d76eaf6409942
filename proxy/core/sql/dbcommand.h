/* Commands that PostgreSQL refuses while others have sessions in a database: which database it is. Pure. */
#ifndef TANIST_CORE_DBCOMMAND_H
#define TANIST_CORE_DBCOMMAND_H

#include "sqllex.h"

struct dbcommand {
    char database[LEX_NAME_MAX + 1]; /* whose sessions are in the way */
    bool force;                      /* PostgreSQL ends them itself */
    bool goes;                       /* the name means no database afterwards, or another one */
};

/* Of the first statement of the text: DROP DATABASE, CREATE DATABASE (its template), ALTER DATABASE ... RENAME and SET TABLESPACE.
 * False: it is none of them, or its database's name is not known without decoding (U&""). */
bool dbcommand_parse(struct slice sql, enum lex_syntax syntax, struct dbcommand *out) MUST_CHECK;

#endif
