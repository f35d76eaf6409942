/* Builds a catalog graph from rows that a test makes up. */
#ifndef TANIST_TESTS_GRAPH_ROWS_H
#define TANIST_TESTS_GRAPH_ROWS_H

#include "proxy/graph/graph.h"
#include "replication/base/bug.h"

#define ADD_ROW(g, ...) graph_add_row(g, (const char *const[GRAPH_COLUMNS]){__VA_ARGS__})

static inline void add_function(struct graph *g, const char *node, const char *name,
                                const char *traits, const char *body)
{
    ADD_ROW(g, "function", node, name, "public", traits, [GRAPH_BODY] = body);
}

static inline void add_uses(struct graph *g, const char *node, const char *traits, const char *uses)
{
    ADD_ROW(g, "tree", node, [GRAPH_TRAITS] = traits, [GRAPH_USES] = uses);
}

/* Only app.tenant has one value on all nodes. */
static inline void finish_graph(struct graph *g)
{
    for (enum graph_state state; (state = graph_step(g)) != GRAPH_DONE;) {
        BUG_ON(state == GRAPH_NO_MEMORY);
        if (state == GRAPH_ASKS_SETTINGS)
            graph_setting_is_portable(g, "app.tenant");
    }
}

#endif
