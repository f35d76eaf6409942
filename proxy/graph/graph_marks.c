/* The code that leaves marks in its backend (core/session/backend_marks.h), or moves a sequence. */
#include <stdlib.h>
#include <string.h>

#include "proxy/core/sql/set_order.h"
#include "graph_private.h"

static void add_facts(struct graph *g, struct node *n, unsigned facts)
{
    n->facts |= facts;
    graph_enqueue(g, n);
}

void graph_mark_clause(struct graph *g, struct row *r)
{
    if (r->kind != ROW_CLAUSE)
        return;
    struct node *function = graph_node(g, 'f', r->oid);
    const struct slice prefix = {r->name, strcspn(r->name, ".")};
    function->has_path |= strcmp(r->name, "search_path") == 0;
    if (r->name[prefix.n] && !graph_find(g, NAME_MODULE, prefix))
        add_facts(g, function, table_map_add_clause(g->map, slice_of(r->name)));
}

void graph_mark_function(struct graph *g, struct row *r)
{
    if (r->kind != ROW_FUNCTION || !r->name[0])
        return;
    struct node *n = graph_node(g, 'f', r->oid);
    if ((r->traits & TRAIT_BUILTIN) && (g->traits & TRAIT_CACHED) && strcmp(r->name, "setval") == 0)
        add_facts(g, graph_name(g, NAME_CALLED, slice_of(r->name)), FOOTPRINT_MOVES_SEQUENCE);
    if (!(r->traits & TRAIT_IMMUTABLE) && strcasestr(r->body, "search_path"))
        add_facts(g, n, FOOTPRINT_SETS_PATH);
    const unsigned traits = (n->has_path ? DECLARED_WITH_PATH : 0U) |
                            (r->traits & TRAIT_PACKAGED ? DECLARED_BY_EXTENSION : 0U);
    if ((r->traits & TRAIT_PLPGSQL) && declared_types_scan(&g->types, slice_of(r->body), traits))
        add_facts(g, n, FOOTPRINT_DECLARES_TYPES);
}

void graph_mark_namesake(struct graph *g, struct row *r)
{
    if (r->kind == ROW_FUNCTION && (r->traits & TRAIT_VOLATILE) && g->types.id != 0 &&
        declared_types_may_hide(&g->types, slice_of(r->body)))
        add_facts(g, graph_node(g, 'f', r->oid), FOOTPRINT_HIDES_TYPE);
}

void graph_mark_setter(struct graph *g, const struct row *r, struct slice name, const char *place)
{
    char buf[LEX_NAME_MAX + 1];
    if (r->kind != ROW_FUNCTION || !(r->traits & (TRAIT_SQL | TRAIT_PLPGSQL)) ||
        !set_order_is_reached(slice_of(r->body), place))
        return;
    const struct slice key = set_order_key(slice_of(r->name), name, buf);
    if (key.n > 0)
        (void)graph_name(g, NAME_SETTER, key);
}

const struct declared_types *graph_declared_types(const struct graph *g)
{
    return g->types.id != 0 ? &g->types : NULL;
}
