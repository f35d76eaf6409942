/* Builds a table map from the rows of table_map_sql: follows views, triggers, cascades and calls to their ends. No I/O; any thread. */
#ifndef TANIST_POOL_TABLE_MAP_BUILD_H
#define TANIST_POOL_TABLE_MAP_BUILD_H

#include "replication/base/attrs.h"
#include "proxy/core/sql/table_map.h"

enum table_row_kind {
    /* `name` is a relation, and its rows count as those of `other`: itself, or the root of its partitions. */
    TABLE_ROW_RELATION = 't',
    /* A use of `name` is a use of `other`. */
    TABLE_ROW_USES = 'u',
    /* A change of `name` changes the relation `other`, or calls the function `other`. */
    TABLE_ROW_WRITES_THROUGH = 'w',
    /* The function `name` may change the relation `other`. */
    TABLE_ROW_MAY_WRITE = 'm',
    /* Any statement may call `other`. */
    TABLE_ROW_HIDDEN = 'h',
    /* `other` is the body of the function `name`. Capitals: the function is volatile. */
    TABLE_ROW_SQL = 's',
    TABLE_ROW_SQL_VOLATILE = 'S',
    TABLE_ROW_PLPGSQL = 'p',
    TABLE_ROW_PLPGSQL_VOLATILE = 'P',
    /* The function's code cannot be read. */
    TABLE_ROW_OPAQUE = 'a',
    TABLE_ROW_OPAQUE_VOLATILE = 'A',
};

/* Names of functions end with "(". */
struct table_row {
    enum table_row_kind kind;
    struct slice name, other;
};

/* Returns an owned, sealed map (free it), or NULL without memory. The order of the rows does not matter. */
struct table_map *table_map_build(const struct table_row *rows, size_t n) MUST_CHECK;

#endif
