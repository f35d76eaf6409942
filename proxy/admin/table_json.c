#include "table_json.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistr.h>

/* A double keeps this many decimal digits, so a number is printed as the cell has it. */
enum { DIGITS = 15 };

/* Names come from clients, in any encoding. */
static json_t *string_of(const char *text)
{
    enum { REPLACEMENT_BYTES = 3 };
    const uint8_t *in = (const uint8_t *)text;
    const size_t n = strlen(text), cap = n * REPLACEMENT_BYTES;
    if (!u8_check(in, n))
        return json_stringn_nocheck(text, n);
    uint8_t *valid = malloc(cap);
    size_t length = 0;
    for (size_t at = 0; valid && at < n;) {
        ucs4_t c;
        at += (size_t)u8_mbtouc(&c, in + at, n - at);
        length += (size_t)u8_uctomb(valid + length, c, (int)(cap - length));
    }
    json_t *value = json_stringn_nocheck((const char *)valid, length);
    free(valid);
    return value;
}

static json_t *value_of(const char *text, enum table_kind kind)
{
    if (kind == TABLE_NULL)
        return json_null();
    if (kind == TABLE_BOOL)
        return json_boolean(*text == 't');
    json_t *number = kind == TABLE_NUMBER ? json_loads(text, JSON_DECODE_ANY, NULL) : NULL;
    return number ? number : string_of(text);
}

char *table_json_row(const struct table *t, int row)
{
    json_t *object = json_object();
    bool is_whole = true;
    for (int col = 0; is_whole && col < table_n_cols(t); col++)
        is_whole =
            json_object_set_new(object, table_column(t, col),
                                value_of(table_get(t, row, col), table_kind(t, row, col))) == 0;
    char *text = is_whole ? json_dumps(object, JSON_REAL_PRECISION(DIGITS)) : NULL;
    json_decref(object);
    return text;
}
