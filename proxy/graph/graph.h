/* The catalog graph of a database: what can run what. It has no I/O, and belongs to one thread.
 *
 * Each node has effects (core/sql/effects.h) and the tables that it reads and writes. One closure
 * gives a node all that the nodes it uses have. The result is a catalog and a table map, which
 * answer by name. The work is cut into short steps, so that an event loop can do it.
 *
 * A row names a node by a letter and an OID:
 *
 *   f  a call of a function         t  a value of a type        o  an operator
 *   r  a read of a relation         d  the default of a domain  v  CURRENT_DATE and its like
 *   w  a write to a relation        p  a relation's policies    i  a relation's indexes
 *   e  any DDL or TRUNCATE (e1)     D  the database */
#ifndef TANIST_GRAPH_GRAPH_H
#define TANIST_GRAPH_GRAPH_H

#include "replication/base/attrs.h"
#include "proxy/core/sql/catalog.h"
#include "proxy/core/sql/declared_types.h"
#include "proxy/core/sql/file_map.h"
#include "proxy/core/sql/table_map.h"

/* The columns of catalog_sql_graph. Lists have blanks between their items. */
enum graph_column {
    /* function, clause, relation, type, operator, module, database, edges or tree; or stateless, for
     * an item of stateless_functions in lower case */
    GRAPH_KIND = 0,
    GRAPH_NODE,
    GRAPH_NAME,
    /* This is the schema of a function, or the root table of a partition or child. The database
     * has a WAL position that was read after the snapshot. */
    GRAPH_PARENT,
    /* The words of this list are those of enum trait in graph_private.h. A function also has
     * language:NAME, and may have extension:NAME and arguments:NAME,TYPE,... */
    GRAPH_TRAITS,
    /* A function has its least and most arguments, its extension, and its first argument's type.
     * The database has the server's version. A relation has its filenode, its tablespace, and the
     * filenode of its TOAST table. */
    GRAPH_NUMBERS,
    /* The node uses the nodes of this list. */
    GRAPH_USES,
    /* The body of the database is the snapshot of the query, on a primary. */
    GRAPH_BODY,
    GRAPH_COLUMNS
};

enum graph_state {
    /* Call graph_step() again. */
    GRAPH_WORKING = 1,
    /* Report which of graph_settings() are portable, then go on. This comes at most once. */
    GRAPH_ASKS_SETTINGS,
    GRAPH_DONE,
    GRAPH_NO_MEMORY
};

struct graph;

/* Returns an owned graph without rows, or NULL. */
struct graph *graph_new(void) MUST_CHECK;
/* NULL is fine. */
void graph_free(struct graph *g);

/* Copies a row, before the first step. Cells may be NULL. The order of rows does not matter. */
void graph_add_row(struct graph *g, const char *const cells[GRAPH_COLUMNS]);
/* Handles one row or node. */
enum graph_state graph_step(struct graph *g) MUST_CHECK;

/* Returns the custom settings that code asks for, with commas between them; borrowed. */
const char *graph_settings(const struct graph *g);
/* Records that the setting has one value on all nodes. Others are asked on the primary. */
void graph_setting_is_portable(struct graph *g, const char *name);

/* Returns the memory that graph_write_catalog() needs. The graph must be done, as for the rest. */
size_t graph_catalog_size(const struct graph *g);
/* Makes a sealed catalog in mem, as catalog_init() does. Equal graphs give equal catalogs. */
int graph_write_catalog(struct graph *g, struct catalog *c, void *mem) MUST_CHECK;
/* Returns the sealed table map, once; owned, and freed by free(). */
struct table_map *graph_take_table_map(struct graph *g) MUST_CHECK;

/* Returns the types that PL/pgSQL functions declare, or NULL if there are none; borrowed. */
const struct declared_types *graph_declared_types(const struct graph *g);

/* Calls fn for each function that pins by itself, with a reason such as "is a volatile C function".
 * The texts are lent for the call. */
typedef void graph_pin_fn(void *arg, const char *schema, const char *name, const char *reason);
void graph_list_pins(struct graph *g, graph_pin_fn *fn, void *arg);

/* These positions were known before the rows were asked for. Each may be 0. */
struct graph_source {
    /* The primary had inserted the first, and showed every commit up to the second. */
    lsn_t inserted, visible;
    /* If a replica has answered, it had replayed this. */
    lsn_t replayed;
};

/* Returns the sealed file map, or NULL without memory; owned, and freed by free(). */
struct file_map *graph_make_file_map(const struct graph *g, struct graph_source source) MUST_CHECK;

#endif
