#include "table_map_build.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/mentions.h"

/* Each round follows at least one more step of every chain. Deeper chains make every statement concern every table. */
enum { ROUNDS_MAX = 100 };

struct name {
    uint64_t key;
    bool is_relation, is_partition;
    struct slotset effects[TABLE_EFFECT_NR];
};

/* `to` includes `from`. */
struct edge {
    struct slotset *to;
    const struct slotset *from;
};

struct graph {
    struct table_map *map;
    /* Sorted by key. */
    struct name *names;
    size_t n_names;
    struct edge *edges;
    size_t n_edges, edges_cap;
    bool out_of_memory;
    /* The function whose body is being scanned. */
    struct name *function;
};

static int compare_keys(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static struct name *find_name(const struct graph *g, uint64_t key)
{
    return bsearch(&key, g->names, g->n_names, sizeof(*g->names), compare_keys);
}

static bool collect_names(struct graph *g, const struct table_row *rows, size_t n)
{
    uint64_t *keys = calloc(n + 1, sizeof(*keys));
    size_t unique = 0;
    if (!keys)
        return false;
    for (size_t i = 0; i < n; i++)
        keys[i] = mentions_key(rows[i].name);
    qsort(keys, n, sizeof(*keys), compare_keys);
    for (size_t i = 0; i < n; i++)
        if (unique == 0 || keys[i] != keys[unique - 1])
            keys[unique++] = keys[i];
    g->names = calloc(unique + 1, sizeof(*g->names));
    for (; g->names && g->n_names < unique; g->n_names++)
        g->names[g->n_names].key = keys[g->n_names];
    free(keys);
    return g->names != NULL;
}

static void add_edge(struct graph *g, struct slotset *to, const struct slotset *from)
{
    if (g->n_edges == g->edges_cap) {
        struct edge *more = reallocarray(g->edges, 2 * g->edges_cap + 64, sizeof(*more));
        g->out_of_memory |= !more;
        if (!more)
            return;
        g->edges = more;
        g->edges_cap = 2 * g->edges_cap + 64;
    }
    g->edges[g->n_edges++] = (struct edge){to, from};
}

static void add_use(struct graph *g, struct name *user, const struct name *used)
{
    add_edge(g, &user->effects[EFFECT_OF_USE_READS], &used->effects[EFFECT_OF_USE_READS]);
    add_edge(g, &user->effects[EFFECT_OF_USE_WRITES], &used->effects[EFFECT_OF_USE_WRITES]);
}

/* A target that is no relation of the database is a temporary table. */
static void on_name_in_body(void *arg, uint64_t key, enum mention how)
{
    struct graph *g = arg;
    const struct name *used = find_name(g, key);
    if (used && how == MENTION_USE)
        add_use(g, g->function, used);
    else if (used)
        add_edge(g, &g->function->effects[EFFECT_OF_USE_WRITES], &used->effects[EFFECT_OF_TARGET]);
}

static void add_opaque(struct name *function, bool is_volatile)
{
    slotset_add(&function->effects[EFFECT_OF_USE_READS], SLOT_ANY_WRITE);
    if (is_volatile)
        slotset_add(&function->effects[EFFECT_OF_USE_WRITES], SLOT_ANY_TABLE);
}

static void add_body(struct graph *g, struct name *function, const struct table_row *row)
{
    const bool sql = row->kind == TABLE_ROW_SQL || row->kind == TABLE_ROW_SQL_VOLATILE;
    g->function = function;
    const unsigned facts = mentions_scan(row->other, sql ? MENTIONS_SQL : MENTIONS_PLPGSQL, false,
                                         (struct mentions_sink){on_name_in_body, g});
    if (facts & MENTIONS_OPAQUE)
        add_opaque(function,
                   row->kind == TABLE_ROW_SQL_VOLATILE || row->kind == TABLE_ROW_PLPGSQL_VOLATILE);
}

/* `other` is NULL for a function that has no row, and so no effect. */
static void add_dependency(struct graph *g, enum table_row_kind kind, struct name *name,
                           const struct name *other)
{
    if (!other)
        return;
    if (kind == TABLE_ROW_USES) {
        add_use(g, name, other);
    } else if (kind == TABLE_ROW_WRITES_THROUGH) {
        add_edge(g, &name->effects[EFFECT_OF_TARGET], &other->effects[EFFECT_OF_TARGET]);
        add_edge(g, &name->effects[EFFECT_OF_TARGET], &other->effects[EFFECT_OF_USE_WRITES]);
    } else if (kind == TABLE_ROW_MAY_WRITE) {
        add_edge(g, &name->effects[EFFECT_OF_USE_WRITES], &other->effects[EFFECT_OF_TARGET]);
    } else {
        add_edge(g, &g->map->hidden_reads, &other->effects[EFFECT_OF_USE_READS]);
        add_edge(g, &g->map->hidden_writes, &other->effects[EFFECT_OF_USE_WRITES]);
    }
}

static void add_row(struct graph *g, const struct table_row *row)
{
    struct name *name = find_name(g, mentions_key(row->name));
    BUG_ON(!name);
    switch (row->kind) {
    case TABLE_ROW_RELATION:
        name->is_relation = true;
        name->is_partition |= mentions_key(row->other) != name->key;
        slotset_add(&name->effects[EFFECT_OF_USE_READS], slot_of_key(mentions_key(row->other)));
        slotset_add(&name->effects[EFFECT_OF_TARGET], slot_of_key(mentions_key(row->other)));
        break;
    case TABLE_ROW_USES:
    case TABLE_ROW_WRITES_THROUGH:
    case TABLE_ROW_MAY_WRITE:
    case TABLE_ROW_HIDDEN:
        add_dependency(g, row->kind, name, find_name(g, mentions_key(row->other)));
        break;
    case TABLE_ROW_SQL:
    case TABLE_ROW_SQL_VOLATILE:
    case TABLE_ROW_PLPGSQL:
    case TABLE_ROW_PLPGSQL_VOLATILE:
        add_body(g, name, row);
        break;
    case TABLE_ROW_OPAQUE:
    case TABLE_ROW_OPAQUE_VOLATILE:
        add_opaque(name, row->kind == TABLE_ROW_OPAQUE_VOLATILE);
        break;
    }
}

static void follow_edges(struct graph *g)
{
    bool grown = true;
    for (int round = 0; grown && round < ROUNDS_MAX; round++) {
        grown = false;
        for (size_t i = 0; i < g->n_edges; i++)
            grown |= slotset_merge(g->edges[i].to, g->edges[i].from);
    }
    if (grown) {
        slotset_add(&g->map->hidden_reads, SLOT_ANY_WRITE);
        slotset_add(&g->map->hidden_writes, SLOT_ANY_TABLE);
    }
}

/* Statements seldom name a partition, so partitions come last and are the first to find no room. */
static void fill_map(const struct graph *g)
{
    for (int partitions = 0; partitions <= 1; partitions++) {
        for (const struct name *n = g->names; n < g->names + g->n_names; n++) {
            const bool matters = n->is_relation ||
                                 !slotset_empty(&n->effects[EFFECT_OF_USE_READS]) ||
                                 !slotset_empty(&n->effects[EFFECT_OF_USE_WRITES]);
            if (matters && n->is_partition == partitions)
                table_map_add(g->map, n->key, n->effects);
        }
    }
    table_map_seal(g->map);
}

struct table_map *table_map_build(const struct table_row *rows, size_t n)
{
    struct graph g = {.map = calloc(1, sizeof(*g.map))};
    g.out_of_memory = !g.map || !collect_names(&g, rows, n);
    for (size_t i = 0; i < n && !g.out_of_memory; i++)
        add_row(&g, &rows[i]);
    if (g.out_of_memory) {
        free(g.map);
        g.map = NULL;
    } else {
        follow_edges(&g);
        fill_map(&g);
    }
    free(g.edges);
    free(g.names);
    return g.map;
}
