/* The relations that queries name in their FROM clauses or as that of a COPY, and the statement that locks them as those queries did. Pure.
 *
 * There is no grammar here. A name that is no relation, such as that of a WITH query, is kept too, and the server skips it. */
#ifndef TANIST_CORE_TABLE_NAMES_H
#define TANIST_CORE_TABLE_NAMES_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/str.h"
#include "locked_relations.h"
#include "lex_syntax.h"

enum {
    TABLE_NAMES_MAX = 1000,
    TABLE_NAMES_SQL_MAX = 2 * TABLE_NAMES_MAX + LOCKED_RELATIONS_TEXT_MAX + 2560
};

struct seen_table;

/* All zero is an empty list. */
struct table_names {
    uint16_t len;
    /* A name found no room. */
    bool overflowed;
    /* Each name as it was written, with its schema, and a NUL. */
    char text[TABLE_NAMES_MAX];
};

/* Appends the names of sql that the list lacks. */
void table_names_add(struct table_names *names, struct slice sql, enum lex_syntax syntax);

/* The relations that a statement is to lock. */
struct late_locks {
    /* The names in the first `len` bytes of this list, which are locked as a Parse does it. */
    const struct table_names *names;
    size_t len;
    /* These too, from index `from` on. It may be NULL. */
    const struct locked_relations *more;
    unsigned from;
    /* What earlier reads have found (seen_tables.h), and the query that tells which locked relations differ from that. */
    const struct seen_table *seen;
    size_t n_seen;
    const char *changed_sql;
    /* The statement fails unless it has locked all seen tables, and none has changed. */
    bool must_be_same;
};

/* Writes one statement that takes ACCESS SHARE locks. It skips what is missing or locked exclusively, and the descendants of such a
 * relation. It also keeps no lock on a seen table that has changed, since a later check would take that lock for a read.
 * Its length is less than TABLE_NAMES_SQL_MAX, plus that of changed_sql and of the seen tables if there are any. */
void table_names_lock_sql(const struct late_locks *l, struct strbuf *out);

#endif
