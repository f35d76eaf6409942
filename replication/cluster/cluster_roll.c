#include "cluster_roll.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster_etcd.h"
#include "cluster_failover.h"
#include "cluster_node_command.h"
#include "cluster_dry_run.h"
#include "cluster_prepare.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_slots.h"
#include "cluster_sql.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/roll.h"

static const usec_t SHORT_TIMEOUT = 10 * USEC_PER_SEC;
static const usec_t LONG_TIMEOUT = 600 * USEC_PER_SEC;
/* Between two extra probes of all nodes: while clients wait, and otherwise. */
static const usec_t PROBE_GAP_HELD = 10 * USEC_PER_MS;
static const usec_t PROBE_GAP = 100 * USEC_PER_MS;

static const char QUIET_SQL[] =
    "SELECT 1 WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity"
    " WHERE backend_type = 'client backend' AND xact_start IS NOT NULL"
    " AND application_name <> 'tanist' AND pid <> pg_catalog.pg_backend_pid())";
/* A replica that has lost its primary sleeps for wal_retrieve_retry_interval. A reload wakes it. */
static const char WAKE_SQL[] = "SELECT pg_catalog.pg_reload_conf()";

/* One command, from the queries for the settings to its answer. */
struct cluster_roll {
    bool dry_run, repeats;
    /* It ends only because the lead was lost, so the next leader may get it (cluster_resume.h). */
    bool interrupted;
    manager_done_cb done;
    void *arg;
    uint64_t serial;
    /* The configured nodes at the start, because a reload may move them. */
    int n_names;
    char names[TOPO_NODES_MAX][TOPO_NAME_MAX];
    /* The number of answers that the plan waits for: the limits of each node, and the primary's preflight. */
    int reading;
    struct roll_limits limits[TOPO_NODES_MAX];
    struct preflight_result preflight;
    struct roll steps;
    usec_t started_at, probed_at;
    /* Since when writes are held for the primary's restart (0: they are not), and for how long they were. */
    usec_t held_at, held;
    /* The value of TANIST_END_SENDERS that the action FX_STOP has returned. It is passed to
     * node_command with the restart that follows. */
    char end_senders[ACTION_ANSWER_MAX];
    char plan[CLUSTER_REPORT_MAX / 2];
};

static void answer(struct cluster *c, const struct err *e, const char *text)
{
    struct cluster_roll *r = c->roll;
    c->roll = NULL;
    struct err result = *e;
    if (e->code && r->interrupted)
        result.code = ERR_STATE;
    r->done(r->arg, &result, text);
    free(r);
}

static int configured_nodes(const struct cluster *c)
{
    return c->view.n_nodes - __builtin_popcountll(view_found(&c->view));
}

static bool same_nodes(const struct cluster *c)
{
    for (int i = 0; i < c->roll->n_names; i++)
        if (strcmp(c->roll->names[i], cluster_node_name(c, i)) != 0)
            return false;
    return configured_nodes(c) == c->roll->n_names;
}

/* Returns why no node may be restarted now, or NULL. */
static const char *forbidden(const struct cluster *c)
{
    if (c->policy.decide.mode == FAILOVER_FOLLOW)
        return "failover.mode is follow: another manager restarts the nodes of this cluster";
    if (!c->failover_conf.node_command[0])
        return "a roll needs node_command: set it in section [failover]";
    if (c->maintenance & MAINTENANCE_HOLD)
        return "the cluster is on hold: run tanist hold off first";
    if (c->maintenance)
        return "maintenance is on: run tanist maintenance off first";
    return c->planned.state == PLANNED_PAUSED ? "everything is paused: run tanist resume first"
                                              : NULL;
}

/* ---- the end ---- */

static void sync_drain(struct cluster *c)
{
    struct err e = {0};
    if (cluster_authority(c) != AUTHORITY_HELD || c->retired ||
        !roll_drain(&c->view, c->roll ? roll_drained_node(&c->roll->steps) : -1))
        return;
    (void)cluster_journal(c, &c->memory, &e);
    cluster_mark_dirty(c);
}

static void finish(struct cluster *c)
{
    const struct cluster_roll *r = c->roll;
    const struct roll *s = &r->steps;
    char text[CLUSTER_REPORT_MAX], done[16], held[24], pause[24];
    struct strbuf b;
    struct err e = {0};
    snprintf(done, sizeof(done), "%d", s->at);
    snprintf(held, sizeof(held), "%lld", (long long)(r->held / USEC_PER_MS));
    snprintf(pause, sizeof(pause), "%lld",
             (long long)(publish_take_longest_wait(c->publish, c->index) / USEC_PER_MS));
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "%d of %d nodes are done after %lld s; the primary is %s\n", s->at, s->plan.n,
                (long long)((clock_now(c->clock) - r->started_at) / USEC_PER_SEC),
                cluster_node_name(c, cluster_last_primary(c)));
    strbuf_addf(&b, "writes were held for %s ms\nlongest pause of a client%s: %s ms\n", held,
                c->coord ? " of the leader" : "", pause);
    const struct log_kv kv[] = {
        {"cluster", c->conf.name}, {"restarted", done}, {"held_ms", held}, {"pause_ms", pause}};
    if (s->why.code) {
        err_set(&e, ERR_REFUSED, "the roll has stopped: %s", s->why.text);
        log_event(LOG_ERROR, "roll.aborted", kv, (int)ARRAY_LEN(kv), "%s", e.text);
    } else {
        log_event(LOG_NOTICE, "roll.done", kv, (int)ARRAY_LEN(kv), "all nodes were restarted");
    }
    /* A failover may follow now, so the primary must not be started behind its back. */
    const int primary = view_find(&c->view, r->names[s->primary]);
    if (primary >= 0 && cluster_node_command_running(c, primary) == NODE_ACTION_RESTART)
        cluster_node_command_cancel(c, primary, "the roll has ended");
    answer(c, &e, text);
}

void cluster_roll_end(struct cluster *c, const char *why)
{
    if (!c->roll)
        return;
    roll_cancel(&c->roll->steps, why);
    if (c->roll->reading)
        answer(c, &c->roll->steps.why, "");
    else
        finish(c);
}

bool cluster_roll_cancel(struct cluster *c)
{
    struct cluster_roll *r = c->roll;
    if (!r || r->dry_run)
        return false;
    log_event(LOG_NOTICE, "roll.canceled", LOG_KV({"cluster", c->conf.name}), 1, "by command");
    if (r->reading) {
        cluster_roll_end(c, "canceled");
        return true;
    }
    roll_cancel(&r->steps, "canceled");
    if (r->steps.state == ROLL_SWITCHING && c->preparing.command.active)
        cluster_prepare_end(c, "canceled");
    else if (r->steps.state == ROLL_SWITCHING)
        (void)cluster_failover_cancel(c);
    cluster_mark_dirty(c);
    return true;
}

/* ---- tasks ---- */

static void task_ended(struct cluster *c, const struct err *e)
{
    roll_task_ended(&c->roll->steps, &c->view, e);
    cluster_mark_dirty(c);
}

static bool task_runs(const struct cluster *c)
{
    return c->roll && c->roll->steps.task_runs && same_nodes(c);
}

static void on_sql(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    if (!task_runs(c) || c->roll->serial != q->serial)
        return;
    if (q->kind == FX_STOP)
        str_copy(c->roll->end_senders, sizeof(c->roll->end_senders), q->answer);
    task_ended(c, e);
}

static void on_node_command(struct cluster *c, int node, const struct node_report *report,
                            const struct err *e)
{
    (void)report;
    if (!task_runs(c) || roll_node(&c->roll->steps) != node)
        return;
    const enum roll_state s = c->roll->steps.state;
    if (s == ROLL_ASKING || s == ROLL_RESTARTING || s == ROLL_RESTARTING_PRIMARY)
        task_ended(c, e);
}

static void on_switchover(void *arg, const struct err *e, const char *text)
{
    struct cluster *c = arg;
    (void)text;
    if (!task_runs(c) || c->roll->steps.state != ROLL_SWITCHING)
        return;
    if (c->run.held_at > c->roll->steps.since && c->run.announced_at)
        c->roll->held = c->run.announced_at - c->run.held_at;
    if (e->code == ERR_REFUSED && c->preparing.objection.code) {
        roll_keep_primary(&c->roll->steps, clock_now(c->clock));
        cluster_mark_dirty(c);
        return;
    }
    c->roll->interrupted =
        !c->roll->steps.why.code && (e->code == ERR_STATE || e->code == ERR_CANCELED);
    task_ended(c, e);
}

static void start_sql(struct cluster *c, enum failover_effect_kind kind, const char *statement,
                      usec_t timeout)
{
    cluster_sql(c, &(struct cluster_sql){.kind = kind,
                                         .statement = statement,
                                         .node = roll_node(&c->roll->steps),
                                         .timeout = timeout,
                                         .serial = c->roll->serial,
                                         .done = on_sql});
}

static void start_node_command(struct cluster *c, enum node_action action, usec_t timeout)
{
    struct err e = {0};
    const bool restarts = action == NODE_ACTION_RESTART;
    const struct cluster_node_request q = {.action = action,
                                           .end_senders = restarts ? c->roll->end_senders : NULL,
                                           .node = roll_node(&c->roll->steps),
                                           .primary = -1,
                                           .timeout = timeout,
                                           .done = on_node_command};
    if (restarts)
        log_event(LOG_NOTICE, "roll.restarting",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, q.node)}), 2,
                  "restarting %s", cluster_node_name(c, q.node));
    if (cluster_node_command(c, &q, &e) != 0)
        task_ended(c, &e);
}

static void start_switchover(struct cluster *c)
{
    struct err e = {0};
    const struct failover_request r = {.kind = FAILOVER_SWITCHOVER,
                                       .named = c->roll->steps.plan.target};
    const struct cluster_command command = {
        .active = true, .kind = MANAGER_SWITCHOVER, .done = on_switchover, .arg = c};
    /* The target of the switchover has been restarted, and may have loaded a newer collation
     * library. */
    if (c->view.nodes[r.named].sorts_otherwise && cluster_collations_compare(c, r.named).differ)
        err_set(&e, ERR_REFUSED, "%s now has other collations than the primary: see tanist status",
                cluster_node_name(c, r.named));
    if (e.code || cluster_prepare_start(c, &r, &command, &e) != 0)
        task_ended(c, &e);
}

static void on_woken(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    (void)q;
    (void)e;
    cluster_mark_dirty(c);
}

static void wake_replicas(struct cluster *c)
{
    for (int i = 0; i < c->roll->n_names; i++)
        if (i != c->roll->steps.primary && c->view.nodes[i].health.verdict == HEALTH_OK)
            cluster_sql(c, &(struct cluster_sql){.kind = FX_STATEMENT,
                                                 .statement = WAKE_SQL,
                                                 .node = i,
                                                 .timeout = SHORT_TIMEOUT,
                                                 .done = on_woken});
}

static void start_task(struct cluster *c, enum roll_task task)
{
    const struct failover_policy *p = &c->policy.failover;
    switch (task) {
    case ROLL_TASK_QUIET:
        start_sql(c, FX_STATEMENT, QUIET_SQL, p->drain_timeout);
        return;
    case ROLL_TASK_CHECKPOINT:
        start_sql(c, FX_CHECKPOINT, NULL, LONG_TIMEOUT);
        return;
    case ROLL_TASK_END_SENDERS:
        start_sql(c, FX_STOP, NULL, p->catchup_timeout);
        return;
    case ROLL_TASK_STATUS:
        start_node_command(c, NODE_ACTION_STATUS, SHORT_TIMEOUT);
        return;
    case ROLL_TASK_RESTART:
        start_node_command(c, NODE_ACTION_RESTART,
                           cluster_roll_holds(c) ? p->promote_timeout : LONG_TIMEOUT);
        return;
    case ROLL_TASK_SWITCHOVER:
        start_switchover(c);
        return;
    case ROLL_TASK_WAKE:
        wake_replicas(c);
        return;
    case ROLL_TASK_NONE:
        return;
    }
}

/* ---- steps ---- */

bool cluster_roll_holds(const struct cluster *c)
{
    return c->roll && roll_holds_writes(&c->roll->steps);
}

bool cluster_roll_restarts_primary(const struct cluster *c)
{
    return c->roll && roll_restarts_primary(&c->roll->steps);
}

static struct roll_input input(struct cluster *c)
{
    const bool running = failover_running(&c->failover);
    const int drained = roll_drained_node(&c->roll->steps);
    struct roll_input in = {
        .view = &c->view,
        .primary = running ? -1 : view_find(&c->view, c->memory.writer),
        .serves = c->topo.writer >= 0,
        .held = c->topo.writer < 0 && publish_all_drained(c->publish, c->index, c->topo.epoch) &&
                cluster_others_drained(c),
        .published = drained >= 0 && !running && c->topo.nodes[drained].drained &&
                     publish_all_adopted(c->publish, c->index, c->topo.epoch) &&
                     cluster_recorded(c, &c->memory),
        .now = clock_now(c->clock),
    };
    /* Weak commits are the clients' choice, and no wait ends them. */
    const enum quorum_reason safe = cluster_quorum_safe(c);
    in.quorum_safe = safe == QUORUM_OK || safe == QUORUM_WEAK || safe == QUORUM_ZONE;
    for (int k = 0; k < c->memory.quorum.n; k++)
        in.members |= quorum_members(&c->memory.quorum.c[k], &c->view);
    return in;
}

static void advance(struct cluster *c)
{
    struct cluster_roll *r = c->roll;
    const struct roll_input in = input(c);
    const enum roll_state was = r->steps.state;
    if (forbidden(c))
        roll_cancel(&r->steps, forbidden(c));
    start_task(c, roll_step(&r->steps, &in));
    if (r->steps.state != was)
        cluster_mark_dirty(c);
    if (r->held_at)
        r->held = in.now - r->held_at;
    if (cluster_roll_holds(c) && !r->held_at)
        r->held_at = in.now;
    else if (!cluster_roll_holds(c) && in.serves)
        r->held_at = 0;
    const usec_t gap = r->held_at ? PROBE_GAP_HELD : PROBE_GAP;
    if (in.now - r->probed_at >= gap) {
        r->probed_at = in.now;
        cluster_probe_all(c);
    }
    if (r->held_at)
        cluster_decide_in(c, gap);
    if (r->steps.state == ROLL_OVER)
        finish(c);
}

void cluster_roll_tick(struct cluster *c)
{
    if (c->roll && !c->roll->dry_run && cluster_authority(c) != AUTHORITY_HELD) {
        c->roll->interrupted |= !c->roll->steps.why.code;
        cluster_roll_end(c, "this tanist is not the leader any more: run the roll again");
    }
    if (c->roll && !same_nodes(c))
        cluster_roll_end(c, "a reload has changed the nodes: run the roll again");
    if (c->roll && !c->roll->reading && !c->view.tilt)
        advance(c);
    sync_drain(c);
}

/* ---- the plan ---- */

/* Returns true if the preflight forbids a switchover to `target`; `why` has the reason then. */
static bool objects_to_switchover(const struct cluster *c, int target, struct strbuf *why)
{
    const struct preflight_result *found = &c->roll->preflight;
    strbuf_adds(why, found->unfenceable.code ? found->unfenceable.text : "it would lose ");
    return found->unfenceable.code || cluster_preflight_loss(c, target, &found->tables, why);
}

static int make_plan(struct cluster *c, struct roll_plan *plan, struct err *e)
{
    struct cluster_roll *r = c->roll;
    struct strbuf b;
    char objection[2 * ERR_TEXT_MAX];
    struct roll_facts facts = {.view = &c->view,
                               .primary = c->topo.writer,
                               .quorum = &c->policy.quorum,
                               .limits = r->limits};
    if (!same_nodes(c))
        return err_set(e, ERR_REFUSED, "a reload has changed the nodes: run the roll again");
    if (c->topo.writer < 0 || failover_running(&c->failover) || c->preparing.command.active)
        return err_set(e, ERR_REFUSED,
                       "there is no primary, or it is being changed: see tanist status");
    if (roll_plan_make(&facts, plan, e) != 0)
        return e->code;
    strbuf_init(&b, objection, sizeof(objection));
    if (plan->order == ROLL_SWITCHOVER && objects_to_switchover(c, plan->target, &b)) {
        facts.no_switchover = objection;
        if (roll_plan_make(&facts, plan, e) != 0)
            return e->code;
    }
    strbuf_init(&b, r->plan, sizeof(r->plan));
    roll_plan_text(&facts, plan, &b);
    if (plan->order == ROLL_SWITCHOVER)
        cluster_slots_plan(c, plan->primary, plan->target, &b);
    return 0;
}

static void limits_read(struct cluster *c)
{
    struct cluster_roll *r = c->roll;
    struct roll_plan plan = {0};
    struct err e = {0};
    if (--r->reading > 0)
        return;
    if (make_plan(c, &plan, &e) != 0 || (r->dry_run && plan.order != ROLL_SWITCHOVER)) {
        /* The node that the last leader has restarted may not be back yet. */
        if (e.code && r->repeats)
            e.code = ERR_AGAIN;
        answer(c, &e, r->plan);
        return;
    }
    if (r->dry_run) {
        c->roll = NULL;
        /* A loss that shows only now refuses nothing: the roll would keep the primary. */
        cluster_dry_run_finish(c, &(struct cluster_dry_run){.switchover = true,
                                                            .accept_data_loss = true,
                                                            .primary = plan.primary,
                                                            .next = plan.target,
                                                            .text = r->plan,
                                                            .done = r->done,
                                                            .arg = r->arg});
        free(r);
        return;
    }
    r->started_at = clock_now(c->clock);
    roll_start(&r->steps, &plan, r->started_at);
    (void)publish_take_longest_wait(c->publish, c->index);
    log_event(LOG_NOTICE, "roll.started", LOG_KV({"cluster", c->conf.name}), 1,
              "restarting %d nodes, one after the other", plan.n);
    cluster_mark_dirty(c);
}

static void on_limits(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    if (!c->roll || c->roll->serial != q->serial)
        return;
    /* A role that may not read the files has to do with pending_restart. */
    if (!e->code || strcmp(e->sqlstate, "42501") == 0)
        roll_plan_parse_limits(e->code ? "" : q->answer, &c->roll->limits[q->node]);
    limits_read(c);
}

static void on_preflight(const struct preflight_request *q, const struct preflight_result *found)
{
    struct cluster *c = q->c;
    if (!c->roll || c->roll->serial != q->serial)
        return;
    c->roll->preflight = *found;
    limits_read(c);
}

void cluster_roll_start(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                        void *arg)
{
    struct err e = {0};
    const char *why = c->roll ? "a roll is under way: tanist cancel ends it" : forbidden(c);
    if (why) {
        err_set(&e, ERR_REFUSED, "%s", why);
        done(arg, &e, "");
        return;
    }
    struct cluster_roll *r = calloc(1, sizeof(*r));
    BUG_ON(!r);
    r->dry_run = cmd->dry_run;
    r->repeats = cmd->repeats_on != 0;
    r->done = done;
    r->arg = arg;
    r->serial = cluster_random();
    r->n_names = configured_nodes(c);
    /* The extra one keeps an answer that comes at once from ending the command within this loop. */
    r->reading = 1;
    c->roll = r;
    for (int i = 0; i < r->n_names; i++) {
        str_copy(r->names[i], sizeof(r->names[i]), cluster_node_name(c, i));
        r->limits[i].unanswered = true;
        if (c->view.nodes[i].health.verdict != HEALTH_OK)
            continue;
        r->reading++;
        cluster_sql(c, &(struct cluster_sql){.kind = FX_STATEMENT,
                                             .statement = ROLL_LIMITS_SQL,
                                             .node = i,
                                             .timeout = SHORT_TIMEOUT,
                                             .serial = r->serial,
                                             .done = on_limits});
    }
    r->reading++;
    cluster_preflight(
        c, c->topo.writer,
        (struct preflight_request){.switchover = true, .serial = r->serial, .done = on_preflight});
    limits_read(c);
}
