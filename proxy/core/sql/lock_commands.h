/* The commands that may take an ACCESS EXCLUSIVE lock on an existing relation. Pure.
 *
 * The server decides which locks a statement takes, so a command too many only costs time. */
#ifndef TANIST_CORE_LOCK_COMMANDS_H
#define TANIST_CORE_LOCK_COMMANDS_H

#include "replication/base/str.h"
#include "lex_syntax.h"

/* The entry in a list of names that stands for every index. */
#define LOCK_COMMANDS_ALL ",*"

/* Returns true if sql has such a command. REINDEX locks only indexes that strongly; the name of its
 * index, table or schema is appended to `reindexed` as a comma and hexadecimal digits, or
 * LOCK_COMMANDS_ALL. */
bool lock_commands_find(struct slice sql, enum lex_syntax syntax, struct strbuf *reindexed);

#endif
