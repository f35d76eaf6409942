/* The tables that a transaction has read, as the servers have described them, and the arguments of
 * the queries that compare a later read with them (client/transaction/queries). Pure. */
#ifndef TANIST_CORE_SEEN_TABLES_H
#define TANIST_CORE_SEEN_TABLES_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "table_names.h"

enum {
    SEEN_TABLES_MAX = 2048,
    SEEN_TABLE_COLUMNS = 4,
    /* The arguments take at most this many bytes for each table, besides the names. */
    SEEN_TABLE_TEXT_MAX = 2 * 15 + 2 * 11
};

struct seen_table {
    /* These are hashes of 44 bits: of the qualified name, and of that name with the table's file. */
    int64_t name, version;
    /* The parent of a partition or an inheriting table, or 0. */
    uint32_t oid, parent;
};

/* Each argument is the text of an array, and has no quote and no backslash. */
enum seen_column { SEEN_NAMES = 0, SEEN_VERSIONS, SEEN_CHILDREN, SEEN_PARENTS };

/* Reads the body of a DataRow of those queries. Returns false if it is malformed. */
bool seen_table_read(const uint8_t *body, size_t n, struct seen_table *out) MUST_CHECK;

/* Writes one column of n tables as an array. The last two columns skip tables without a parent. */
void seen_tables_write(const struct seen_table *tables, size_t n, enum seen_column column,
                       struct strbuf *out);

/* Writes the names with blanks between them. Returns false unless each is `table` or
 * `schema.table` in plain ASCII, which to_regclass() takes without an error in any encoding. */
bool seen_tables_write_names(const struct table_names *names, struct strbuf *out) MUST_CHECK;

#endif
