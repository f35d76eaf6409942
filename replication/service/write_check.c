/* Confirms two suspicions about a primary that answers its probes: that its data disk is full,
 * and that it is read-only by default. Each needs a query that is too costly for every probe, so
 * it runs only after a hint, and again for as long as it confirms it. Manager's loop only.
 *
 * manager.h declares the two entry points. The periodic one also drives the other checks of this
 * folder. */
#include "write_check.h"

#include <string.h>

#include "access_check.h"
#include "archive_check.h"
#include "collation_check.h"
#include "cold_start.h"
#include "fault_check.h"
#include "node_command_check.h"
#include "login_check.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/cluster/cluster_readiness.h"
#include "replication/etcd/etcd.h"
#include "manager_private.h"
#include "outage_check.h"
#include "query.h"
#include "shutdown_check.h"

static const usec_t TIMEOUT = 5 * USEC_PER_SEC;
/* A monitoring role that is read-only by ALTER ROLE keeps its suspicion alive for ever. */
static const usec_t READ_ONLY_INTERVAL = 10 * USEC_PER_SEC;

/* Spills about 1 MB to a temporary file in the data directory. That needs no privilege, table or
 * WAL. A client's error alone proves nothing: its own temporary files may have filled the disk,
 * and any function can raise 53100. */
static const char DISK_SQL[] =
    "SELECT pg_catalog.count(*) FROM pg_catalog.generate_series(1, CASE WHEN"
    " pg_catalog.set_config('work_mem', '64kB', true) <> '' AND"
    " pg_catalog.set_config('temp_tablespaces', '', true) = '' THEN 80000 END)";

EMBED_SQL(write_check_sql_read_only, SQL_FILE("read_only"));

/* PostgreSQL ignores a failure to create the directory for temporary files, and then reports the
 * directory as missing. If the SQLSTATE is XX000, only the text of the system's error tells the
 * cause. */
static bool lacks_room_for_file(const struct err *e)
{
    const bool by_text = strcmp(e->sqlstate, "XX000") == 0 &&
                         (strstr(e->text, "No such file") || strstr(e->text, "No space left"));
    return strstr(e->text, "pgsql_tmp") && (by_text || strcmp(e->sqlstate, "58P01") == 0);
}

/* A missing directory for temporary files means a full disk only if the databases' own files still
 * exist. */
static bool says_disk_full(const struct cluster *c, int node, const struct err *e)
{
    const struct probe *p = node >= 0 && node < c->n_nodes ? &c->nodes[node]->probe : NULL;
    return strcmp(e->sqlstate, "53100") == 0 ||
           (lacks_room_for_file(e) && p && !p->config.file_missing && !p->config_damaged);
}

/* Without an answer of the server the last result stands. */
static void on_disk_checked(void *arg, const struct query_result *r, const struct err *e)
{
    struct write_check *k = arg;
    if (r || e->sqlstate[0])
        k->confirmed = !r && says_disk_full(k->running, k->node, e);
    k->running = NULL;
}

static void on_read_only_checked(void *arg, const struct query_result *r, const struct err *e)
{
    struct write_check *k = arg;
    (void)e;
    k->not_before = clock_now(k->running->clock) + READ_ONLY_INTERVAL;
    k->running = NULL;
    if (r)
        k->confirmed = query_n_rows(r) > 0;
}

static void start_check(struct manager *m, struct cluster *c, enum write_check_kind kind)
{
    struct write_check *k = &c->checks.writes[kind];
    const bool disk = kind == WRITE_CHECK_DISK;
    const struct query_spec spec = {.cluster = c->index,
                                    .sql = disk ? DISK_SQL : write_check_sql_read_only,
                                    .timeout = TIMEOUT};
    struct err ignored = {0};
    if (k->running || clock_now(c->clock) < k->not_before)
        return;
    k->confirmed = cluster_check_confirmed(c, kind);
    k->node = c->topo.writer;
    if (manager_query(m, &spec, disk ? on_disk_checked : on_read_only_checked, k, &ignored) == 0)
        k->running = c;
}

void manager_hint_disk_full(struct manager *m, int cluster)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    atomic_fetch_or_explicit(&m->disk_hints, UINT64_C(1) << cluster, memory_order_relaxed);
}

void manager_check_writes(struct manager *m)
{
    loop_assert_owner(m->loop);
    const uint64_t hints = atomic_exchange_explicit(&m->disk_hints, 0, memory_order_relaxed);
    if (!m->closing)
        etcd_set_check_members(&m->etcds);
    for (int i = 0; i < m->n_clusters && !m->closing; i++) {
        struct cluster *c = m->clusters[i];
        login_check_tick(m, c);
        outage_check_tick(m, c);
        shutdown_check_tick(m, c);
        access_check_tick(m, c);
        fault_check_tick(m, c);
        archive_check_tick(m, c);
        collation_check_tick(m, c);
        cold_start_tick(c);
        node_command_check_tick(c);
        const struct view_node *primary =
            c->topo.writer < 0 ? NULL : &c->view.nodes[c->topo.writer];
        /* Otherwise the query service would ask a replica. */
        if (!primary || primary->health.verdict != HEALTH_OK)
            continue;
        if (((hints >> i) & 1) || cluster_check_confirmed(c, WRITE_CHECK_DISK))
            start_check(m, c, WRITE_CHECK_DISK);
        if (primary->obs.read_only && !failover_running(&c->failover))
            start_check(m, c, WRITE_CHECK_READ_ONLY);
    }
}
