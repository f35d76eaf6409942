/* A bounded text table: what SHOW commands and the command line print. Heap, one thread at a time, not pure (malloc).
 *
 * Owned by who made it; every string is copied in. Rows are filled cell by cell from the left; the row ends by itself
 * when its last column is filled. Beyond a bound (or without memory) cells are dropped by whole rows and `truncated` is set. */
#ifndef TANIST_BASE_TABLE_H
#define TANIST_BASE_TABLE_H

#include <stddef.h>
#include <stdint.h>

#include "attrs.h"

enum {
    TABLE_COLS_MAX = 64,
    TABLE_ROWS_MAX = 100000,
    TABLE_BYTES_MAX = 16 * 1024 * 1024,
    TABLE_CELL_MAX = 1024
};

struct table;

/* What a cell was written as. Every value is text all the same. */
enum table_kind { TABLE_NULL = 0, TABLE_TEXT, TABLE_NUMBER, TABLE_BOOL };

/* Returns owned, or NULL without memory. n is 1 to TABLE_COLS_MAX. */
struct table *table_new(const char *const *columns, int n) MUST_CHECK;
void table_free(struct table *t); /* NULL is allowed */

/* The next cell; NULL is SQL's NULL. Formatted cells are cut at TABLE_CELL_MAX bytes, copied ones are not. */
void table_cell(struct table *t, const char *text);
void table_cellf(struct table *t, const char *fmt, ...) PRINTF_LIKE(2, 3);
void table_cell_i64(struct table *t, int64_t v);
void table_cell_u64(struct table *t, uint64_t v);
void table_cell_bool(struct table *t, bool v); /* "t" or "f", as PostgreSQL writes it */
void table_cell_f64(struct table *t, double v, int decimals);
void table_cell_time(struct table *t, int64_t us); /* since 1970, to the second, UTC */
/* A cell of another table, with its kind. */
void table_copy(struct table *t, const struct table *from, int row, int col);
/* The same by the column's name. The cell is NULL if there is no such column. */
void table_copy_value(struct table *t, const struct table *from, int row, const char *column);
/* Appends a cell of that kind. The text must be what the function for the kind would write. */
void table_cell_as(struct table *t, const char *text, enum table_kind kind);
/* Appends the rows of `from`. Columns are matched by name, and those that it lacks are NULL. */
void table_append(struct table *t, const struct table *from);
/* Marks the table as one that lacks rows. It takes no more cells. */
void table_truncate(struct table *t);

int table_n_cols(const struct table *t);
int table_n_rows(const struct table *t); /* complete rows */
bool table_truncated(const struct table *t);
const char *table_column(const struct table *t, int col);
/* Returns borrowed, until the table grows or is freed; NULL for SQL's NULL. */
const char *table_get(const struct table *t, int row, int col);
enum table_kind table_kind(const struct table *t, int row, int col);
int table_find(const struct table *t, const char *column); /* its index; -1: there is none */
/* The same by the column's name; NULL also if there is no such column. */
const char *table_value(const struct table *t, int row, const char *column);
/* Returns a cell by the name of its column, or "" if it is NULL, or t or the row is missing. */
const char *table_text(const struct table *t, int row, const char *column);
/* 0 for what is no whole number, and for column -1. */
int64_t table_number(const struct table *t, int row, int col);
/* Returns the sum of table_number() over a column. t may be NULL. */
int64_t table_sum(const struct table *t, const char *column);
/* Returns the first row whose first cell is `key`, or -1. t may be NULL, but no first cell. */
int table_find_row(const struct table *t, const char *key);

#endif
