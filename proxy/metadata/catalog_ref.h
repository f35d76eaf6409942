/* The catalog of a database as threads share it: immutable, refcounted. Databases that are made alike share the names, too. */
#ifndef TANIST_METADATA_CATALOG_REF_H
#define TANIST_METADATA_CATALOG_REF_H

#include <stdatomic.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "proxy/core/sql/catalog.h"
#include "proxy/core/sql/table_map.h"

struct catalog_names;
struct database_commits;
struct declared_types;
struct file_map;
struct graph;
struct graph_source;

/* The settings of the modules that a database's reads can load. No view of PostgreSQL lists them in
 * a backend that has not loaded the module, so a server connection is asked for them by name. */
struct module_settings {
    /* A hash of the database's libraries, and of the primary's postmaster incarnation. */
    uint64_t libraries;
    /* The list has commas. An item that ends with a dot stands for all settings with that prefix. */
    char names[4096];
};

struct catalog_ref {
    _Atomic uint32_t refs;
    _Atomic bool outdated; /* there is code that it does not know: anything may change a session */
    _Atomic int64_t used_at; /* relaxed; a worker had clients then that use it */
    /* A hash of the result of catalog_sql_functions. The functions that the catalog lacks were changed
     * by the transaction functions_horizon or a later one. That is 0 if sessions cannot ask. */
    uint64_t functions_version;
    uint32_t functions_horizon;
    /* catalog_gains_pins() last held before this moment, or 0. */
    usec_t pins_gained_at;
    /* The code that it describes was committed before this moment. */
    usec_t code_at;
    struct catalog cat;
    struct catalog_names *names; /* what cat points into */
    struct module_settings modules;
    /* Owned. */
    struct table_map *tables;
    struct file_map *files;
    /* Owned. NULL if no PL/pgSQL function has any. */
    struct declared_types *types;
    /* All catalogs of a database refer to the same slots (last_commits.h). */
    struct database_commits *commits;
    /* It shows all DDL that was committed before this moment. */
    usec_t as_of;
};

/* Returns the catalog of a graph that is done; owned. NULL: it does not fit into memory.
 * `before` is the catalog that it replaces, or NULL. */
struct catalog_ref *catalog_ref_new(struct graph *g, const struct graph_source *source,
                                    const struct catalog_ref *before) MUST_CHECK;
struct catalog_ref *catalog_take(struct catalog_ref *r); /* NULL is fine */
void catalog_unref(struct catalog_ref *r);               /* NULL is fine */
/* r uses the names of `other` from now on, if they are the same. Before anybody else has r. */
bool catalog_share(struct catalog_ref *r, const struct catalog_ref *other);
/* Returns true if r shows code that may have left state on backends under the earlier catalog. */
bool catalog_gains_pins(const struct catalog_ref *r, const struct catalog_ref *before);
/* Returns the first tables of a slot as "a, b", or "" if it has none; borrowed. r may be NULL. */
const char *catalog_slot_names(const struct catalog_ref *r, unsigned slot);

#endif
