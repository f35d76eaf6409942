/* A table as bytes, for another process. Not pure (malloc).
 *
 * The form is the number of columns and the flag of table_truncated() in a byte each, the names of
 * the columns, and then each cell: its enum table_kind in a byte and, unless it is NULL, its text.
 * Names and texts end with a NUL. Members of different versions exchange this form. */
#ifndef TANIST_BASE_TABLE_PACK_H
#define TANIST_BASE_TABLE_PACK_H

#include "bytes.h"
#include "table.h"

/* No table packs to more: a cell takes four bytes of TABLE_BYTES_MAX beside its text, and one here. */
enum { TABLE_PACKED_MAX = TABLE_BYTES_MAX + TABLE_BYTES_MAX / 4 + 2 };

/* Returns the number of bytes that table_pack() writes. */
size_t table_packed_size(const struct table *t);
/* Appends the table. */
void table_pack(const struct table *t, struct writer *w);
/* Returns an owned table, or NULL if the bytes are not one whole table or memory is out. */
struct table *table_unpack(const uint8_t *p, size_t n) MUST_CHECK;

#endif
