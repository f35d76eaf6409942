/* The text of a statement without its values: what SHOW STATEMENTS and the log show. Pure.
 *
 * Constants become ?, comments and white space one blank, and a list of constants is written as its first one. So nothing that a user
 * typed as a value is left, passwords among it, and statements that differ only in values have the same text. */
#ifndef TANIST_CORE_SQLNORM_H
#define TANIST_CORE_SQLNORM_H

#include <stddef.h>

#include "replication/base/str.h"
#include "lex_syntax.h"

/* Into out, which has room for cap bytes with the NUL; what is longer ends with "...", never within a character of UTF-8. Returns the
 * length. */
size_t sqlnorm(struct slice sql, enum lex_syntax syntax, char *out, size_t cap);

enum { SQLNORM_READ_MAX = 16384 };

/* Writes the same text for people, who must tell long statements apart. A text that does not fit
 * keeps its start, its first FROM and its end, with " ... " between them. The end is that of the
 * first SQLNORM_READ_MAX bytes. cap is at least 64. */
void sqlnorm_shorten(struct slice sql, enum lex_syntax syntax, char *out, size_t cap);

#endif
