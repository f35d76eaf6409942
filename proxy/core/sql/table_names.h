/* The relations that queries name in their FROM clauses or as that of a COPY, and the statement that locks them as those queries did. Pure.
 *
 * There is no grammar here. A name that is no relation, such as that of a WITH query, is kept too, and the server skips it. */
#ifndef TANIST_CORE_TABLE_NAMES_H
#define TANIST_CORE_TABLE_NAMES_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/str.h"
#include "locked_relations.h"

enum {
    TABLE_NAMES_MAX = 1000,
    TABLE_NAMES_SQL_MAX = 2 * TABLE_NAMES_MAX + LOCKED_RELATIONS_TEXT_MAX + 1536
};

/* All zero is an empty list. */
struct table_names {
    uint16_t len;
    /* A name found no room. */
    bool overflowed;
    /* Each name as it was written, with its schema, and a NUL. */
    char text[TABLE_NAMES_MAX];
};

/* Appends the names of sql that the list lacks. backslash: standard_conforming_strings is off. */
void table_names_add(struct table_names *names, struct slice sql, bool backslash);

/* Writes one statement of less than TABLE_NAMES_SQL_MAX bytes that takes ACCESS SHARE locks: on the names in the first `len` bytes of
 * the list as a Parse does, and on `more`, which may be NULL, from index `from` on. It skips what is missing or locked exclusively,
 * and the descendants of such a relation. */
void table_names_lock_sql(const struct table_names *names, size_t len,
                          const struct locked_relations *more, unsigned from, struct strbuf *out);

#endif
