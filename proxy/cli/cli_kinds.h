/* Which cells of the console's answers are numbers or booleans. Pure. */
#ifndef TANIST_PROXY_CLI_KINDS_H
#define TANIST_PROXY_CLI_KINDS_H

#include "replication/base/table.h"

/* Returns the kind of a column. `announced` is its attribute number in the RowDescription
 * (proxy/admin/answer.c). A daemon of 0.6.0, which serves until tanist restart, announces 0. */
enum table_kind cli_kinds_column(const char *name, int announced);

/* Returns the kind of a cell of such a column, which may also have words, such as "off". */
enum table_kind cli_kinds_cell(enum table_kind column, const char *text);

/* Returns true if the text is a decimal number without an exponent or a leading zero. */
bool cli_kinds_is_number(const char *text);

#endif
