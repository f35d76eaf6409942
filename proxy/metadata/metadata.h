/* What the process knows about its databases. The manager's thread reads it by watches (watch.h)
 * and for logins (login_cache.h), and sends it to the workers. Only this folder writes it. */
#ifndef TANIST_METADATA_METADATA_H
#define TANIST_METADATA_METADATA_H

#include "proxy/context/proxy.h"
#include "catalogs.h"
#include "peers.h"
#include "roles.h"
#include "server_hba.h"
#include "verifiers.h"
#include "wal_stream.h"

/* The folders above provide these functions. Each runs on the thread of a worker. */
struct metadata_ops {
    /* ref is borrowed. It is NULL if the database is gone or unused. */
    void (*on_catalog)(struct worker *w, int cluster, const char *dbname, struct catalog_ref *ref);
    void (*on_roles)(struct worker *w, const struct role_update *update);
    /* server_hba_of() has another answer for the cluster. */
    void (*on_rules)(struct worker *w, int cluster);
    /* This answers last_commits_await(). */
    void (*on_seen)(struct worker *w, int cluster);
    /* This adds the database, the user and the cluster of each pool to t. */
    void (*list_pools)(struct worker *w, struct table *t);
    /* The note has a struct password_job, and this ends it by login_cache_post(). */
    note_fn *check_password;
};

struct metadata {
    const struct metadata_ops *ops;
    struct watch_set watches[WATCH_NR];
    struct failed_checks failed_checks;
    struct catalogs catalogs;
    struct last_commits *last_commits;
    struct roles roles[REPL_CLUSTERS_MAX];
    struct server_hba hba[REPL_CLUSTERS_MAX];
    struct verifiers verifiers[REPL_CLUSTERS_MAX];
    /* The texts of server_hba_files_sql(), indexed by whether the role reads the files and by
     * with_maps. Each is written once. */
    char hba_files_sql[2][2][SERVER_HBA_SQL_MAX];
    struct peers peers[REPL_CLUSTERS_MAX];
    struct peer_sessions *peer_sessions;
    struct login_cache logins;
    struct wal_streams wal_streams;
    struct host_threads *host_threads;
    /* Each worker reads and writes its own copies. */
    struct {
        struct roles_status roles;
        struct hba_offer hba;
    } copies[PROXY_WORKERS_MAX][REPL_CLUSTERS_MAX];
};

/* Starts the watches on p->loop. Returns an owned object, or NULL without memory. */
struct metadata *metadata_new(struct proxy *p, const struct metadata_ops *ops) MUST_CHECK;
/* Adopts the configuration after a reload. */
void metadata_configure(struct proxy *p);
/* Closes the timers. p->stopping must be set. */
void metadata_close(struct proxy *p);
/* Frees the object and wipes its secrets, after all loops have ended. */
void metadata_free(struct metadata *m);

static inline struct watch_set *metadata_watches(const struct proxy *p, enum watch_kind kind)
{
    return &p->metadata->watches[kind];
}

#endif
