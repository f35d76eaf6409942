#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/table.h"
#include "replication/base/table_sort.h"
#include "replication/service/status.h"
#include "proxy/admin/merge.h"
#include "proxy/admin/rule_counts.h"
#include "proxy/admin/show.h"
#include "proxy/admin/control.h"
#include "proxy/client/login/failure_delay.h"
#include "proxy/context/proxy.h"
#include "proxy/net/certificates.h"
#include "proxy/admin/stats.h"
#include "proxy/core/version.h"
#include "exposition.h"
#include "http_private.h"
#include "metrics_table.h"

/* /metrics: asks the workers for their counters, puts the tables together, and writes what metrics_table.c says. */

struct scrape;

/* To all workers: rows with the same first columns become one. */
struct metrics_query {
    struct scrape *of;
    enum metric_source to;
    int n_keys;
};

struct scrape {
    struct httpd_request *r;
    /* The client may read statements, and so the names of their tables and functions. */
    bool names_objects;
    int waiting;
    struct metrics_query queries[FROM_NR];
    struct table *tables[FROM_NR];
};

struct process_figures {
    double cpu_seconds;
    uint64_t resident, virtual; /* bytes */
    uint64_t fds, fds_max;
};

static double process_seconds(const struct timeval *t)
{
    return (double)t->tv_sec + (double)t->tv_usec * 1e-6;
}

/* Newer kernels know the number; else each one is looked at. */
static uint64_t process_fds(void)
{
    static const char path[] = "/proc/self/fd";
    struct stat st;
    uint64_t n = 0;
    if (stat(path, &st) == 0 && st.st_size > 0)
        return (uint64_t)st.st_size;
    DIR *dir = opendir(path);
    if (!dir)
        return 0;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        n += entry->d_name[0] != '.';
    closedir(dir);
    return n - 1; /* that of dir */
}

static void process_measure(struct process_figures *out)
{
    struct rusage usage = {0};
    struct rlimit limit = {0};
    uint64_t pages = 0, resident = 0;
    const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    FILE *in = fopen("/proc/self/statm", "re");
    if (in && fscanf(in, "%" SCNu64 " %" SCNu64, &pages, &resident) != 2)
        pages = resident = 0;
    if (in)
        fclose(in);
    (void)getrusage(RUSAGE_SELF, &usage);
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    *out = (struct process_figures){
        .cpu_seconds = process_seconds(&usage.ru_utime) + process_seconds(&usage.ru_stime),
        .resident = resident * page,
        .virtual = pages * page,
        .fds = process_fds(),
        .fds_max = limit.rlim_cur,
    };
}

/* ---- Tables that only metrics have -------------------------------------------------------------------------------- */

static struct table *metrics_daemon(const struct proxy *p)
{
    static const char *const columns[] = {
        "version",   "one",         "clients",       "clients_max",   "paused",  "databases_paused",
        "reload_ok", "reloaded_at", "cpu",           "fds",           "fds_max", "resident",
        "virtual",   "started_at",  "logins_failed", "logins_delayed"};
    const struct failure_counts logins = failure_delay_counts(p->failure_delay);
    const struct control_gates *gates = control_gates(p->control);
    const usec_t age = clock_now(clock_real()) - p->started_at;
    struct process_figures f;
    int paused = 0;
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    if (!t)
        return NULL;
    process_measure(&f);
    for (int i = 0; i < gates->n; i++)
        paused += gates->gates[i].paused;
    table_cell(t, TANIST_VERSION);
    table_cell_i64(t, 1);
    table_cell_i64(t, atomic_load_explicit(&p->n_clients, memory_order_relaxed));
    table_cell_i64(t, p->conf->tanist.max_client_conn);
    table_cell_bool(t, gates->all_paused);
    table_cell_i64(t, paused);
    table_cell_bool(t, !p->reload_failed);
    table_cell_f64(t, (double)p->reloaded_at / USEC_PER_SEC, 3);
    table_cell_f64(t, f.cpu_seconds, 6);
    table_cell_u64(t, f.fds);
    table_cell_u64(t, f.fds_max);
    table_cell_u64(t, f.resident);
    table_cell_u64(t, f.virtual);
    table_cell_f64(t, (double)(clock_wall() - age) / USEC_PER_SEC, 3);
    table_cell_u64(t, logins.failed);
    table_cell_u64(t, logins.delayed);
    return t;
}

static const char *const route_sums[] = {"hint",           "hint odd",       "learned",
                                         "local fallback", "position query", "unconfirmed read"};

/* Returns one row, with a column for each of these rows of SHOW ROUTES. */
static struct table *metrics_route_sums(const struct table *all)
{
    struct table *t = table_new(route_sums, (int)ARRAY_LEN(route_sums));
    for (size_t i = 0; t && i < ARRAY_LEN(route_sums); i++) {
        const int row = table_find_row(all, route_sums[i]);
        table_cell(t, row >= 0 ? table_get(all, row, 1) : NULL);
    }
    return t;
}

/* SHOW ROUTES has reasons and, with this prefix, classes; and some sums that are neither. */
static struct table *metrics_routes(const struct table *all, bool classes)
{
    static const char prefix[] = "class ";
    const char *const columns[] = {classes ? "class" : "reason", "count"};
    struct table *t = table_new(columns, 2);
    for (int row = 0; t && row < table_n_rows(all); row++) {
        const char *name = table_get(all, row, 0);
        const bool is_class = strncmp(name, prefix, strlen(prefix)) == 0;
        if (slice_eq_any(slice_of(name), route_sums, ARRAY_LEN(route_sums)) || is_class != classes)
            continue;
        table_cell(t, classes ? name + strlen(prefix) : name);
        table_copy(t, all, row, 1);
    }
    return t;
}

/* Users name the objects, so only a few of them become labels. */
static struct table *metrics_read_objects(const struct table *reasons)
{
    enum { OBJECTS_MAX = 20 };
    struct table *all = table_sorted(reasons, "recent_reads", "total_reads");
    struct table *t = all ? merge_like(all) : NULL;
    for (int row = 0; t && row < table_n_rows(all) && table_n_rows(t) < OBJECTS_MAX; row++) {
        if (!table_value(all, row, "object") ||
            !table_number(all, row, table_find(all, "recent_reads")))
            continue;
        for (int col = 0; col < table_n_cols(all); col++)
            table_copy(t, all, row, col);
    }
    table_free(all);
    return t;
}

/* pgbouncer has the longest wait in two columns. */
static struct table *metrics_pools(const struct table *all)
{
    static const char *const columns[] = {"database",  "user",    "cl_active", "cl_waiting",
                                          "sv_active", "sv_idle", "sv_login"};
    const char *names[ARRAY_LEN(columns) + 1];
    memcpy(names, columns, sizeof columns);
    names[ARRAY_LEN(columns)] = "wait_us";
    struct table *t = table_new(names, (int)ARRAY_LEN(names));
    const int seconds = table_find(all, "maxwait"), rest = table_find(all, "maxwait_us");
    for (int row = 0; t && row < table_n_rows(all); row++) {
        for (size_t i = 0; i < ARRAY_LEN(columns); i++)
            table_copy(t, all, row, table_find(all, columns[i]));
        table_cell_i64(t, strtoll(table_get(all, row, seconds), NULL, 10) * USEC_PER_SEC +
                              strtoll(table_get(all, row, rest), NULL, 10));
    }
    return t;
}

/* Each tanist reports on itself. */
static struct table *metrics_members(const struct proxy *p)
{
    static const char *const columns[] = {"cluster",  "decides",    "may_write",
                                          "failsafe", "etcd_bytes", "etcd_quota_bytes"};
    struct table *all = status_members(p->manager),
                 *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int row = 0; all && t && row < table_n_rows(all); row++) {
        if (strcmp(table_value(all, row, "here"), "t") != 0)
            continue;
        for (size_t i = 0; i < ARRAY_LEN(columns); i++)
            table_copy(t, all, row, table_find(all, columns[i]));
    }
    table_free(all);
    return t;
}

/* ---- The scrape --------------------------------------------------------------------------------------------------- */

static void metrics_write(const struct scrape *s, struct outbuf *b)
{
    int left_out = 0;
    for (int i = 0; i < n_metrics; i++) {
        const bool begins = i == 0 || strcmp(metrics[i].name, metrics[i - 1].name) != 0;
        left_out += exposition_add(b, &metrics[i], begins, s->tables[metrics[i].source]);
    }
    outbuf_addf(b,
                "# HELP tanist_series_left_out Samples beyond the first %d of a metric, which are "
                "left out here.\n# TYPE tanist_series_left_out gauge\ntanist_series_left_out %d\n",
                SERIES_MAX, left_out);
}

static void metrics_finish(struct scrape *s)
{
    struct outbuf b = {0};
    if (--s->waiting > 0)
        return;
    metrics_write(s, &b);
    for (int i = 0; i < FROM_NR; i++)
        table_free(s->tables[i]);
    reply_text(s->r, 200, "text/plain; version=0.0.4; charset=utf-8", &b);
    free(s);
}

static void metrics_on_answer(void *arg, struct table *t)
{
    struct metrics_query *q = arg;
    struct scrape *s = q->of;
    struct table *merged = t ? merge_rows(t, q->n_keys) : NULL;
    table_free(t);
    if (merged && q->to == FROM_ROUTES) {
        s->tables[FROM_ROUTES] = metrics_routes(merged, false);
        s->tables[FROM_CLASSES] = metrics_routes(merged, true);
        s->tables[FROM_ROUTE_SUMS] = metrics_route_sums(merged);
        table_free(merged);
    } else if (merged && q->to == FROM_READ_OBJECTS) {
        s->tables[FROM_READ_OBJECTS] = s->names_objects ? metrics_read_objects(merged) : NULL;
        s->tables[FROM_READ_REASONS] = merge_rows(merged, 2);
        table_free(merged);
    } else if (merged && q->to == FROM_POOLS) {
        s->tables[FROM_POOLS] = metrics_pools(merged);
        table_free(merged);
    } else {
        s->tables[q->to] = merged;
    }
    metrics_finish(s);
}

static void metrics_on_rules(void *arg, struct table *t)
{
    struct scrape *s = arg;
    s->tables[FROM_RULES] = t;
    metrics_finish(s);
}

static void metrics_ask(struct proxy *p, struct scrape *s, enum metric_source to, int n_keys,
                        enum stats_table from)
{
    s->queries[to] = (struct metrics_query){.of = s, .to = to, .n_keys = n_keys};
    s->waiting++;
    stats_gather(p, from, metrics_on_answer, &s->queries[to]);
}

void metrics_show(const struct exchange *x)
{
    struct proxy *p = x->proxy;
    struct scrape *s = calloc(1, sizeof *s);
    if (!s) {
        reply_error(x->r, &(struct reply_error){.status = 503, .error = "out of memory"});
        return;
    }
    s->r = x->r;
    s->names_objects = x->right >= RIGHT_READ;
    s->waiting = 1;
    s->tables[FROM_DAEMON] = metrics_daemon(p);
    s->tables[FROM_CERTIFICATES] = certificates_table(p->certificates, clock_wall());
    s->tables[FROM_CLUSTERS] = show_cluster_rows(p);
    s->tables[FROM_RUNS] = status_runs(p->manager);
    s->tables[FROM_MEMBERS] = metrics_members(p);
    s->tables[FROM_NODES] = status_nodes(p->manager);
    s->tables[FROM_NODE_LOAD] = status_spread(p->manager);
    s->tables[FROM_REPAIRS] = status_repairs(p->manager);
    s->tables[FROM_DIFFERENCES] = status_differences(p->manager);
    s->tables[FROM_SITES] = status_sites(p->manager);
    s->tables[FROM_SLOTS] = status_slots(p->manager);
    metrics_ask(p, s, FROM_TRAFFIC, 2, STATS_NODES);
    metrics_ask(p, s, FROM_POOLS, 2, STATS_POOLS);
    metrics_ask(p, s, FROM_DATABASES, 1, STATS_DATABASES);
    metrics_ask(p, s, FROM_ROUTES, 1, STATS_ROUTES);
    metrics_ask(p, s, FROM_READ_OBJECTS, 4, STATS_REASONS);
    metrics_ask(p, s, FROM_MEMORY, 1, STATS_MEMORY);
    metrics_ask(p, s, FROM_TIMES, 1, STATS_TIMES);
    s->waiting++;
    rule_counts_gather(p, metrics_on_rules, s);
    metrics_finish(s);
}
