#include "graph.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/code_effects.h"
#include "graph_private.h"

/* A row makes about this many nodes. */
enum { NODES_OF_ROW = 3 };

static const char *const kind_names[ROW_KIND_NR] = {"edges", "function", "clause", "relation",
                                                    "type",  "operator", "module", "database",
                                                    "tree",  "stateless"};

/* The names are in the order of enum trait. */
static const char *const trait_names[] = {
    "builtin",   "volatile", "immutable",   "aggregate",    "variadic", "sql",      "plpgsql",
    "c",         "internal", "packaged",    "column",       "typed",    "sequence", "foreign",
    "temporary", "unlogged", "view",        "writes",       "rules",    "cached",   "idle",
    "not_heap",  "no_gate",  "unconverted", "hidden_locks", "handler"};
static_assert(1U << (ARRAY_LEN(trait_names) - 1) == TRAIT_HANDLER, "each trait has a name");

/* A phase visits all rows, all nodes or the queue, or asks for the settings. */
static const struct phase {
    void (*on_row)(struct graph *g, struct row *r);
    void (*on_node)(struct graph *g, struct node *n);
    bool spreads, asks;
} phases[] = {
    {.on_row = graph_declare},
    {.on_row = graph_link},
    {.on_row = graph_pin_row},
    {.on_row = graph_mark_clause},
    {.on_row = graph_mark_function},
    {.on_row = graph_mark_namesake},
    {.on_row = graph_scan},
    {.on_node = graph_list_setting},
    {.on_node = graph_list_asked, .asks = true},
    {.spreads = true},
    {.on_row = graph_link_overload},
    {.spreads = true},
    {.on_row = graph_check_immutable},
    {.spreads = true},
    {.on_node = graph_pin_node},
    {.on_node = graph_output},
    {.on_node = graph_output_partition},
};

struct graph *graph_new(void)
{
    struct graph *g = calloc(1, sizeof(*g));
    struct table_map *map = calloc(1, sizeof(*map));
    if (!g || !map) {
        free(map);
        free(g);
        return NULL;
    }
    g->map = map;
    return g;
}

void graph_free(struct graph *g)
{
    if (!g)
        return;
    graph_free_blocks(g);
    free(g->map);
    free(g);
}

static unsigned parse_traits(const char *list)
{
    unsigned traits = 0;
    while (list && *list) {
        const struct slice word = {list, strcspn(list, " ")};
        size_t i = 0;
        while (i < ARRAY_LEN(trait_names) && !slice_eq(word, trait_names[i]))
            i++;
        traits |= i < ARRAY_LEN(trait_names) ? 1U << i : 0U;
        list += word.n + (list[word.n] == ' ');
    }
    return traits;
}

/* Returns the rest of the list's word that begins with the key, or "". */
static const char *copy_named_trait(struct graph *g, const char *list, const char *key)
{
    const char *word = list ? strstr(list, key) : NULL;
    const char *value = word ? word + strlen(key) : "";
    return graph_copy(g, (struct slice){value, strcspn(value, " ")});
}

static void parse_numbers(struct row *r, const char *list)
{
    uint32_t *const numbers[] = {&r->least, &r->most, &r->extension, &r->first_type};
    for (size_t i = 0; list && i < ARRAY_LEN(numbers); i++) {
        char *end;
        *numbers[i] = (uint32_t)strtoul(list, &end, 10);
        list = end;
    }
}

void graph_add_row(struct graph *g, const char *const cells[GRAPH_COLUMNS])
{
    BUG_ON(g->buckets != NULL);
    struct row *r = graph_alloc(g, sizeof(*r));
    if (!r)
        return;
    const char *node = cells[GRAPH_NODE] && cells[GRAPH_NODE][0] ? cells[GRAPH_NODE] : "-";
    *r = (struct row){.next = g->rows,
                      .traits = parse_traits(cells[GRAPH_TRAITS]),
                      .letter = node[0],
                      .oid = (uint32_t)strtoul(node + 1, NULL, 10),
                      .name = graph_copy(g, slice_of(cells[GRAPH_NAME])),
                      .parent = graph_copy(g, slice_of(cells[GRAPH_PARENT])),
                      .language = copy_named_trait(g, cells[GRAPH_TRAITS], "language:"),
                      .extension_name = copy_named_trait(g, cells[GRAPH_TRAITS], "extension:"),
                      .arguments = copy_named_trait(g, cells[GRAPH_TRAITS], "arguments:"),
                      .uses = graph_copy(g, slice_of(cells[GRAPH_USES])),
                      .body = graph_copy(g, slice_of(cells[GRAPH_BODY]))};
    for (int kind = 0; cells[GRAPH_KIND] && kind < ROW_KIND_NR; kind++)
        if (strcmp(cells[GRAPH_KIND], kind_names[kind]) == 0)
            r->kind = (enum row_kind)kind;
    parse_numbers(r, cells[GRAPH_NUMBERS]);
    g->traits |= r->traits;
    g->at_row = g->rows = r;
    g->n_rows++;
}

static void begin_nodes(struct graph *g)
{
    g->n_buckets = NODES_OF_ROW * g->n_rows + 1;
    g->buckets = graph_alloc(g, g->n_buckets * sizeof(struct node *));
    if (!g->buckets)
        return;
    g->any_read = graph_name(g, NAME_USED, slice_of(CODE_ANY_RELATION));
    g->any_write = graph_name(g, NAME_WRITTEN, slice_of(CODE_ANY_RELATION));
}

enum graph_state graph_step(struct graph *g)
{
    if (!g->buckets)
        begin_nodes(g);
    if (g->out_of_memory)
        return GRAPH_NO_MEMORY;
    if (g->phase == ARRAY_LEN(phases))
        return GRAPH_DONE;
    const struct phase *p = &phases[g->phase];
    if (p->on_row && g->at_row) {
        p->on_row(g, g->at_row);
        g->at_row = g->at_row->next;
    } else if (p->on_node && g->at_node) {
        p->on_node(g, g->at_node);
        g->at_node = g->at_node->next;
    } else if (p->spreads && g->queue) {
        graph_propagate(g);
    } else {
        g->phase++;
        g->at_row = g->rows;
        g->at_node = g->nodes;
        if (p->asks && g->settings_n > 0)
            return GRAPH_ASKS_SETTINGS;
    }
    return GRAPH_WORKING;
}

const char *graph_settings(const struct graph *g)
{
    return g->settings;
}

void graph_setting_is_portable(struct graph *g, const char *name)
{
    BUG_ON(g->phase == 0 || !phases[g->phase - 1].asks);
    struct node *n = graph_find(g, NAME_ASKED, slice_of(name));
    if (n)
        n->effects &= ~(unsigned)EFFECT_PRIMARY;
}

struct table_map *graph_take_table_map(struct graph *g)
{
    BUG_ON(g->phase != ARRAY_LEN(phases) || !g->map);
    struct table_map *map = g->map;
    g->map = NULL;
    map->unconverted = (g->traits & TRAIT_UNCONVERTED) != 0;
    table_map_seal(map);
    return map;
}
