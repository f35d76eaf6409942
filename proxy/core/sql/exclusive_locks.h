/* The tables whose readers a text waits for: those of ALTER, DROP, TRUNCATE, LOCK, REINDEX, CLUSTER and REFRESH. Pure.
 *
 * A table too many only moves its readers to the primary, so every form of ALTER TABLE counts. */
#ifndef TANIST_CORE_EXCLUSIVE_LOCKS_H
#define TANIST_CORE_EXCLUSIVE_LOCKS_H

#include "replication/base/str.h"
#include "table_map.h"
#include "lex_syntax.h"

struct exclusive_locks {
    /* Set by the caller, or NULL. It leads from a partition to its root. */
    const struct table_map *map;
    /* SLOT_ANY_TABLE: it reaches tables that it does not name. */
    struct slotset tables;
    /* The map has one of the names. */
    bool any_known;
};

/* Adds those of sql to *out. */
void exclusive_locks_add(struct exclusive_locks *out, struct slice sql, enum lex_syntax syntax);

#endif
