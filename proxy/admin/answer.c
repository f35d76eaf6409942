#include "answer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"

/* Upper bounds of what is not rows: message heads, the tag, ReadyForQuery. */
enum { FIXED_MAX = 128, TAG_MAX = 64 };

static size_t answer_row_size(const struct table *t, int row)
{
    size_t n = 1 + 4 + 2;
    for (int col = 0; col < table_n_cols(t); col++) {
        const char *text = table_get(t, row, col);
        n += 4 + (text ? strlen(text) : 0);
    }
    return n;
}

static size_t answer_table_size(const struct table *t)
{
    size_t n = FIXED_MAX + TAG_MAX + 2 * ERRRESP_SIZE_MAX + 7;
    for (int col = 0; col < table_n_cols(t); col++)
        n += strlen(table_column(t, col)) + 1 + 18;
    for (int row = 0; row < table_n_rows(t); row++)
        n += answer_row_size(t, row);
    return n;
}

static uint8_t *answer_end(struct writer *w, enum answer_form form, size_t *n)
{
    if (form == ANSWER_SIMPLE)
        encode_ready(w, 'I');
    BUG_ON(w->bad); /* the size was computed from the same data */
    *n = w->n;
    return w->p;
}

/* A column of numbers or booleans may also have words. */
static enum table_kind kind_of_column(const struct table *t, int col)
{
    for (int row = 0; row < table_n_rows(t); row++)
        if (table_kind(t, row, col) == TABLE_NUMBER || table_kind(t, row, col) == TABLE_BOOL)
            return table_kind(t, row, col);
    return TABLE_TEXT;
}

/* Programs rely on the type text. So the command line finds a column's kind in the attribute number,
 * which means nothing to a driver in a column of no table. */
static void answer_columns(struct writer *w, const struct table *t)
{
    const char *names[TABLE_COLS_MAX];
    uint16_t kinds[TABLE_COLS_MAX];
    for (int col = 0; col < table_n_cols(t); col++) {
        names[col] = table_column(t, col);
        kinds[col] = (uint16_t)kind_of_column(t, col);
    }
    encode_numbered_row_description(w, names, kinds, (size_t)table_n_cols(t));
}

static void answer_rows(struct writer *w, const struct table *t)
{
    struct slice values[TABLE_COLS_MAX];
    int cols = table_n_cols(t);
    for (int row = 0; row < table_n_rows(t); row++) {
        for (int col = 0; col < cols; col++) {
            /* slice_of would make an empty text of NULL. */
            const char *text = table_get(t, row, col);
            values[col] = (struct slice){text, text ? strlen(text) : 0};
        }
        encode_data_row(w, values, (size_t)cols);
    }
    if (table_truncated(t))
        errresp_write(w, &(struct errresp){.code = ERRRESP_WARNING,
                                           .message = "the answer was too long and lacks rows"});
}

static void answer_silent(struct writer *w, const char *silent)
{
    char message[512];
    snprintf(message, sizeof(message), "the list is incomplete: no answer from %s", silent);
    errresp_write(w, &(struct errresp){.code = ERRRESP_WARNING, .message = message});
}

uint8_t *answer_table(const struct table *t, const char *tag, enum answer_form form, size_t *n)
{
    return answer_partial_table(t, "", tag, form, n);
}

uint8_t *answer_partial_table(const struct table *t, const char *silent, const char *tag,
                              enum answer_form form, size_t *n)
{
    size_t cap = answer_table_size(t);
    uint8_t *bytes = malloc(cap);
    if (!bytes)
        return NULL;
    struct writer w = writer_of(bytes, cap);
    if (form != ANSWER_EXECUTE)
        answer_columns(&w, t);
    if (form != ANSWER_DESCRIBE) {
        answer_rows(&w, t);
        if (*silent)
            answer_silent(&w, silent);
        encode_command_complete(&w, tag);
    }
    return answer_end(&w, form, n);
}

uint8_t *answer_report(const struct table *t, const char *tag, enum answer_form form, size_t *n)
{
    if (form != ANSWER_EXECUTE)
        return answer_table(t, tag, form, n);
    size_t cap = FIXED_MAX + TAG_MAX + (size_t)table_n_rows(t) * ERRRESP_SIZE_MAX;
    uint8_t *bytes = malloc(cap);
    if (!bytes)
        return NULL;
    struct writer w = writer_of(bytes, cap);
    for (int row = 0; row < table_n_rows(t); row++)
        errresp_write(&w,
                      &(struct errresp){.code = ERRRESP_SUCCESS, .message = table_get(t, row, 0)});
    encode_command_complete(&w, tag);
    return answer_end(&w, form, n);
}

uint8_t *answer_tag(const char *tag, enum answer_form form, size_t *n)
{
    uint8_t *bytes = malloc(FIXED_MAX + TAG_MAX);
    if (!bytes)
        return NULL;
    struct writer w = writer_of(bytes, FIXED_MAX + TAG_MAX);
    if (form == ANSWER_DESCRIBE)
        encode_empty(&w, MSG_B_NO_DATA);
    else if (!tag)
        encode_empty(&w, MSG_B_EMPTY_QUERY_RESPONSE);
    else
        encode_command_complete(&w, tag);
    return answer_end(&w, form, n);
}

uint8_t *answer_error(const struct errresp *err, enum answer_form form, size_t *n)
{
    uint8_t *bytes = malloc(FIXED_MAX + ERRRESP_SIZE_MAX);
    if (!bytes)
        return NULL;
    struct writer w = writer_of(bytes, FIXED_MAX + ERRRESP_SIZE_MAX);
    errresp_write(&w, err);
    return answer_end(&w, form, n);
}
