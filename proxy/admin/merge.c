#include "merge.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/base/table.h"

enum merge_how {
    MERGE_SUM = 1,
    MERGE_FIRST,
    MERGE_MAX,        /* maxwait, which decides for maxwait_us */
    MERGE_MAX_DETAIL, /* of the row with the greatest value in column `by` */
};

struct merge_rule {
    const char *column;
    enum merge_how how;
    const char *by; /* of MERGE_MAX_DETAIL */
};

/* Columns that hold numbers and are not to be added. */
static const struct merge_rule rules[] = {
    {"maxwait", MERGE_MAX, NULL},    {"maxwait_us", MERGE_MAX_DETAIL, "maxwait"},
    {"database", MERGE_FIRST, NULL}, {"user", MERGE_FIRST, NULL},
    {"name", MERGE_FIRST, NULL},     {"longest_us", MERGE_MAX, NULL},
    {"id", MERGE_FIRST, NULL},       {"key", MERGE_FIRST, NULL},
    {"object", MERGE_FIRST, NULL},   {"lag_ms", MERGE_MAX, NULL},
};

static const struct merge_rule *merge_rule_of(const char *column)
{
    static const struct merge_rule add = {"", MERGE_SUM, NULL};
    /* Why a statement ran on the primary: as the worker says that ran it there most often. */
    static const struct merge_rule why = {"", MERGE_MAX_DETAIL, "primary"};
    if (slice_starts(slice_of(column), "primary_"))
        return &why;
    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (strcmp(rules[i].column, column) == 0)
            return &rules[i];
    return &add;
}

/* ---- Merging ------------------------------------------------------------------------------------------------------ */

/* A run of rows with the same key: order[from..to). */
struct merge_run {
    const struct table *t;
    const int *order;
    int from, to;
};

static int merge_compare(const struct table *t, int n_keys, int a, int b)
{
    for (int col = 0; col < n_keys; col++) {
        const char *x = table_get(t, a, col), *y = table_get(t, b, col);
        int diff = strcmp(x ? x : "", y ? y : "");
        if (diff)
            return diff;
    }
    return 0;
}

struct merge_order {
    const struct table *t;
    int n_keys;
};

static int merge_compare_rows(const void *a, const void *b, void *arg)
{
    const struct merge_order *o = arg;
    int x = *(const int *)a, y = *(const int *)b;
    int diff = merge_compare(o->t, o->n_keys, x, y);
    return diff ? diff : (x > y) - (x < y);
}

static int merge_worst(const struct merge_run *r, int col)
{
    int worst = r->order[r->from];
    for (int i = r->from + 1; i < r->to; i++)
        if (table_number(r->t, r->order[i], col) > table_number(r->t, worst, col))
            worst = r->order[i];
    return worst;
}

static void merge_add_cell(struct table *out, const struct merge_run *r, int col)
{
    const struct merge_rule *rule = merge_rule_of(table_column(r->t, col));
    const char *first = table_get(r->t, r->order[r->from], col);
    const int by = rule->by ? table_find(r->t, rule->by) : -1;
    if (rule->how == MERGE_MAX_DETAIL) {
        table_copy(out, r->t, merge_worst(r, by >= 0 ? by : col), col);
        return;
    }
    int64_t number;
    bool numeric = first && str_to_i64(first, &number);
    if (!numeric || rule->how == MERGE_FIRST || r->to - r->from == 1) {
        table_copy(out, r->t, r->order[r->from], col);
        return;
    }
    int64_t v = 0;
    if (rule->how == MERGE_MAX)
        v = table_number(r->t, merge_worst(r, col), col);
    else
        for (int i = r->from; i < r->to; i++)
            v += table_number(r->t, r->order[i], col);
    table_cell_i64(out, v);
}

struct table *merge_like(const struct table *t)
{
    const char *names[TABLE_COLS_MAX];
    for (int col = 0; col < table_n_cols(t); col++)
        names[col] = table_column(t, col);
    return table_new(names, table_n_cols(t));
}

struct table *merge_beside(const struct table *left, const struct table *right)
{
    const char *names[TABLE_COLS_MAX];
    const int n_left = table_n_cols(left), n = n_left + table_n_cols(right);
    BUG_ON(n > TABLE_COLS_MAX);
    for (int col = 0; col < n; col++)
        names[col] = col < n_left ? table_column(left, col) : table_column(right, col - n_left);
    struct table *t = table_new(names, n);
    for (int row = 0; t && row < table_n_rows(left) && row < table_n_rows(right); row++)
        for (int col = 0; col < n; col++)
            table_copy(t, col < n_left ? left : right, row, col < n_left ? col : col - n_left);
    return t;
}

struct table *merge_rows(const struct table *t, int n_keys)
{
    int n = table_n_rows(t);
    struct table *out = merge_like(t);
    int *order = malloc(sizeof *order * (size_t)(n ? n : 1));
    if (!out || !order) {
        table_free(out);
        free(order);
        return NULL;
    }
    for (int i = 0; i < n; i++)
        order[i] = i;
    qsort_r(order, (size_t)n, sizeof *order, merge_compare_rows, &(struct merge_order){t, n_keys});
    for (int from = 0, to; from < n; from = to) {
        to = from + 1;
        while (to < n && merge_compare(t, n_keys, order[from], order[to]) == 0)
            to++;
        struct merge_run run = {t, order, from, to};
        for (int col = 0; col < table_n_cols(t); col++)
            if (col < n_keys)
                table_copy(out, t, order[from], col);
            else
                merge_add_cell(out, &run, col);
    }
    free(order);
    return out;
}

static struct table *merge_columns(const struct table *t, const int *from, int n)
{
    const char *names[TABLE_COLS_MAX];
    BUG_ON(n == 0);
    for (int i = 0; i < n; i++)
        names[i] = table_column(t, from[i]);
    struct table *out = table_new(names, n);
    for (int row = 0; out && row < table_n_rows(t); row++)
        for (int i = 0; i < n; i++)
            table_copy(out, t, row, from[i]);
    return out;
}

struct table *merge_without(const struct table *t, const char *column)
{
    int from[TABLE_COLS_MAX], n = 0;
    for (int col = 0; col < table_n_cols(t); col++)
        if (strcmp(table_column(t, col), column) != 0)
            from[n++] = col;
    return merge_columns(t, from, n);
}
