#include "catalog_ref.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/err.h"
#include "replication/service/query.h"
#include "table_map_build.h"

struct catalog_names {
    _Atomic uint32_t refs;
    uint64_t data[];
};

static void names_unref(struct catalog_names *n)
{
    if (n && atomic_fetch_sub_explicit(&n->refs, 1, memory_order_acq_rel) == 1)
        free(n);
}

struct catalog_ref *catalog_take(struct catalog_ref *r)
{
    if (r)
        atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

void catalog_unref(struct catalog_ref *r)
{
    if (r && atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) == 1) {
        names_unref(r->names);
        free(r->tables);
        free(r);
    }
}

bool catalog_share(struct catalog_ref *r, const struct catalog_ref *other)
{
    if (!catalog_equal(&r->cat, &other->cat))
        return false;
    atomic_fetch_add_explicit(&other->names->refs, 1, memory_order_relaxed);
    names_unref(r->names);
    r->names = other->names;
    r->cat = other->cat;
    return true;
}

/* -- from rows -------------------------------------------------------------------------------------------------------- */

/* The fourth column is NULL in the rows of the catalog, and only there. */
void catalog_ref_write_sql(struct strbuf *b)
{
    strbuf_adds(b, "SELECT *, NULL FROM (");
    catalog_write_sql(b);
    strbuf_adds(b, ") c UNION ALL SELECT kind, name, NULL, other FROM (");
    strbuf_adds(b, table_map_sql);
    strbuf_adds(b, ") t(kind, name, other)");
}

static struct table_map *read_table_map(const struct query_result *r)
{
    struct table_row *rows = calloc((size_t)query_n_rows(r) + 1, sizeof(*rows));
    size_t n = 0;
    for (int i = 0; rows && i < query_n_rows(r); i++)
        if (query_text(r, i, 0) && query_text(r, i, 3))
            rows[n++] =
                (struct table_row){(enum table_row_kind)query_text(r, i, 0)[0],
                                   slice_of(query_text(r, i, 1)), slice_of(query_text(r, i, 3))};
    struct table_map *map = rows ? table_map_build(rows, n) : NULL;
    free(rows);
    return map;
}

struct row {
    const char *kind, *name;
    int64_t bits;
};

static int compare(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    int by = strcmp(x->kind, y->kind);
    if (by == 0)
        by = strcmp(x->name, y->name);
    return by != 0 ? by : (x->bits > y->bits) - (x->bits < y->bits);
}

/* In an order that does not depend on the server's plan: what has the same rows is the same, byte for byte. */
static struct row *sorted_rows(const struct query_result *r, int *n, size_t *bytes)
{
    struct row *rows = calloc((size_t)query_n_rows(r) + 1, sizeof(*rows));
    *n = 0;
    *bytes = 0;
    for (int i = 0; rows && i < query_n_rows(r); i++) {
        const char *kind = query_text(r, i, 0), *name = query_text(r, i, 1),
                   *bits = query_text(r, i, 2);
        if (query_text(r, i, 3))
            continue;
        struct row *row = &rows[(*n)++];
        *row = (struct row){kind ? kind : "", name ? name : "", -1};
        if (bits && !str_to_i64(bits, &row->bits))
            row->bits = -1;
        *bytes += strlen(row->name) + 1;
    }
    if (rows)
        qsort(rows, (size_t)*n, sizeof(*rows), compare);
    return rows;
}

static int add_rows(struct catalog *cat, const struct row *rows, int n)
{
    for (int i = 0; i < n; i++) {
        if (rows[i].bits < 0 || rows[i].bits > CATALOG_BITS_MAX)
            return ERR_INVALID;
        const int rc =
            catalog_add_row(cat, rows[i].kind, slice_of(rows[i].name), (unsigned)rows[i].bits);
        if (rc < 0 && rc != ERR_INVALID) /* that one is no identifier a statement could contain */
            return rc;
    }
    return 0;
}

struct catalog_ref *catalog_ref_new(const struct query_result *r)
{
    size_t bytes;
    int n;
    struct row *rows = sorted_rows(r, &n, &bytes);
    struct table_map *tables = read_table_map(r);
    const size_t cap = catalog_size((size_t)n, bytes);
    struct catalog_ref *ref = calloc(1, sizeof(*ref));
    struct catalog_names *names = malloc(sizeof(*names) + cap);
    if (!rows || !tables || !ref || !names || catalog_init(&ref->cat, names->data, cap) < 0 ||
        add_rows(&ref->cat, rows, n) < 0) {
        free(tables);
        free(names);
        free(ref);
        free(rows);
        return NULL;
    }
    free(rows);
    catalog_seal(&ref->cat);
    atomic_init(&names->refs, 1);
    atomic_init(&ref->refs, 1);
    ref->names = names;
    ref->tables = tables;
    return ref;
}
