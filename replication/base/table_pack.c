#include "table_pack.h"

#include <string.h>

size_t table_packed_size(const struct table *t)
{
    size_t n = 2;
    for (int col = 0; col < table_n_cols(t); col++) {
        n += strlen(table_column(t, col)) + 1;
        for (int row = 0; row < table_n_rows(t); row++) {
            const char *text = table_get(t, row, col);
            n += 1 + (text ? strlen(text) + 1 : 0);
        }
    }
    return n;
}

void table_pack(const struct table *t, struct writer *w)
{
    write_u8(w, (uint8_t)table_n_cols(t));
    write_u8(w, table_truncated(t));
    for (int col = 0; col < table_n_cols(t); col++)
        write_cstr(w, table_column(t, col));
    for (int row = 0; row < table_n_rows(t); row++)
        for (int col = 0; col < table_n_cols(t); col++) {
            const char *text = table_get(t, row, col);
            write_u8(w, (uint8_t)table_kind(t, row, col));
            if (text)
                write_cstr(w, text);
        }
}

static bool unpack_cell(struct reader *r, struct table *t)
{
    const uint8_t kind = read_u8(r);
    const char *text = kind == TABLE_NULL ? NULL : read_cstr(r);
    if (r->bad || kind > TABLE_BOOL)
        return false;
    table_cell_as(t, text, (enum table_kind)kind);
    return true;
}

struct table *table_unpack(const uint8_t *p, size_t n)
{
    const char *names[TABLE_COLS_MAX];
    struct reader r = reader_of(p, n);
    const int n_cols = read_u8(&r);
    const bool truncated = read_u8(&r);
    if (n_cols < 1 || n_cols > TABLE_COLS_MAX)
        return NULL;
    for (int col = 0; col < n_cols; col++)
        names[col] = read_cstr(&r);
    struct table *t = r.bad ? NULL : table_new(names, n_cols);
    while (t && reader_left(&r) > 0)
        for (int col = 0; col < n_cols; col++)
            if (!unpack_cell(&r, t)) {
                table_free(t);
                return NULL;
            }
    if (t && truncated)
        table_truncate(t);
    return t;
}
