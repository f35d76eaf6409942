/* Between catalogs.c, catalog_load.c and code_checks.c. Manager's thread, but for catalogs_tell. */
#ifndef TANIST_METADATA_CATALOGS_PRIVATE_H
#define TANIST_METADATA_CATALOGS_PRIVATE_H

#include <uthash.h>

#include "replication/base/loop.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/sql/catalog_watch.h"
#include "proxy/graph/catalog_sql.h"
#include "catalogs.h"
#include "failed_checks.h"

struct worker;

enum { KEY_MAX = 80, MOVED_MAX = 48 };

#define CATALOGS_TIMEOUT         (30 * USEC_PER_SEC)
#define CATALOGS_REPLICA_TIMEOUT (10 * USEC_PER_SEC)

/* One database, on the manager's thread. */
struct entry {
    UT_hash_handle hh;
    struct catalogs *owner;
    int cluster;
    char dbname[CONF_NAME_MAX];
    char key[KEY_MAX];
    struct catalog_watch watch;
    char version[32], loading_version[32];
    char moved[MOVED_MAX]; /* what catalog_sql_moved said when it was asked last */
    /* What catalog_sql_code said before `current` was loaded; empty: not known, or it has said something else since. */
    char code[CATALOG_CODE_MAX], loading_code[CATALOG_CODE_MAX];
    bool busy;
    bool on_replica;  /* a replica is asked for the names */
    bool gone;        /* it is forgotten as soon as it is not busy */
    unsigned changed; /* what commands have defined since: enum classify_defines */
    usec_t asked_at;
    /* When the version was last requested, and when a worker last reported DDL. */
    usec_t version_asked_at, changed_at;
    /* The catalog that is being loaded shows all DDL before this moment. */
    usec_t loading_as_of;
    struct catalog_ref *current;
    /* The graph of the next catalog is owned while it is built. */
    struct graph *graph;
    struct loop_msg next_slice;
    /* The checks of code keep a connection until then; 0: it is not counted in n_kept. */
    usec_t kept_until;
    unsigned demand; /* in the last tick */
};

struct catalogs {
    struct proxy *proxy;
    catalogs_cb on_catalog;
    struct entry *all;
    int n_asked;                         /* databases that are being asked */
    usec_t looked_at[REPL_CLUSTERS_MAX]; /* for what has moved */
    bool looking[REPL_CLUSTERS_MAX];
    int n_kept[REPL_CLUSTERS_MAX];
};

/* Of a database: a command wants it for itself; there is none of the name, or another one; a worker has not used it for long. */
enum news { NEWS_NONE = 0, NEWS_WANTED, NEWS_GONE, NEWS_UNUSED };

/* From a worker: its catalog is wanted, or news; to a worker: here it is. */
struct note {
    struct loop_msg msg;
    struct proxy *proxy;
    int cluster;
    struct worker *from;
    enum news news;
    unsigned changed;
    bool missed; /* a name, in the catalog that there is */
    char dbname[CONF_NAME_MAX];
    struct catalog_ref *ref;
};

/* Returns the entry of a database, or NULL. */
struct entry *catalogs_find(const struct catalogs *c, int cluster, const char *dbname);
/* Records the outcome of a background query about e. why is NULL after a success. */
enum check_verdict catalogs_record(const struct entry *e, enum background_kind kind,
                                   const struct err *why);
/* Begins the queries that are due, as far as there is room. Entries may be forgotten meanwhile. */
void catalogs_ask_next(struct catalogs *c);
/* Worker's thread: sends a copy of the note to the manager, where `run` must free it. The note is dropped without memory. */
void catalogs_tell(struct worker *w, const struct note *what, const char *dbname,
                   void (*run)(struct loop_msg *m, struct loop *on));

/* Loads the catalog of a busy entry from a replica that has this position, or with 0 from the
 * primary. It ends with catalogs_loaded(), perhaps from within the call. */
void catalog_load(struct entry *e, lsn_t replica_at);
/* Takes the new catalog. If that is NULL, `why` has the reason. e may be gone afterwards. */
void catalogs_loaded(struct entry *e, struct catalog_ref *ref, const struct err *why);

/* Chooses the databases that are checked, and begins the checks that are due. */
void code_checks_tick(struct catalogs *c, usec_t now);
/* Takes an answer of catalog_sql_code that was asked for at asked_at. False: the catalog describes other code, and is not verified
 * ever again, since only a new one makes workers reset what that code has left. */
bool code_checks_verify(struct entry *e, const char *code, usec_t asked_at);
/* Stops counting the connection that the checks of e keep, if it is counted. */
void code_checks_uncount(struct entry *e);

#endif
