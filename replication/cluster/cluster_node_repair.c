#include "cluster_node_repair.h"

#include <string.h>

#include "cluster_node_command.h"
#include "replication/base/log.h"

/* Crash recovery and pg_rewind may say nothing for long. */
static const usec_t TIMEOUT = 3600 * USEC_PER_SEC;
static const usec_t TIMEOUT_SHORT = 300 * USEC_PER_SEC;

/* A node that is not back after so many tries has a lasting trouble. */
enum { FIRST_TRIES = 3 };

static bool is_active(const struct cluster *c)
{
    return c->failover_conf.node_command[0] && c->policy.decide.mode != FAILOVER_FOLLOW &&
           cluster_authority(c) == AUTHORITY_HELD;
}

static enum node_repair_run run_of(const struct cluster *c)
{
    if (failover_state_of(&c->failover) == FAILOVER_WAITING)
        return NODE_REPAIR_RUN_WAITS;
    const bool works = failover_running(&c->failover) || c->preparing.command.active;
    return works ? NODE_REPAIR_RUN_WORKS : NODE_REPAIR_NO_RUN;
}

struct node_repair_facts cluster_node_repair_facts(const struct cluster *c)
{
    const uint64_t left_alone = c->repairs.busy | cluster_unconfirmed(c);
    struct node_repair_facts f = {
        .view = &c->view,
        .memory = &c->memory,
        .decision = &c->decision,
        .quorum = c->policy.quorum,
        .run = run_of(c),
        .hands_off = c->maintenance || c->planned.state != PLANNED_NONE,
        .automatic_rebuild = c->failover_conf.rebuild == REPL_REBUILD_AUTOMATIC,
        .has_node_command = c->failover_conf.node_command[0] != '\0',
        .has_rejoin_command = c->failover_conf.rejoin_command[0] != '\0',
        .busy = left_alone,
        .fixing = left_alone,
        .repointable = cluster_repointable(c) & ~c->repairs.busy,
        .unseen_targets = c->failover.result == FAILOVER_PROMOTED ? 0 : c->failover.attempted,
        .now = clock_now(c->clock),
    };
    for (int i = 0; i < c->n_nodes; i++)
        if (cluster_node_command_running(c, i) != NODE_ACTION_NONE)
            f.busy |= UINT64_C(1) << i;
    return f;
}

/* A node whose host is gone is tried every few seconds. Of these tries the first ones are logged,
 * and then one in ten. */
static bool is_logged(const struct node_repair *r)
{
    return r->tries < FIRST_TRIES || r->tries % 10 == 0 || r->action == NODE_ACTION_STOP ||
           r->action == NODE_ACTION_CLONE;
}

static void log_start(const struct cluster *c, int i)
{
    const struct node_repair *r = &c->nodes[i]->repair;
    char from_text[24], to_text[24];
    lsn_t from = 0, to = 0;
    const bool own = r->action == NODE_ACTION_REWIND && rejoin_own_wal(&c->view, i, &from, &to);
    const bool shown = is_logged(r) && node_repair_shown(r) != NODE_REPAIR_NONE;
    log_event(shown ? LOG_NOTICE : LOG_DEBUG, "repair.started",
              LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, i)},
                     {"action", node_report_action_name(r->action)},
                     {"lsn_from", own ? lsn_text(from, from_text) : NULL},
                     {"lsn_to", own ? lsn_text(to, to_text) : NULL}),
              5, "%s %s%s", cluster_node_name(c, i), node_repair_text(r->state),
              r->action == NODE_ACTION_START_PRIMARY ? " as the primary" : "");
}

static void log_needs_rebuild(const struct cluster *c, int i, const char *action, const char *error)
{
    const char *name = cluster_node_name(c, i);
    log_event(LOG_ERROR, "repair.needs_rebuild",
              LOG_KV({"cluster", c->conf.name}, {"node", name}, {"action", action}), 3,
              "%s needs a new copy: %s", name, error);
}

static void end_action(struct cluster *c, int i, enum node_result result, const char *error)
{
    struct node_repair *r = &c->nodes[i]->repair;
    const char *name = cluster_node_name(c, i), *action = node_report_action_name(r->action);
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", name}, {"action", action}};
    const bool logged = is_logged(r);
    node_repair_ended(r, result, error, clock_now(c->clock));
    if (r->state == NODE_REPAIR_NEEDS_REBUILD)
        log_needs_rebuild(c, i, action, error);
    else if (result != NODE_RESULT_DONE)
        log_event(logged ? LOG_WARNING : LOG_DEBUG, "repair.failed", kv, 3, "%s on %s: %s", action,
                  name, error);
}

/* A reload may have removed the node and added it again. */
static void on_ended(struct cluster *c, int node, const struct node_report *report,
                     const struct err *e)
{
    if (node < 0 || !node_repair_running(&c->nodes[node]->repair))
        return;
    const struct node_repair *r = &c->nodes[node]->repair;
    const bool is_primary = r->action == NODE_ACTION_STATUS && report->result == NODE_RESULT_DONE &&
                            strcmp(report->role, "primary") == 0;
    /* A rewind names the timeline if it refuses a twin. */
    const bool is_twin = r->action == NODE_ACTION_REWIND &&
                         report->result == NODE_RESULT_NEEDS_COPY &&
                         report->timeline == c->memory.timeline;
    c->view.nodes[node].disk_timeline = is_primary || is_twin ? report->timeline : 0;
    c->view.nodes[node].disk_read_at = r->began_at;
    end_action(c, node, report->result, e->text);
}

/* The stop is told of the copy too, so that it can refuse one that cannot work. */
static enum node_copy copy_of(const struct node_repair *r)
{
    if (!node_repair_rebuilding(r))
        return NODE_COPY_NONE;
    return r->in_place ? NODE_COPY_IN_PLACE : NODE_COPY_BESIDE;
}

static void start_action(struct cluster *c, int i, const struct node_repair_step *step)
{
    struct err e = {0};
    const bool is_short = step->action == NODE_ACTION_START_REPLICA ||
                          step->action == NODE_ACTION_STOP || step->action == NODE_ACTION_STATUS;
    const struct cluster_node_request request = {.action = step->action,
                                                 .node = i,
                                                 .primary = step->primary,
                                                 .timeline = step->timeline,
                                                 .copy = copy_of(&c->nodes[i]->repair),
                                                 .data = c->nodes[i]->repair.data,
                                                 .timeout = is_short ? TIMEOUT_SHORT : TIMEOUT,
                                                 .done = on_ended};
    log_start(c, i);
    if (cluster_node_command(c, &request, &e) != 0)
        end_action(c, i, e.code == ERR_AGAIN ? NODE_RESULT_AGAIN : NODE_RESULT_FAILED, e.text);
}

static void repair_node(struct cluster *c, const struct node_repair_facts *f, int i)
{
    struct node_repair *r = &c->nodes[i]->repair;
    const bool was_away = r->tries > 0 && r->action != NODE_ACTION_DISCARD;
    const struct node_repair_step step = node_repair_next(r, f, i);
    if (was_away && !r->tries && c->view.nodes[i].health.verdict == HEALTH_OK &&
        (c->view.nodes[i].obs.streaming || i == cluster_last_primary(c)))
        log_event(LOG_NOTICE, "repair.done",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, i)}), 2,
                  "%s is back as %s", cluster_node_name(c, i),
                  c->view.nodes[i].obs.role == ROLE_PRIMARY ? "the primary"
                                                            : "a streaming replica");
    if (step.gives_up)
        log_needs_rebuild(c, i, node_report_action_name(NODE_ACTION_REWIND), r->error);
    if (step.cancel)
        cluster_node_command_cancel(c, i, step.cancel);
    if (step.action != NODE_ACTION_NONE)
        start_action(c, i, &step);
}

static void give_up(struct cluster *c, int i)
{
    struct node_repair *r = &c->nodes[i]->repair;
    if (node_repair_running(r))
        cluster_node_command_cancel(c, i, "this tanist does not repair the cluster any more");
    else if (r->timeline)
        *r = (struct node_repair){0};
}

/* A command that waits for a cut link must not begin its work after a takeover. */
static void cancel_unconfirmed(struct cluster *c)
{
    const uint64_t nodes = cluster_unconfirmed(c);
    for (int i = 0; nodes && i < c->n_nodes; i++) {
        const struct node_report *report = cluster_node_command_report(c, i);
        if ((nodes & BIT(i)) && report && !report->step[0])
            cluster_node_command_cancel(c, i, "the etcd of its site does not answer");
    }
}

void cluster_node_repair_tick(struct cluster *c, bool recorded)
{
    cluster_node_command_cancel_removed(c);
    cancel_unconfirmed(c);
    if (!is_active(c)) {
        for (int i = 0; i < c->n_nodes; i++)
            give_up(c, i);
        return;
    }
    const struct node_repair_facts f = cluster_node_repair_facts(c);
    for (int i = 0; i < c->n_nodes; i++)
        if (recorded || node_repair_running(&c->nodes[i]->repair))
            repair_node(c, &f, i);
}

/* A pg_rewind that is interrupted leaves data that only a new copy can replace. */
static bool replaces_data(const struct cluster *c, int i)
{
    const struct node_report *report = cluster_node_command_report(c, i);
    const enum node_repair_state state = c->nodes[i]->repair.state;
    return (state == NODE_REPAIR_REWINDING || state == NODE_REPAIR_CLONING) && report &&
           report->step[0];
}

int cluster_node_repair_may_run(const struct cluster *c, enum failover_kind kind, struct err *e)
{
    for (int i = 0; i < c->n_nodes; i++) {
        const struct node_repair *r = &c->nodes[i]->repair;
        /* The active site waits for no work across a link, which may take days. */
        const bool copies = (replaces_data(c, i) || node_repair_rebuilding(r)) &&
                            !view_is_remote(&c->view, c->topo.writer, i);
        if (kind == FAILOVER_SWITCHOVER ? copies
                                        : node_repair_starts_primary(r, clock_now(c->clock)))
            return err_set(e, ERR_REFUSED, "%s %s: try again when that has ended",
                           cluster_node_name(c, i),
                           node_repair_text(copies ? r->state : NODE_REPAIR_STARTING));
    }
    return 0;
}

int cluster_node_repair_percent(const struct cluster *c, int node)
{
    const struct node_report *report = cluster_node_command_report(c, node);
    if (c->nodes[node]->repair.state != NODE_REPAIR_CLONING || !report)
        return -1;
    return report->total_kb ? node_report_percent(report) : 0;
}

/* Tries on several dead hosts may overlap for ever, and a successor repeats them. */
static bool command_works(const struct cluster *c, int i)
{
    const struct node_report *report = cluster_node_command_report(c, i);
    return report && (report->step[0] || c->view.nodes[i].health.reason != HEALTH_SILENT);
}

bool cluster_node_repair_progresses(const struct cluster *c)
{
    for (int i = 0; i < c->n_nodes; i++) {
        const struct node_repair *r = &c->nodes[i]->repair;
        if (r->tries < FIRST_TRIES ? node_repair_rebuilding(r) || command_works(c, i)
                                   : replaces_data(c, i))
            return true;
    }
    return false;
}

int cluster_node_repair_may_retire(const struct cluster *c, struct err *e)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (node_repair_rebuilding(&c->nodes[i]->repair))
            return err_set(e, ERR_STATE,
                           "%s is getting a new copy: wait for its end, or run tanist cancel",
                           cluster_node_name(c, i));
    for (int i = 0; i < c->n_nodes; i++)
        if (command_works(c, i))
            return err_set(e, ERR_AGAIN, "node_command works on %s", cluster_node_name(c, i));
    return 0;
}
