#include "dry_run_check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "access_check.h"
#include "replication/action/node_command.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "manager_private.h"

static const usec_t QUERY_TIMEOUT = 10 * USEC_PER_SEC;
static const usec_t COMMAND_TIMEOUT = 30 * USEC_PER_SEC;
enum { CHECKS_MAX = 16 };

EMBED_SQL(dry_run_check_sql_primary, SQL_FILE("dry_run_primary"));
EMBED_SQL(dry_run_check_sql_archiver, SQL_FILE("dry_run_archiver"));

enum side { OLD_PRIMARY = 0, CANDIDATE, SIDES };

struct dry_run_check {
    struct list_node link;
    struct manager *m;
    struct cluster *c;
    bool switchover, accept_data_loss;
    /* Names, because a reload may move the nodes. */
    char nodes[SIDES][TOPO_NAME_MAX];
    /* The next row of `steps`, and the node of the one under way. */
    size_t next;
    const char *node;
    struct node_command *command;
    void (*closed)(void *arg);

    /* Why the command itself would fail. */
    struct err refusal;
    struct strbuf report;
    char text[CLUSTER_REPORT_MAX];
    manager_done_cb done;
    void *arg;
};

static void take_steps(struct dry_run_check *k);

static void add_line(struct dry_run_check *k, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void add_line(struct dry_run_check *k, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    strbuf_vadd_line(&k->report, fmt, ap);
    va_end(ap);
}

/* Returns true if the callback will come. */
static bool ask_node(struct dry_run_check *k, struct query_spec spec, query_cb cb)
{
    spec.cluster = k->c->index;
    spec.node = k->node;
    spec.dbname = spec.dbname ? spec.dbname : "";
    spec.tests_login = true;
    spec.timeout = QUERY_TIMEOUT;
    return manager_query(k->m, &spec, cb, k, &k->refusal) == 0;
}

/* Any member plans a roll, but the leader runs it, so the access of another one does not matter. */
static bool is_leader(const struct dry_run_check *k)
{
    return cluster_authority(k->c) == AUTHORITY_HELD;
}

/* ---- logins and rights ---- */

static void on_access(void *arg, const struct query_result *r, const struct err *e)
{
    struct dry_run_check *k = arg;
    /* A failover goes on to the next candidate. */
    if (!r && k->switchover)
        err_set(&k->refusal, ERR_REFUSED, "tanist cannot log in to %s anew: %s", k->node, e->text);
    else if (!r)
        add_line(k, "warning: %s could not be promoted, as tanist cannot log in anew: %s", k->node,
                 e->text);
    else if (!access_check_has_rights(r))
        add_line(k, "warning: the role of monitor lacks rights on %s: see tanist check --live",
                 k->node);
    take_steps(k);
}

static bool try_access(struct dry_run_check *k, int node)
{
    return is_leader(k) && ask_node(k, access_check_query(k->c, node), on_access);
}

/* ---- node_command ---- */

static void on_command(void *arg, const struct node_report *r, const struct err *e)
{
    struct dry_run_check *k = arg;
    struct manager *m = k->m;
    void (*closed)(void *) = k->closed;
    const bool stops =
        k->node == k->nodes[OLD_PRIMARY] && k->c->policy.failover.step_down == STEP_DOWN_STOP;
    k->command = NULL;
    for (int i = 0; i < r->n_warnings; i++)
        add_line(k, "warning: %s: %s", k->node, r->warnings[i]);
    if (stops && (e->code || !node_report_runs_as_primary(r)))
        err_set(&k->refusal, ERR_REFUSED,
                "node_command cannot stop %s (see tanist check --live): %s", k->node,
                e->code ? e->text : "it finds no running primary there");
    else if (e->code)
        add_line(k, "warning: node_command fails on %s, so tanist could not repair it: %s", k->node,
                 e->text);
    take_steps(k);
    if (closed)
        closed(m);
}

/* The action "status" takes no lock, so it need not wait for a repair, and delays none. */
static bool try_command(struct dry_run_check *k, int node)
{
    const struct cluster *c = k->c;
    const struct view_node *n = &c->view.nodes[node];
    const struct node_command_spec spec = {
        .command = c->failover_conf.node_command,
        .action = NODE_ACTION_STATUS,
        .cluster = c->conf.name,
        .node = {.name = n->name, .host = n->host, .port = n->port},
        .epoch = c->topo.epoch,
        .system_identifier = c->memory.system_identifier,
        .timeline = c->memory.timeline,
        .monitor = c->conf.monitor,
        .password_file = c->conf.password_file,
        .timeout = COMMAND_TIMEOUT};
    if (spec.command[0] && is_leader(k))
        k->command = node_command_start(&c->loop->uv, &spec, on_command, k, &k->refusal);
    return k->command != NULL;
}

/* ---- the archive ---- */

static void on_archiver(void *arg, const struct query_result *r, const struct err *e)
{
    struct dry_run_check *k = arg;
    const struct slice state = slice_of(r && query_n_rows(r) == 1 ? query_text(r, 0, 0) : NULL);
    (void)e;
    if (slice_eq(state, "off"))
        add_line(k, "warning: %s would not archive WAL: set archive_mode there", k->node);
    else if (slice_eq(state, "fails"))
        add_line(k, "warning: the last attempt of %s to archive WAL failed: see its log", k->node);
    else if (!slice_eq(state, "works"))
        add_line(k,
                 "%s would archive WAL from then on. A dry run archives nothing, so make sure that "
                 "its archive_command works",
                 k->node);
    take_steps(k);
}

static bool ask_archiver(struct dry_run_check *k, int node)
{
    const int primary = view_find(&k->c->view, k->nodes[OLD_PRIMARY]);
    (void)node;
    return primary >= 0 && k->c->nodes[primary]->probe.config.archives &&
           ask_node(k, (struct query_spec){.sql = dry_run_check_sql_archiver}, on_archiver);
}

/* ---- what has no copy ---- */

static void on_work(void *arg, const struct query_result *r, const struct err *e)
{
    struct dry_run_check *k = arg;
    if (!r)
        add_line(k, "the sessions of %s cannot be read: %s", k->node, e->text);
    for (int row = 0; r && row < query_n_rows(r); row++)
        add_line(k, "warning: %s", query_text(r, row, 0));
    take_steps(k);
}

static bool ask_work(struct dry_run_check *k, int node)
{
    char ms[24];
    (void)node;
    snprintf(ms, sizeof(ms), "%lld",
             (long long)(k->c->policy.failover.drain_timeout / USEC_PER_MS));
    return ask_node(
        k, (struct query_spec){.sql = dry_run_check_sql_primary, .params = {ms}, .n_params = 1},
        on_work);
}

static void on_preflight(const struct preflight_request *r, const struct preflight_result *found)
{
    struct dry_run_check *k = r->arg;
    strbuf_adds(&k->report, found->report);
    if (k->switchover)
        (void)cluster_preflight_judge(k->c, view_find(&k->c->view, k->nodes[CANDIDATE]), found,
                                      k->accept_data_loss, &k->refusal);
    take_steps(k);
}

static bool ask_preflight(struct dry_run_check *k, int node)
{
    cluster_preflight(
        k->c, node,
        (struct preflight_request){.switchover = k->switchover, .arg = k, .done = on_preflight});
    return true;
}

/* ---- the steps ---- */

enum { IN_SWITCHOVER = 1, IN_FAILOVER = 2, IN_BOTH = IN_SWITCHOVER | IN_FAILOVER };

/* `start` returns true if it has begun something, whose callback takes the next steps. Without a
 * primary, the candidate's catalog has the names of the unlogged tables. */
static const struct {
    bool (*start)(struct dry_run_check *k, int node);
    enum side side;
    unsigned when;
} steps[] = {
    {try_access, OLD_PRIMARY, IN_SWITCHOVER},    {try_access, CANDIDATE, IN_BOTH},
    {try_command, OLD_PRIMARY, IN_SWITCHOVER},   {try_command, CANDIDATE, IN_BOTH},
    {ask_archiver, CANDIDATE, IN_BOTH},          {ask_work, OLD_PRIMARY, IN_SWITCHOVER},
    {ask_preflight, OLD_PRIMARY, IN_SWITCHOVER}, {ask_preflight, CANDIDATE, IN_FAILOVER},
};

static void take_steps(struct dry_run_check *k)
{
    if (k->m->closing)
        err_set(&k->refusal, ERR_CANCELED, "the daemon stops");
    while (!k->refusal.code && k->next < ARRAY_LEN(steps)) {
        const size_t step = k->next++;
        if (!(steps[step].when & (k->switchover ? IN_SWITCHOVER : IN_FAILOVER)))
            continue;
        k->node = k->nodes[steps[step].side];
        const int node = view_find(&k->c->view, k->node);
        if (node < 0)
            err_set(&k->refusal, ERR_REFUSED, "%s was removed meanwhile", k->node);
        else if (steps[step].start(k, node))
            return;
    }
    list_remove(&k->m->dry_runs, &k->link);
    k->done(k->arg, &k->refusal, k->text);
    free(k);
}

static void start_check(void *arg, struct cluster *c, const struct cluster_dry_run *plan)
{
    struct manager *m = arg;
    struct dry_run_check *k = calloc(1, sizeof(*k));
    BUG_ON(!k || plan->primary < 0 || plan->next < 0);
    k->m = m;
    k->c = c;
    k->switchover = plan->switchover;
    k->accept_data_loss = plan->accept_data_loss;
    k->done = plan->done;
    k->arg = plan->arg;
    (void)str_copy(k->nodes[OLD_PRIMARY], TOPO_NAME_MAX, cluster_node_name(c, plan->primary));
    (void)str_copy(k->nodes[CANDIDATE], TOPO_NAME_MAX, cluster_node_name(c, plan->next));
    strbuf_init(&k->report, k->text, sizeof(k->text));
    strbuf_adds(&k->report, plan->text);
    if (m->dry_runs.count >= CHECKS_MAX)
        err_set(&k->refusal, ERR_LIMIT, "%d dry runs are under way: try again later", CHECKS_MAX);
    list_push_back(&m->dry_runs, &k->link);
    take_steps(k);
}

void dry_run_check_attach(struct manager *m, struct cluster *c)
{
    c->checks.dry_run = (struct cluster_dry_run_check){.start = start_check, .arg = m};
}

int dry_run_check_close(struct manager *m, void (*closed)(void *arg))
{
    int n = 0;
    LIST_FOR_EACH (at, &m->dry_runs) {
        struct dry_run_check *k = LIST_ENTRY(at, struct dry_run_check, link);
        if (!k->command)
            continue;
        k->closed = closed;
        node_command_cancel(k->command, "the daemon stops");
        n++;
    }
    return n;
}
