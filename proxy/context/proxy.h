/* The data of the whole process: manager loop on the main thread, workers, listeners, console.
 * Owner: proxy_run (daemon/proxy.h).
 *
 * Functions are for the manager's thread unless they say otherwise. */
#ifndef TANIST_PROXY_PROXY_H
#define TANIST_PROXY_PROXY_H

#include <stdatomic.h>

#include "replication/base/loop.h"
#include "replication/base/table.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/wire/crypto.h"
#include "read_locks.h"
#include "console_ops.h"
#include "stop_state.h"

struct certificates;
struct console;
struct control;
struct failure_delay;
struct http;
struct inherited;
struct last_writes_registry;
struct limits;
struct listeners;
struct manager;
struct members;
struct metadata;
struct mock_verifiers;
struct publish;
struct shares;
struct successor;
struct takeover;
struct node_tls;
struct worker;

enum { PROXY_WORKERS_MAX = 64 };

/* What the limits of the process left at the last measurement (daemon/resources.h). Relaxed; any thread reads it. */
struct proxy_room {
    _Atomic int64_t descriptors, memory_bytes;
    _Atomic int64_t sessions; /* n_sessions at that time */
    /* The memory limit of the cgroups. Only the manager uses it. */
    int64_t cgroup_bytes;
};

struct proxy {
    struct loop loop; /* the manager's */
    struct config *conf;
    const struct conf_source *src; /* for reload; lent by main */
    const char *conninfo;
    struct publish *publish;
    struct manager *manager;
    struct members *members;
    int member; /* our number among several tanists (members.h), before the workers start; 0: we are alone */
    struct console *console;
    const struct console_ops *console_ops;
    struct metadata *metadata;
    struct failure_delay *failure_delay;
    struct mock_verifiers *mock_verifiers;
    struct hub *hub; /* listen.c */
    struct http *http;
    struct limits *limits;
    struct shares *shares;
    struct last_writes_registry *last_writes;
    struct read_locks read_locks;
    struct standins *standins;
    struct control *control;
    struct listeners *listeners;
    /* That of conf, which the workers share. */
    struct node_tls *node_tls;
    struct certificates *certificates;
    struct inherited *inherited; /* sockets that we were given, until they are used */
    struct takeover *takeover;   /* NULL: we have not taken over from anybody */
    struct successor *successor;
    char **successor_args; /* lent by main */
    int n_workers;
    struct worker *workers[PROXY_WORKERS_MAX];
    struct crypto_key mock_key; /* for users that do not exist */
    _Atomic int64_t n_clients;  /* relaxed; all client connections */
    _Atomic int64_t n_sessions; /* relaxed; those that count against max_client_conn */
    struct proxy_room room;
    _Atomic uint64_t
        defaults; /* relaxed; counts ALTER ROLE, DATABASE and SYSTEM: older servers wait for the news (roles.h) */
    /* Tests only, before the workers start: reads share a connection without a history of short calls. */
    bool shares_at_once;
    bool check_labels;    /* server_check.c; before the workers start */
    _Atomic uint64_t ddl; /* relaxed; counts statements that may have changed a catalog */
    _Atomic int32_t async_sessions
        [REPL_CLUSTERS_MAX]; /* relaxed; sessions that may commit without waiting for the flush */
    /* Per cluster: a statement waits for a sample from a pooled connection, and the next one is not
     * asked for before this time. Both are relaxed. See pool/pooled_sample.h. */
    _Atomic bool sample_wanted[REPL_CLUSTERS_MAX];
    _Atomic int64_t sample_due_at[REPL_CLUSTERS_MAX];
    /* Per cluster: the reads that are running again after a crash, and when each node last crashed.
     * Both are relaxed. See client/state/failed_runs.h. */
    _Atomic int32_t second_runs[REPL_CLUSTERS_MAX];
    _Atomic int64_t crashed_at[REPL_CLUSTERS_MAX][TOPO_NODES_MAX];
    /* Per cluster, relaxed: when a server last warned a read of a crash. */
    _Atomic int64_t warned_at[REPL_CLUSTERS_MAX];
    uv_signal_t signals[4];
    uv_timer_t tick;
    struct stop stop;
    /* A planned stop has begun, and ends by this time; 0: none has. Logins go on until a worker's
     * `leaving` is set (stop.h). */
    usec_t leaves_until;
    bool stopping;
    /* The exit code is 1. */
    bool failed;
    usec_t started_at;
    usec_t reloaded_at; /* wall clock; when the configuration in force was loaded */
    bool reload_failed; /* the last one */
    /* The stamp of the configuration's files at the last tick (daemon/reload.h). */
    uint64_t files_seen;
};

/* Any thread. */
static inline void proxy_count_client(struct proxy *p, int by)
{
    atomic_fetch_add_explicit(&p->n_clients, by, memory_order_relaxed);
}

/* Runs fn on every worker's thread to fill a table of these columns. Then runs done on the manager's
 * thread with all rows; done takes the table, which is NULL without memory. While the process is
 * stopping, done runs at once and gets no rows. */
void proxy_gather(struct proxy *p, const char *const *columns, int n_columns,
                  void (*fn)(struct worker *w, struct table *t),
                  void (*done)(void *arg, struct table *t), void *arg);

#endif
