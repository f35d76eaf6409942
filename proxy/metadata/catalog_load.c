/* Loads the catalog of a database: asks for the rows of its graph, and builds the graph in slices
 * of time between the other work of the manager. */
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/service/query.h"
#include "catalogs_private.h"
#include "proxy/context/worker.h"
#include "proxy/graph/graph.h"

enum { SLICE_NSEC = 10 * 1000 * 1000, STEPS_PER_CLOCK = 32 };

static void build_graph(struct entry *e);

/* why is NULL if the graph is done. */
static void end_load(struct entry *e, const struct err *why)
{
    struct err no_memory;
    struct catalog_ref *ref = why ? NULL : catalog_ref_new(e->graph);
    err_set(&no_memory, ERR_NOMEM, "it does not fit into memory");
    graph_free(e->graph);
    e->graph = NULL;
    catalogs_loaded(e, ref, why && why->code ? why : &no_memory);
}

static void on_settings(void *arg, const struct query_result *r, const struct err *err)
{
    struct entry *e = arg;
    if (err->code) {
        end_load(e, err);
        return;
    }
    for (int i = 0; i < query_n_rows(r); i++)
        graph_setting_is_portable(e->graph, query_text(r, i, 0));
    build_graph(e);
}

/* Which custom settings the configuration has is a question for the primary. */
static int ask_settings(struct entry *e, struct err *err)
{
    const struct query_spec spec = {.cluster = e->cluster,
                                    .dbname = e->dbname,
                                    .sql = catalog_sql_settings,
                                    .params = {graph_settings(e->graph)},
                                    .n_params = 1,
                                    .timeout = CATALOGS_TIMEOUT};
    return manager_query(e->owner->proxy->manager, &spec, on_settings, e, err);
}

/* The entry is busy, so nothing has freed it. */
static void on_next_slice(struct loop_msg *m, struct loop *on)
{
    (void)on;
    build_graph(CONTAINER_OF(m, struct entry, next_slice));
}

static void build_graph(struct entry *e)
{
    BUG_ON(!e->busy || !e->graph);
    struct proxy *p = e->owner->proxy;
    struct err err = {0};
    const uint64_t until = uv_hrtime() + SLICE_NSEC;
    enum graph_state state = GRAPH_WORKING;
    for (unsigned n = 1;
         !p->stopping && state == GRAPH_WORKING && (n % STEPS_PER_CLOCK || uv_hrtime() < until);
         n++)
        state = graph_step(e->graph);
    if (state == GRAPH_WORKING) {
        e->next_slice = (struct loop_msg){.run = on_next_slice};
        if (!p->stopping && loop_post(&p->loop, &e->next_slice))
            return;
        err_set(&err, ERR_CANCELED, "the daemon stops");
    }
    if (state != GRAPH_ASKS_SETTINGS || ask_settings(e, &err) < 0)
        end_load(e, state == GRAPH_DONE ? NULL : &err);
}

static void on_rows(void *arg, const struct query_result *r, const struct err *err)
{
    struct entry *e = arg;
    /* What takes too long there takes too long elsewhere, and may not have ended yet. */
    if (err->code && e->on_replica && err->code != ERR_CANCELED && err->code != ERR_TIMEOUT) {
        catalog_load(e, 0);
        return;
    }
    e->graph = err->code ? NULL : graph_new();
    if (!e->graph) {
        end_load(e, err);
        return;
    }
    for (int i = 0; i < query_n_rows(r); i++) {
        const char *cells[GRAPH_COLUMNS];
        for (int column = 0; column < GRAPH_COLUMNS; column++)
            cells[column] = query_text(r, i, column);
        graph_add_row(e->graph, cells);
    }
    build_graph(e);
}

void catalog_load(struct entry *e, lsn_t replica_at)
{
    BUG_ON(!e->busy || e->graph);
    struct err err = {0};
    const struct query_spec spec = {.cluster = e->cluster,
                                    .dbname = e->dbname,
                                    .sql = catalog_sql_graph,
                                    .replica_at = replica_at,
                                    .timeout =
                                        replica_at ? CATALOGS_REPLICA_TIMEOUT : CATALOGS_TIMEOUT};
    e->on_replica = replica_at != 0;
    if (manager_query(e->owner->proxy->manager, &spec, on_rows, e, &err) < 0)
        end_load(e, &err);
}
