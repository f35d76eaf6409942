/* The watch service runs all background queries of the proxy. A row of watch_table.c describes a
 * query, and a watch is that query about one cluster, database or pool. Manager's thread.
 *
 * A run sends the query, calls the parser, records the outcome for SHOW FAILED_CHECKS, and sets the
 * pause before the next run. A watch has one run at a time. */
#ifndef TANIST_METADATA_WATCH_H
#define TANIST_METADATA_WATCH_H

#include "replication/base/loop.h"
#include "replication/conf/repl_conf.h"
#include "replication/service/query.h"
#include "proxy/core/watch_pace.h"
#include "failed_checks.h"

struct watch;

enum watch_kind {
    WATCH_ROLES = 0,
    WATCH_HBA,
    WATCH_PASSWORD_SETTINGS,
    WATCH_DATABASES,
    WATCH_CATALOG,
    WATCH_LOCKS,
    WATCH_COMMIT_WAITS,
    WATCH_WAL_SENDERS,
    WATCH_NR
};

/* A run that continues ends with a later parser, or with watch_end(). */
enum watch_step { WATCH_ENDS = 0, WATCH_CONTINUES };

/* A parser gets the rows, or NULL and an error. What it leaves in e is the outcome of the run. */
typedef enum watch_step watch_parser(struct watch *k, const struct query_result *r, struct err *e);
typedef bool watch_test(const struct watch *k, usec_t now);
typedef bool watch_prepare(struct watch *k, struct query_spec *spec);
typedef void watch_done(struct watch *k, const struct err *e, enum check_verdict verdict);

/* A row needs sql, timeout and parse. All else is optional. */
struct watch_row {
    const char *sql;
    /* The server keeps this query prepared. */
    bool repeated;
    /* Each period starts the watches that are ready and wanted. Without one they run on request. */
    usec_t period, timeout;
    struct watch_pause pause;
    watch_parser *parse;
    /* Failures are reported under this name, and with this effect. */
    struct check_kind check;
    /* The service has a watch for each cluster. Otherwise watch_new() makes them. */
    bool per_cluster;
    /* This is called at the start of each period. */
    void (*tick)(struct proxy *p, usec_t now);
    watch_test *wanted;
    /* This completes the query, most often by parameters. It returns false without memory. */
    watch_prepare *prepare;
    /* This acts on the outcome. It may free the watch, unless another run was requested. */
    watch_done *done;
    /* At most this many watches run at once, and they start in this order. */
    int running_max;
    bool (*precedes)(const struct watch *a, const struct watch *b);
};

extern const struct watch_row watch_table[WATCH_NR];

enum watch_state {
    WATCH_IDLE = 0,
    WATCH_RUNNING,
    WATCH_REQUESTED, /* It runs, and another run follows at once. */
    WATCH_ABANDONED  /* It was freed while its query was under way. */
};

struct watch {
    int cluster;
    /* The names are borrowed. NULL means the monitor's database, and the primary. */
    const char *dbname, *node;
    void *data;
    /* The parser sets this while there is no earlier result that could stay in use. */
    bool no_result;

    /* Only the service writes the rest. */
    struct proxy *proxy;
    struct watch_set *set;
    struct list_node link;
    enum watch_state state;
    watch_parser *parser;
    /* The row's own query was last sent at the first time. Any query last ended at the second. */
    usec_t sent_at, answered_at;
    struct watch_pace pace;
};

/* The watches of one row. */
struct watch_set {
    struct proxy *proxy;
    const struct watch_row *row;
    uv_timer_t timer;
    struct list all;
    struct watch of_cluster[REPL_CLUSTERS_MAX];
    int n_running;
    bool polling;
};

/* Starts the periods of a zeroed set. */
void watch_set_start(struct watch_set *s, struct proxy *p, const struct watch_row *row);
/* Closes the timer. The set must stay in memory until the loop has ended. */
void watch_set_close(struct watch_set *s);
/* Starts the watches that are ready and wanted, without waiting for the next period. */
void watch_set_poll(struct watch_set *s);
/* Begins the next period after this delay. */
void watch_set_restart(struct watch_set *s, usec_t delay);

/* Returns an idle watch with the first members of `about`, or NULL without memory. */
struct watch *watch_new(struct watch_set *s, struct watch about) MUST_CHECK;
/* Frees a watch that is idle or waits for a query, whose answer is then dropped. NULL is fine. */
void watch_free(struct watch *k);
/* Returns true if the watch is idle and its pause is over. */
bool watch_is_ready(const struct watch *k, usec_t now);
/* Starts a run in spite of the pause: now, or after the present one. It may end within the call. */
void watch_request(struct watch *k);
/* Withdraws the report of a failure, because the watch is no longer needed. */
void watch_clear_failure(const struct watch *k);

/* The functions below need a running watch that has no query under way. The run may end within the
 * call. The first two return WATCH_CONTINUES, for a parser to pass on. */

/* Sends the row's query again. */
enum watch_step watch_repeat(struct watch *k);
/* Sends a further query to the watch's cluster and database. A timeout of 0 is the row's. */
enum watch_step watch_follow(struct watch *k, struct query_spec spec, watch_parser *parser);
/* Ends a run that continued without a query. */
void watch_end(struct watch *k, const struct err *e);

#endif
