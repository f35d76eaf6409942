/* The rows and nodes of a catalog graph, and the phases that build it. */
#ifndef TANIST_GRAPH_GRAPH_PRIVATE_H
#define TANIST_GRAPH_GRAPH_PRIVATE_H

#include "graph.h"

enum { FIRST_USER_OID = 16384, GRAPH_SETTINGS_BYTES = 16 * 1024 };

enum row_kind {
    ROW_EDGES = 0,
    ROW_FUNCTION,
    ROW_CLAUSE,
    ROW_RELATION,
    ROW_TYPE,
    ROW_OPERATOR,
    ROW_MODULE,
    ROW_DATABASE,
    ROW_TREE,
    ROW_STATELESS,
    ROW_KIND_NR
};

enum trait {
    TRAIT_BUILTIN = 1 << 0,
    /* A function without these two is stable. */
    TRAIT_VOLATILE = 1 << 1,
    TRAIT_IMMUTABLE = 1 << 2,
    TRAIT_AGGREGATE = 1 << 3,
    TRAIT_VARIADIC = 1 << 4,
    /* A function without these four is in another language. */
    TRAIT_SQL = 1 << 5,
    TRAIT_PLPGSQL = 1 << 6,
    TRAIT_C = 1 << 7,
    TRAIT_INTERNAL = 1 << 8,
    /* The function belongs to an extension, or is in the library of one. A table has this trait if
     * C code of an extension may read or write it in any statement. PostGIS reads spatial_ref_sys
     * so, and TimescaleDB its compressed chunks. */
    TRAIT_PACKAGED = 1 << 9,
    /* It can be called as a column: t.name. */
    TRAIT_COLUMN = 1 << 10,
    /* No other type is cast implicitly to that of its first argument. */
    TRAIT_TYPED = 1 << 11,
    TRAIT_SEQUENCE = 1 << 12,
    TRAIT_FOREIGN = 1 << 13,
    TRAIT_TEMPORARY = 1 << 14,
    TRAIT_UNLOGGED = 1 << 15,
    /* A tree is the query of a view, or has DML. */
    TRAIT_VIEW = 1 << 16,
    TRAIT_WRITES = 1 << 17,
    /* The database has these: see enum catalog_fact. */
    TRAIT_RULES = 1 << 18,
    TRAIT_CACHED = 1 << 19,
    /* No transaction with an id was running on the primary. */
    TRAIT_IDLE = 1 << 20,
    /* The table has another access method than heap, so the WAL does not show its changes. */
    TRAIT_NOT_HEAP = 1 << 21,
    /* See CATALOG_FACT_NO_GATE. */
    TRAIT_NO_GATE = 1 << 22,
    /* See table_map.unconverted. */
    TRAIT_UNCONVERTED = 1 << 23,
    /* See CATALOG_FACT_HIDDEN_LOCKS. */
    TRAIT_HIDDEN_LOCKS = 1 << 24,
    /* Only the server calls the function, as a trigger, handler or validator. */
    TRAIT_HANDLER = 1 << 25,
};

/* The pin of a C function reaches only those who call it: not a trigger, index, default or type. */
enum pin_reach { REACH_ALL = 0, REACH_CALLERS, REACH_NR };

/* The letters of the nodes that stand for all objects of one name. A body refers to these. */
enum name_letter {
    /* Relations and types. */
    NAME_USED = 'U',
    NAME_WRITTEN = 'W',
    NAME_CALLED = 'F',
    NAME_COLUMN = 'C',
    NAME_OPERATOR = 'O',
    NAME_MODULE = 'M',
    NAME_STATELESS = 'V',
    /* Custom settings. */
    NAME_ASKED = 'A',
    NAME_SET = 'S',
    /* The name is a set_order_key(). */
    NAME_SETTER = '='
};

struct row {
    struct row *next, *next_overload;
    enum row_kind kind;
    unsigned traits;
    char letter;
    uint32_t oid;
    union {
        struct {
            uint32_t least, most, extension, first_type;
        };
        struct {
            uint32_t filenode, tablespace, toast_filenode;
        };
    };
    /* The function counts for the type of its first argument, and not for its name. */
    bool covered;
    const char *name, *parent, *uses, *body;
    const char *language, *extension_name;
    /* As core/sql/dynamic_sql.h takes them. */
    const char *arguments;
    /* Why the function pins by itself, or NULL. */
    const char *pin_reason;
};

struct edge {
    struct edge *next;
    struct node *user;
};

struct node {
    struct node *next, *next_in_bucket, *next_queued;
    bool queued;
    /* The node has no effect for it, but its value may differ between sessions. */
    bool varies;
    /* The node is a table with TRAIT_PACKAGED, or its name. Any write may have changed it. */
    bool written_unseen;
    /* The operator vouches for the function, and so for all that it calls. */
    bool stateless;
    /* The function has a SET clause for search_path. */
    bool has_path;
    /* The first name in the alphabet of the functions for whose sake it pins, or NULL. */
    const char *pins[REACH_NR];

    char letter;
    /* The id is an OID, or the hash of the name. */
    uint64_t id;
    struct slice name;
    /* The node takes no `ignored` effects from those that it uses. */
    unsigned effects, ignored;
    /* The bits of enum footprint_fact from FOOTPRINT_BY_CODE on. */
    unsigned facts;
    struct slotset reads, writes;
    struct edge *users;
    /* An object has its row. NAME_CALLED has its overloads, NAME_USED one of its relations. */
    struct row *row;
};

/* An entry is what catalog_add_row() takes. */
struct graph_entry {
    struct graph_entry *next;
    const char *kind, *name;
    /* Unless this is NULL, the entry is for catalog_add_cause(). */
    const char *cause;
    uint64_t bits;
};

struct graph {
    /* Rows, nodes, edges and entries live in these blocks. */
    struct block *blocks;
    bool out_of_memory;
    /* This node is returned when there is no memory for another one. */
    struct node spare;
    /* These are NAME_USED and NAME_WRITTEN of CODE_ANY_RELATION. */
    struct node *any_read, *any_write;

    struct row *rows;
    size_t n_rows;
    struct node *nodes, **buckets, *queue, *queue_last;
    size_t n_buckets;

    /* The phase is an index into the table of graph.c; it goes on at this row or node. */
    size_t phase;
    struct row *at_row;
    struct node *at_node;

    /* These are the traits of all rows, and the effects of all nodes. */
    unsigned traits, effects;
    /* See CATALOG_FACT_UNSEEN_LOCKERS. */
    bool has_unseen_lockers;
    uint32_t server_version;
    char settings[GRAPH_SETTINGS_BYTES];
    size_t settings_n, listed_bytes;
    struct graph_entry *entries;
    size_t n_entries, entry_bytes;
    struct table_map *map;
    struct declared_types types;
};

/* graph_nodes.c. The first two return NULL without memory, and the graph remembers that. */
void *graph_alloc(struct graph *g, size_t n);
const char *graph_copy(struct graph *g, struct slice text);
void graph_free_blocks(struct graph *g);
/* These two return a node, which they make if need be. */
struct node *graph_node(struct graph *g, char letter, uint32_t oid);
struct node *graph_name(struct graph *g, enum name_letter letter, struct slice name);
/* Returns the node of a name, or NULL. */
struct node *graph_find(const struct graph *g, enum name_letter letter, struct slice name);
/* Adds an edge, unless `used` is NULL. */
void graph_use(struct graph *g, struct node *user, struct node *used);
/* Call this when a node that has users gets a further effect. */
void graph_enqueue(struct graph *g, struct node *n);
/* Records a cause of the node's pin. Returns true if that changes the node. cause may be NULL. */
bool graph_add_cause(struct node *n, enum pin_reach reach, const char *cause);
/* Passes what the first node of the queue has on to its users. */
void graph_propagate(struct graph *g);

/* graph_objects.c: the node and the names of a row, then its edges, then those that were put off. */
void graph_declare(struct graph *g, struct row *r);
void graph_link(struct graph *g, struct row *r);
void graph_link_overload(struct graph *g, struct row *r);
/* Gives EFFECT_FOLDS to an IMMUTABLE function that the closure has shown not to be so. */
void graph_check_immutable(struct graph *g, struct row *r);
/* Returns whether a function is an extension's, and is believed to run nothing. */
bool graph_is_trusted(const struct row *r);

/* graph_code.c: the effects and edges of a row's body. */
void graph_scan(struct graph *g, struct row *r);
/* Returns whether a C function is one of those that are common in defaults and triggers, and touch
 * neither tables nor session. */
bool graph_is_plain(const struct row *r);

/* graph_pins.c. The first gives a function the pin that its row shows, the second one for its body,
 * as reported by code_sink.on_pin. */
void graph_pin_row(struct graph *g, struct row *r);
void graph_pin_body(struct graph *g, struct row *r, struct slice called);
/* Returns whether the function's own code is known to keep nothing. What it calls still counts. */
bool graph_is_harmless(const struct graph *g, const struct row *r);
/* Gives the node EFFECT_PINS if a pin has reached it. */
void graph_pin_node(struct graph *g, struct node *n);

/* graph_marks.c. The first three give a function the FOOTPRINTS_OF_MARKS that its SET clauses and its
 * body show. The last records that a body sets the folded name at that place. */
void graph_mark_clause(struct graph *g, struct row *r);
void graph_mark_function(struct graph *g, struct row *r);
void graph_mark_namesake(struct graph *g, struct row *r);
void graph_mark_setter(struct graph *g, const struct row *r, struct slice name, const char *place);

/* graph_files.c. Returns the slot of a relation's rows, which for a partition is that of its root. */
unsigned graph_slot_of(const struct row *r);

/* graph_output.c */
void graph_list_setting(struct graph *g, struct node *n);
void graph_list_asked(struct graph *g, struct node *n);
void graph_output(struct graph *g, struct node *n);
void graph_output_partition(struct graph *g, struct node *n);

#endif
