#include "seen_tables.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/bytes.h"

static bool read_number(struct reader *row, int64_t least, int64_t most, int64_t *out)
{
    char text[24];
    const uint32_t n = read_u32(row);
    const char *p = n < sizeof(text) ? (const char *)read_bytes(row, n) : NULL;
    return p && !row->bad && slice_copy(text, sizeof(text), (struct slice){p, n}) &&
           str_to_i64(text, out) && *out >= least && *out <= most;
}

bool seen_table_read(const uint8_t *body, size_t n, struct seen_table *out)
{
    const int64_t hash_max = INT64_C(1) << 43;
    struct reader row = reader_of(body, n);
    int64_t oid, parent;
    if (read_u16(&row) != SEEN_TABLE_COLUMNS ||
        !read_number(&row, -hash_max, hash_max, &out->name) ||
        !read_number(&row, -hash_max, hash_max, &out->version) ||
        !read_number(&row, 0, UINT32_MAX, &oid) || !read_number(&row, 0, UINT32_MAX, &parent))
        return false;
    out->oid = (uint32_t)oid;
    out->parent = (uint32_t)parent;
    return true;
}

void seen_tables_write(const struct seen_table *tables, size_t n, enum seen_column column,
                       struct strbuf *out)
{
    BUG_ON(n > SEEN_TABLES_MAX || column > SEEN_PARENTS);
    const char *separator = "";
    strbuf_addc(out, '{');
    for (size_t i = 0; i < n; i++) {
        const struct seen_table *t = &tables[i];
        const int64_t values[] = {t->name, t->version, t->oid, t->parent};
        if (column >= SEEN_CHILDREN && t->parent == 0)
            continue;
        strbuf_addf(out, "%s%lld", separator, (long long)values[column]);
        separator = ",";
    }
    strbuf_addc(out, '}');
}

/* Returns the end of the identifier at p, or NULL if it is not a plain one. */
static const char *skip_identifier(const char *p)
{
    const bool quoted = *p == '"';
    const char *const from = p += quoted;
    while (str_is_alnum(*p) || *p == '_')
        p++;
    if (p == from || (quoted ? *p != '"' : str_is_digit(*from)))
        return NULL;
    return p + quoted;
}

bool seen_tables_write_names(const struct table_names *names, struct strbuf *out)
{
    for (const char *p = names->text; p < names->text + names->len; p += strlen(p) + 1) {
        const char *end = skip_identifier(p);
        if (end && *end == '.')
            end = skip_identifier(end + 1);
        if (!end || *end)
            return false;
        if (p > names->text)
            strbuf_addc(out, ' ');
        strbuf_adds(out, p);
    }
    return !names->overflowed;
}
