/* Between catalogs.c and catalog_load.c. Manager's thread, but for catalogs_tell. */
#ifndef TANIST_METADATA_CATALOGS_PRIVATE_H
#define TANIST_METADATA_CATALOGS_PRIVATE_H

#include <uthash.h>

#include "replication/base/loop.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/sql/catalog_watch.h"
#include "proxy/graph/catalog_sql.h"
#include "proxy/graph/graph.h"
#include "catalog_ref.h"
#include "metadata.h"

enum { KEY_MAX = 80, MOVED_MAX = 48 };

/* One database, on the manager's thread. */
struct catalog_entry {
    UT_hash_handle hh;
    struct proxy *proxy;
    /* Its watch of WATCH_CATALOG. */
    struct watch *load;
    int cluster;
    char dbname[CONF_NAME_MAX];
    char key[KEY_MAX];
    struct catalog_watch watch;
    char version[32], loading_version[32];
    char moved[MOVED_MAX]; /* what catalog_sql_moved said when it was asked last */
    /* The text about code that catalog_sql_version gave before `current` was loaded, or "". */
    char code[CATALOG_CODE_MAX], loading_code[CATALOG_CODE_MAX];
    /* The members of these names for the catalog that is being loaded. */
    uint64_t functions_version;
    uint32_t functions_horizon;
    /* The result of last_commits_doubt() at the last tick. */
    lsn_t doubt;
    bool gone;        /* it is forgotten as soon as its load has ended */
    unsigned changed; /* what commands have defined since: enum classify_defines */
    usec_t asked_at;
    /* A worker last reported DDL at this time. */
    usec_t changed_at;
    /* The catalog that is being loaded shows all DDL before this moment. */
    usec_t loading_as_of;
    /* A hash of the stateless_functions that the newest graph was given. */
    uint64_t stateless;
    struct graph_source source;
    struct catalog_ref *current;
    /* The graph of the next catalog is owned while it is built. */
    struct graph *graph;
    struct loop_msg next_slice;
    /* The settings of its modules so far, and the index of the library that is loaded next. */
    struct module_settings modules;
    int next_library;
};

/* A note about a database, from a worker or to one. */
struct catalog_note {
    int cluster;
    char dbname[CONF_NAME_MAX];
    struct worker *from;
    /* A command has defined these: enum classify_defines. */
    unsigned changed;
    /* A statement has a name that the catalog lacks. */
    bool missed;
    struct catalog_ref *ref;
};

/* Returns the entry of a database, or NULL. */
struct catalog_entry *catalogs_find(const struct proxy *p, int cluster, const char *dbname);
/* Worker's thread. Completes the note and sends it to the manager. */
void catalogs_tell(struct worker *w, struct catalog_note note, const char *dbname, note_fn *fn);

/* Continues the run of e->load: reads the catalog from a replica that has this position, or with 0
 * from the primary. It ends with catalogs_loaded(), perhaps within the call. */
enum watch_step catalog_load(struct catalog_entry *e, lsn_t replica_at);
/* Ends that run with the new catalog, which it takes, or with NULL and why. e may be gone afterwards. */
void catalogs_loaded(struct catalog_entry *e, struct catalog_ref *ref, const struct err *why);

/* These are members of the rows in watch_table.c. */
void catalogs_tick(struct proxy *p, usec_t now);
bool catalogs_precedes(const struct watch *a, const struct watch *b);
watch_test catalogs_wanted, catalogs_in_use;
watch_parser catalogs_parse_version, catalogs_parse_databases;
watch_done catalogs_done;

#endif
