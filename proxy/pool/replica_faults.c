#include "replica_faults.h"

#include <string.h>

#include "proxy/context/worker.h"
#include "proxy/metadata/failed_checks.h"
#include "replication/service/fault_check.h"
#include "pool.h"

static const usec_t REPORT_PAUSE = 200 * USEC_PER_MS;

static const struct check_kind settings = {
    .name = "replica_settings",
    .effect = "reads avoid that node: give it the primary's value, or let it replay the change",
    .report_holds = 60 * USEC_PER_SEC};
static const struct check_kind files = {
    .name = "replica_files",
    .effect = "such reads run again on the primary: install or repair the file on that node's host",
    .report_holds = 600 * USEC_PER_SEC};
static const struct check_kind disk = {
    .name = "replica_disk",
    .effect = "such reads try one other replica, but never the primary: free space on that node",
    .report_holds = 600 * USEC_PER_SEC};
static const struct check_kind logins = {
    .name = "replica_logins",
    .effect = "reads that need a new connection avoid that node: see the event node.logins.fail",
    .report_holds = 5 * USEC_PER_SEC};

static void report_node(const struct pool_group *g, const char *node, struct failed_check *check)
{
    check->cluster = g->cluster;
    check->subject = slice_hash(slice_of(node));
    str_copy(check->database, sizeof(check->database), g->database);
    note_send(&g->w->proxy->loop, failed_checks_on_report, check, sizeof(*check));
}

static void send_report(struct pool *p, struct failed_check *check)
{
    if (worker_now() - p->fault_reported_at < REPORT_PAUSE)
        return;
    p->fault_reported_at = worker_now();
    report_node(p->group, p->name, check);
}

void replica_faults_setting(struct pool *p, const char *name)
{
    struct failed_check check = {.kind = &settings};
    err_set(&check.error, ERR_STATE, "node %s gives user \"%s\" another %s than the primary",
            p->name, p->group->user, name);
    send_report(p, &check);
}

void replica_faults_unproven(const struct pool_group *g, const char *node)
{
    struct failed_check check = {.kind = &settings};
    err_set(
        &check.error, ERR_STATE,
        "the settings of user \"%s\" cannot be compared, and the configuration files of node %s "
        "differ from the primary's or cannot be read",
        g->user, node);
    report_node(g, node, &check);
}

static void report_error(struct pool *p, const struct check_kind *kind, struct slice message)
{
    struct failed_check check = {.kind = kind};
    err_set(&check.error, ERR_SERVER, "node %s: %.*s", p->name, (int)message.n, message.p);
    send_report(p, &check);
}

void replica_faults_file(struct pool *p, struct slice message)
{
    report_error(p, &files, message);
}

void replica_faults_disk(struct pool *p, struct slice message)
{
    report_error(p, &disk, message);
}

void replica_faults_logins(struct pool *p)
{
    report_error(p, &logins, slice_of("it takes no new connections"));
}

void replica_faults_unfit(struct pool *p)
{
    if (p->node < TOPO_NODES_MAX)
        fault_check_hint_file(p->group->w->proxy->manager, p->group->cluster, p->node);
}

static void on_login_outcome(void *owner, const void *copy)
{
    const struct proxy *proxy = owner;
    if (proxy->manager)
        fault_check_login(proxy->manager, copy);
}

static void send_login_outcome(const struct pool *p, bool refused)
{
    const struct pool_group *g = p->group;
    struct fault_login outcome = {.cluster = g->cluster,
                                  .login = slice_hash(slice_of(g->dbname)) * 31 +
                                           slice_hash(slice_of(g->user)),
                                  .refused = refused};
    str_copy(outcome.node, sizeof(outcome.node), p->name);
    note_send(&g->w->proxy->loop, on_login_outcome, &outcome, sizeof(outcome));
}

void replica_faults_hba_refused(struct pool *p)
{
    const struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (!t || t->writer < 0 || t->writer == p->node || !g->welcome)
        return;
    /* A welcome shows that some node has accepted this login. */
    const struct pool *primary = g->pools[t->writer];
    if (!primary || strncmp(primary->last_error.sqlstate, "28", 2) != 0)
        send_login_outcome(p, true);
}

void replica_faults_hba_accepted(struct pool *p)
{
    /* The refusal may have met an earlier pool, or another worker's. */
    if (p->last_error.code || (list_empty(&p->idle) && list_empty(&p->busy)))
        send_login_outcome(p, false);
}
