#include "table.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bug.h"
#include "str.h"

/* A cell is an offset into one text buffer, so that growing never moves a pointer that a cell holds. Above the offset are two
 * bits with its kind. */
enum { CELL_NULL = 0, KIND_SHIFT = 30 };
static_assert(TABLE_BYTES_MAX <= 1 << KIND_SHIFT, "an offset leaves room for the kind");

struct table {
    int n_cols, n_rows;
    int col; /* next column of the row being filled */
    bool truncated;
    char *text;
    size_t text_n, text_cap;
    size_t row_start; /* text_n when the present row began */
    uint32_t *cells;
    size_t cells_cap;
    uint32_t columns[TABLE_COLS_MAX];
};

/* Room for `need` more bytes or items in a doubling buffer; false at the bound or without memory. */
static bool reserve(void **p, size_t *cap, size_t used, size_t need, size_t item)
{
    if (need <= *cap - used)
        return true;
    if (need > TABLE_BYTES_MAX / item || used + need > TABLE_BYTES_MAX / item)
        return false;
    size_t want = *cap ? *cap : 256;
    while (want < used + need)
        want *= 2;
    void *grown = realloc(*p, want * item);
    if (!grown)
        return false;
    *p = grown;
    *cap = want;
    return true;
}

static bool add_text(struct table *t, const char *text, uint32_t *at)
{
    const size_t n = strlen(text) + 1;
    void *p = t->text;
    const bool ok = reserve(&p, &t->text_cap, t->text_n, n, 1);
    t->text = p;
    if (!ok)
        return false;
    memcpy(t->text + t->text_n, text, n);
    *at = (uint32_t)t->text_n;
    t->text_n += n;
    return true;
}

struct table *table_new(const char *const *columns, int n)
{
    BUG_ON(n < 1);
    BUG_ON(n > TABLE_COLS_MAX);
    struct table *t = calloc(1, sizeof(*t));
    if (!t)
        return NULL;
    t->n_cols = n;
    /* Offset 0 stands for NULL, so the text begins one byte later. */
    uint32_t unused;
    bool ok = add_text(t, "", &unused);
    for (int i = 0; ok && i < n; i++)
        ok = add_text(t, columns[i], &t->columns[i]);
    if (!ok) {
        table_free(t);
        return NULL;
    }
    t->row_start = t->text_n;
    return t;
}

void table_free(struct table *t)
{
    if (!t)
        return;
    free(t->text);
    free(t->cells);
    free(t);
}

/* Drops the row begun and everything that follows. */
static void give_up(struct table *t)
{
    t->truncated = true;
    t->text_n = t->row_start;
    t->col = 0;
}

static void put(struct table *t, const char *text, enum table_kind kind)
{
    if (t->truncated)
        return;
    if (t->col == 0) {
        void *p = t->cells;
        const size_t used = (size_t)t->n_rows * (size_t)t->n_cols;
        const bool ok = t->n_rows < TABLE_ROWS_MAX &&
                        reserve(&p, &t->cells_cap, used, (size_t)t->n_cols, sizeof(*t->cells));
        t->cells = p;
        if (!ok) {
            give_up(t);
            return;
        }
        t->row_start = t->text_n;
    }
    uint32_t at = CELL_NULL;
    if (text && !add_text(t, text, &at)) {
        give_up(t);
        return;
    }
    t->cells[(size_t)t->n_rows * (size_t)t->n_cols + (size_t)t->col] =
        text ? at | (uint32_t)kind << KIND_SHIFT : CELL_NULL;
    if (++t->col == t->n_cols) {
        t->col = 0;
        t->n_rows++;
    }
}

void table_cell(struct table *t, const char *text)
{
    put(t, text, TABLE_TEXT);
}

void table_cellf(struct table *t, const char *fmt, ...)
{
    char text[TABLE_CELL_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    table_cell(t, text);
}

void table_cell_i64(struct table *t, int64_t v)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRId64, v);
    put(t, text, TABLE_NUMBER);
}

void table_cell_u64(struct table *t, uint64_t v)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRIu64, v);
    put(t, text, TABLE_NUMBER);
}

void table_cell_bool(struct table *t, bool v)
{
    put(t, v ? "t" : "f", TABLE_BOOL);
}

void table_cell_f64(struct table *t, double v, int decimals)
{
    char text[64];
    snprintf(text, sizeof(text), "%.*f", decimals, v);
    put(t, text, TABLE_NUMBER);
}

void table_cell_time(struct table *t, int64_t us)
{
    const time_t sec = (time_t)(us / 1000000);
    struct tm tm;
    char text[40] = "";
    if (gmtime_r(&sec, &tm))
        (void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S UTC", &tm);
    table_cell(t, text);
}

void table_copy(struct table *t, const struct table *from, int row, int col)
{
    put(t, table_get(from, row, col), table_kind(from, row, col));
}

void table_copy_value(struct table *t, const struct table *from, int row, const char *column)
{
    const int col = table_find(from, column);
    if (col < 0)
        table_cell(t, NULL);
    else
        table_copy(t, from, row, col);
}

void table_cell_as(struct table *t, const char *text, enum table_kind kind)
{
    put(t, text, kind);
}

void table_append(struct table *t, const struct table *from)
{
    int cols[TABLE_COLS_MAX];
    const int n_cols = t->n_cols;
    for (int col = 0; col < n_cols; col++)
        cols[col] = table_find(from, table_column(t, col));
    for (int row = 0; row < from->n_rows; row++)
        for (int col = 0; col < n_cols; col++)
            if (cols[col] < 0)
                table_cell(t, NULL);
            else
                table_copy(t, from, row, cols[col]);
    t->truncated |= from->truncated;
}

void table_truncate(struct table *t)
{
    t->truncated = true;
}

int table_n_cols(const struct table *t)
{
    return t->n_cols;
}

int table_n_rows(const struct table *t)
{
    return t->n_rows;
}

bool table_truncated(const struct table *t)
{
    return t->truncated;
}

const char *table_column(const struct table *t, int col)
{
    BUG_ON(col < 0);
    BUG_ON(col >= t->n_cols);
    return t->text + t->columns[col];
}

static uint32_t cell(const struct table *t, int row, int col)
{
    BUG_ON(row < 0);
    BUG_ON(row >= t->n_rows);
    BUG_ON(col < 0);
    BUG_ON(col >= t->n_cols);
    return t->cells[(size_t)row * (size_t)t->n_cols + (size_t)col];
}

const char *table_get(const struct table *t, int row, int col)
{
    const uint32_t at = cell(t, row, col);
    return at == CELL_NULL ? NULL : t->text + (at & ((UINT32_C(1) << KIND_SHIFT) - 1));
}

enum table_kind table_kind(const struct table *t, int row, int col)
{
    return (enum table_kind)(cell(t, row, col) >> KIND_SHIFT);
}

int table_find(const struct table *t, const char *column)
{
    for (int col = 0; col < t->n_cols; col++)
        if (strcmp(table_column(t, col), column) == 0)
            return col;
    return -1;
}

const char *table_value(const struct table *t, int row, const char *column)
{
    const int col = table_find(t, column);
    return col < 0 ? NULL : table_get(t, row, col);
}

const char *table_text(const struct table *t, int row, const char *column)
{
    const char *text = t && row < table_n_rows(t) ? table_value(t, row, column) : NULL;
    return text ? text : "";
}

int64_t table_number(const struct table *t, int row, int col)
{
    int64_t v = 0;
    const char *text = col < 0 ? NULL : table_get(t, row, col);
    return text && str_to_i64(text, &v) ? v : 0;
}

int64_t table_sum(const struct table *t, const char *column)
{
    const int col = t ? table_find(t, column) : -1;
    int64_t sum = 0;
    for (int row = 0; t && row < t->n_rows; row++)
        sum += table_number(t, row, col);
    return sum;
}

int table_find_row(const struct table *t, const char *key)
{
    for (int row = 0; t && row < t->n_rows; row++)
        if (strcmp(table_get(t, row, 0), key) == 0)
            return row;
    return -1;
}
