/* Loads the catalog of a database: asks for the rows of its graph, and builds the graph in slices
 * of time between the other work of the manager. */
#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "catalogs_private.h"
#include "proxy/context/worker.h"
#include "proxy/graph/graph.h"

enum { SLICE_NSEC = 10 * 1000 * 1000, STEPS_PER_CLOCK = 32, LIBRARIES_MAX = 256 };

static const usec_t REPLICA_TIMEOUT = 10 * USEC_PER_SEC;

static enum watch_step build_graph(struct catalog_entry *e);

/* why is NULL if the graph is done. The run ends here, so the service must not end it again. */
static enum watch_step end_load(struct catalog_entry *e, const struct err *why)
{
    struct err no_memory;
    struct catalog_ref *ref = why ? NULL : catalog_ref_new(e->graph, &e->source, e->current);
    err_set(&no_memory, ERR_NOMEM, "it does not fit into memory");
    if (ref)
        ref->modules = e->modules;
    graph_free(e->graph);
    e->graph = NULL;
    catalogs_loaded(e, ref, why && why->code ? why : &no_memory);
    return WATCH_CONTINUES;
}

static enum watch_step parse_settings(struct watch *k, const struct query_result *r,
                                      struct err *err)
{
    struct catalog_entry *e = k->data;
    if (!r)
        return end_load(e, err);
    for (int i = 0; i < query_n_rows(r); i++)
        graph_setting_is_portable(e->graph, query_text(r, i, 0));
    return build_graph(e);
}

/* The entry's load is running, so nothing has freed it. */
static void on_next_slice(struct loop_msg *m, struct loop *on)
{
    (void)on;
    build_graph(CONTAINER_OF(m, struct catalog_entry, next_slice));
}

static enum watch_step build_graph(struct catalog_entry *e)
{
    BUG_ON(e->load->state == WATCH_IDLE || !e->graph);
    struct proxy *p = e->proxy;
    struct err err = {0};
    const uint64_t until = uv_hrtime() + SLICE_NSEC;
    enum graph_state state = GRAPH_WORKING;
    for (unsigned n = 1;
         !p->stopping && state == GRAPH_WORKING && (n % STEPS_PER_CLOCK || uv_hrtime() < until);
         n++)
        state = graph_step(e->graph);
    if (state == GRAPH_WORKING) {
        e->next_slice = (struct loop_msg){.run = on_next_slice};
        if (!p->stopping) {
            loop_post(&p->loop, &e->next_slice);
            return WATCH_CONTINUES;
        }
        err_set(&err, ERR_CANCELED, "the daemon stops");
    }
    if (state != GRAPH_ASKS_SETTINGS)
        return end_load(e, state == GRAPH_DONE ? NULL : &err);
    /* Only the primary knows which custom settings its configuration has. */
    const struct query_spec spec = {
        .sql = catalog_sql_settings, .params = {graph_settings(e->graph)}, .n_params = 1};
    return watch_follow(e->load, spec, parse_settings);
}

static watch_parser parse_module_settings;

/* Each library has a query of its own, because it may fail to load. */
static enum watch_step load_next_library(struct catalog_entry *e)
{
    char index[16];
    snprintf(index, sizeof(index), "%d", e->next_library++);
    const struct query_spec spec = {
        .sql = catalog_sql_module_settings, .params = {index}, .n_params = 1};
    return watch_follow(e->load, spec, parse_module_settings);
}

/* Returns false if the list is full. */
static bool add_module_setting(struct module_settings *m, const char *name)
{
    if (!name || str_list_index(m->names, name) >= 0)
        return true;
    const size_t n = strlen(m->names), room = sizeof(m->names) - n;
    return (size_t)snprintf(m->names + n, room, "%s%s", n ? "," : "", name) < room;
}

/* A library that the primary cannot load has no part in any answer. Errors of the classes 08, 53 and
 * 57, and a missing right, are about the session or the server instead. */
static bool is_about_library(const struct err *err)
{
    return err->code == ERR_SERVER && strncmp(err->sqlstate, "08", 2) != 0 &&
           strncmp(err->sqlstate, "53", 2) != 0 && strncmp(err->sqlstate, "57", 2) != 0 &&
           strcmp(err->sqlstate, "42501") != 0;
}

static enum watch_step parse_module_settings(struct watch *k, const struct query_result *r,
                                             struct err *err)
{
    struct catalog_entry *e = k->data;
    if (!r && !is_about_library(err))
        return end_load(e, err);
    for (int i = 0; r && i < query_n_rows(r); i++) {
        if (!add_module_setting(&e->modules, query_text(r, i, 1))) {
            err_set(err, ERR_LIMIT, "the names of its modules' settings exceed %zu bytes",
                    sizeof(e->modules.names));
            return end_load(e, err);
        }
    }
    const bool was_last = r && (query_n_rows(r) == 0 || *query_text(r, 0, 0) != 't');
    return was_last || e->next_library == LIBRARIES_MAX ? build_graph(e) : load_next_library(e);
}

/* Libraries are loaded only if no database of the cluster is known to have the same ones. */
static enum watch_step find_module_settings(struct catalog_entry *e, uint64_t libraries)
{
    for (const struct catalog_entry *o = e->proxy->metadata->catalogs.all; o; o = o->hh.next) {
        if (o->cluster == e->cluster && o->current && o->current->modules.libraries == libraries) {
            e->modules = o->current->modules;
            return build_graph(e);
        }
    }
    e->modules = (struct module_settings){.libraries = libraries};
    e->next_library = 0;
    return load_next_library(e);
}

static enum watch_step parse_graph(struct watch *k, const struct query_result *r, struct err *err)
{
    struct catalog_entry *e = k->data;
    /* What takes too long there takes too long elsewhere, and may not have ended yet. */
    if (!r && e->source.replayed && err->code != ERR_CANCELED && err->code != ERR_TIMEOUT)
        return catalog_load(e, 0);
    e->graph = r ? graph_new() : NULL;
    if (!e->graph)
        return end_load(e, err);
    config_add_stateless(e->proxy->conf, e->graph);
    e->stateless = slice_hash(slice_of(e->proxy->conf->routing.stateless_functions));
    e->watch.n_rows = query_n_rows(r);
    /* A restart of the primary may bring other versions of the libraries, or preload others. */
    const struct topology *t = publish_current(e->proxy->publish, e->cluster);
    uint64_t libraries = t && t->writer >= 0 ? (uint64_t)t->nodes[t->writer].incarnation : 0;
    for (int i = 0; i < query_n_rows(r); i++) {
        const char *cells[GRAPH_COLUMNS];
        for (int column = 0; column < GRAPH_COLUMNS; column++)
            cells[column] = query_text(r, i, column);
        graph_add_row(e->graph, cells);
        if (slice_eq(slice_of(cells[GRAPH_KIND]), "module"))
            libraries += slice_hash(slice_of(cells[GRAPH_NAME]));
    }
    return find_module_settings(e, libraries);
}

enum watch_step catalog_load(struct catalog_entry *e, lsn_t replica_at)
{
    BUG_ON(e->graph);
    const struct query_spec spec = {.sql = catalog_sql_graph,
                                    .replica_at = replica_at,
                                    .timeout = replica_at ? REPLICA_TIMEOUT : 0};
    const struct topology *t = publish_current(e->proxy->publish, e->cluster);
    e->source.visible = t ? t->sample.visible_lsn : 0;
    e->source.replayed = replica_at;
    return watch_follow(e->load, spec, parse_graph);
}
