#include "cluster_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_adopt.h"
#include "cluster_collations_text.h"
#include "cluster_forwarded_command.h"
#include "cluster_failover.h"
#include "cluster_forget.h"
#include "cluster_dry_run.h"
#include "cluster_history.h"
#include "cluster_hold.h"
#include "cluster_prepare.h"
#include "cluster_publish.h"
#include "cluster_rebuild.h"
#include "cluster_roll.h"
#include "cluster_slots.h"
#include "cluster_site_boot.h"
#include "cluster_site_start.h"
#include "cluster_takeover.h"
#include "cluster_warnings.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/interrupted.h"
#include "cluster_node_command.h"

static const usec_t PLAN_LATE =
    60 * USEC_PER_SEC; /* a plan that could not begin for so long is given up */

#define RUN_KV(c)                 \
    {                             \
        "cluster", (c)->conf.name \
    }

/* Appends the plan, and returns its nodes. */
static struct cluster_dry_run candidates_text(struct cluster *c, const struct failover_request *r,
                                              struct strbuf *b)
{
    struct candidate_list list;
    const int writer = cluster_rank(c, r, &list), best = list.preferred;
    strbuf_addf(b, "writer now: %s\n", cluster_node_name(c, writer));
    if (best >= 0)
        strbuf_addf(b, "would promote: %s\n", cluster_node_name(c, best));
    if (best >= 0 && r->kind == FAILOVER_UNPLANNED && best != list.source)
        strbuf_addf(b, "it would first fetch what %s has\n", cluster_node_name(c, list.source));
    if (r->kind == FAILOVER_SWITCHOVER)
        cluster_prepare_plan(c, writer, best, b);
    cluster_dry_run_warn(c, r, best, b);
    cluster_collations_plan(c, best, b);
    cluster_slots_plan(c, writer, best, b);
    if (best >= 0)
        cluster_warnings_plan(c, b);
    for (int i = 0; i < list.n; i++)
        strbuf_addf(b, "  %d. %s  %llu bytes behind\n", i + 1, cluster_node_name(c, list.order[i]),
                    (unsigned long long)list.missing[list.order[i]]);
    for (int i = 0; i < c->view.n_nodes; i++) {
        if (list.reason[i] != CANDIDATE_OK)
            strbuf_addf(b, "  -  %s  %s\n", cluster_node_name(c, i),
                        candidate_reason_text(list.reason[i]));
    }
    /* The text is then the detail of an error, which is short. The reasons must not be cut off. */
    if (best < 0)
        cluster_warnings_plan(c, b);
    return (struct cluster_dry_run){
        .switchover = r->kind == FAILOVER_SWITCHOVER, .primary = writer, .next = best};
}

static void command_run(struct cluster *c, const struct manager_cmd *cmd, int named,
                        manager_done_cb done, void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    const struct failover_request r = {
        .kind = cmd->kind == MANAGER_SWITCHOVER ? FAILOVER_SWITCHOVER : FAILOVER_UNPLANNED,
        .named = named,
        /* A switchover never gives up a commit. */
        .accept_loss = cmd->accept_data_loss && cmd->kind == MANAGER_FAILOVER,
        .force = cmd->force && cmd->kind == MANAGER_FAILOVER,
    };
    strbuf_init(&b, text, sizeof(text));
    struct cluster_dry_run dry_run = candidates_text(c, &r, &b);
    if (c->policy.decide.mode == FAILOVER_FOLLOW) {
        err_set(&e, ERR_REFUSED, "failover.mode is follow: another manager changes this cluster");
    } else if (c->maintenance & MAINTENANCE_HOLD) {
        err_set(&e, ERR_REFUSED, "the cluster is on hold: run tanist hold off first");
    } else if (cluster_check_site(c, named, &e) != 0) {
        strbuf_reset(&b);
    } else if (r.kind == FAILOVER_UNPLANNED && c->policy.lacks_proof && !r.accept_loss) {
        if (cluster_run_check(c, &r, &e) == 0)
            err_set(&e, ERR_REFUSED,
                    "without quorum mode, the replicas may lack acknowledged commits: start the "
                    "primary, or use --accept-data-loss");
    } else if (cmd->dry_run) {
        if (cluster_run_check(c, &r, &e) == 0) {
            dry_run.accept_data_loss = cmd->accept_data_loss;
            dry_run.text = text;
            dry_run.done = done;
            dry_run.arg = arg;
            cluster_dry_run_finish(c, &dry_run);
            return;
        }
    } else {
        const struct cluster_command command = {.active = true,
                                                .kind = cmd->kind,
                                                .accept_data_loss = cmd->accept_data_loss,
                                                .done = done,
                                                .arg = arg};
        const int rc = r.kind == FAILOVER_SWITCHOVER ? cluster_prepare_start(c, &r, &command, &e)
                                                     : cluster_run_command(c, &r, &command, &e);
        if (rc == 0)
            return;
        /* The replicas may not have been pointed at the primary again yet. */
        if (cmd->repeats_on)
            e.code = ERR_AGAIN;
    }
    done(arg, &e, text);
}

static bool is_known(const struct cluster *c, const struct cluster_wait *w)
{
    const int n = topology_find(&c->topo, w->node);
    return n < 0 || (c->topo.nodes[n].drained == w->drained &&
                     publish_all_adopted(c->publish, c->index, c->topo.epoch));
}

static void answer_hold(struct cluster *c, struct cluster_wait *w)
{
    struct err e = {0};
    if (cluster_authority(c) != AUTHORITY_HELD)
        err_set(&e, ERR_STATE, "the leader has changed: run the command again");
    else if (w->drained != ((c->maintenance & MAINTENANCE_HOLD) != 0))
        err_set(&e, ERR_REFUSED, "another command has changed the hold meanwhile");
    else if (clock_now(c->clock) >= w->until)
        err_set(&e, ERR_TIMEOUT, "not all members have followed yet: see tanist status");
    else if (!cluster_hold_is_settled(c))
        return;
    const manager_done_cb done = w->done;
    w->done = NULL;
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    if (w->drained && !e.code)
        cluster_hold_describe(c, &b);
    done(w->arg, &e, text);
}

void cluster_answer_waits(struct cluster *c, const struct err *e)
{
    const struct err none = {0};
    for (int i = 0; i < CLUSTER_WAITS_MAX; i++) {
        const struct cluster_wait w = c->waits[i];
        if (w.done && !w.node[0] && !e) {
            answer_hold(c, &c->waits[i]);
            continue;
        }
        if (!w.done || (!e && !is_known(c, &w) && clock_now(c->clock) < w.until))
            continue;
        c->waits[i].done = NULL;
        const bool writer =
            w.drained && w.node[0] && topology_find(&c->topo, w.node) == c->topo.writer;
        w.done(w.arg, e ? e : &none,
               writer ? "no reads go there any more; it is the primary, so writes do until a "
                        "switchover\n"
                      : "");
    }
}

static struct cluster_wait *free_wait(struct cluster *c)
{
    for (int i = 0; i < CLUSTER_WAITS_MAX; i++)
        if (!c->waits[i].done)
            return &c->waits[i];
    return NULL;
}

static bool wait_for_workers(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                             void *arg)
{
    struct cluster_wait *w = free_wait(c);
    if (!w)
        return false;
    *w = (struct cluster_wait){.done = done,
                               .arg = arg,
                               .drained = cmd->kind == MANAGER_DRAIN,
                               .until = clock_now(c->clock) + USEC_PER_SEC};
    str_copy(w->node, sizeof(w->node), cmd->node);
    return true;
}

static void set_plan(struct cluster *c, const char *node, usec_t delay, bool accept_data_loss)
{
    c->scheduled.cmd = (struct manager_cmd){
        .kind = MANAGER_SWITCHOVER, .cluster = c->index, .accept_data_loss = accept_data_loss};
    str_copy(c->scheduled.cmd.node, sizeof(c->scheduled.cmd.node), node);
    c->scheduled.at = clock_now(c->clock) + delay;
    c->scheduled.wall = clock_wall() + delay;
}

static void log_plan(const struct cluster *c)
{
    char seconds[24];
    const usec_t left = c->scheduled.at - clock_now(c->clock);
    snprintf(seconds, sizeof(seconds), "%lld", left > 0 ? (long long)(left / USEC_PER_SEC) : 0LL);
    log_event(LOG_NOTICE, "switchover.planned",
              LOG_KV(RUN_KV(c), {"node", c->scheduled.cmd.node[0] ? c->scheduled.cmd.node : NULL},
                     {"in_s", seconds}),
              3, "a switchover begins in %s s", seconds);
}

static void forget_plan(struct cluster *c)
{
    struct err e = {0};
    c->scheduled.at = 0;
    (void)cluster_journal(c, &c->memory, &e);
}

/* Nobody looks any more at what was to happen then. */
static void miss_plan(struct cluster *c)
{
    forget_plan(c);
    log_event(LOG_ERROR, "switchover.missed", LOG_KV(RUN_KV(c)), 1,
              "the planned switchover is cancelled: at its time, and for a minute after it, tanist "
              "was not running or there was no primary");
}

void cluster_plan_take(struct cluster *c, const struct journal_record *r)
{
    if (!r->switchover_at)
        return;
    set_plan(c, r->switchover_to, r->switchover_at - clock_wall(), r->switchover_accepts_loss);
    c->scheduled.wall = r->switchover_at;
    if (c->scheduled.wall + PLAN_LATE < clock_wall())
        miss_plan(c);
    else
        log_plan(c);
}

/* A switchover for a later time, while its preflight runs. */
struct plan_request {
    struct manager_cmd cmd;
    usec_t given_at;
    manager_done_cb done;
    void *arg;
};

static void on_plan_preflight(const struct preflight_request *q,
                              const struct preflight_result *found)
{
    struct cluster *c = q->c;
    const struct plan_request p = *(struct plan_request *)q->arg;
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    free(q->arg);
    if (c->close.pending || c->member_status.parting || c->retired ||
        cluster_authority(c) != AUTHORITY_HELD) {
        err_set(&e, ERR_STATE, "the leader has changed: run the command again");
        p.done(p.arg, &e, "");
        return;
    }
    const struct failover_request r = {
        .kind = FAILOVER_SWITCHOVER, .named = p.cmd.node[0] ? view_find(&c->view, p.cmd.node) : -1};
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "planned: the switchover begins in %lld s (CANCEL cancels it)\n",
                (long long)(p.cmd.delay / USEC_PER_SEC));
    const int next = candidates_text(c, &r, &b).next;
    strbuf_adds(&b, found->report);
    if (c->policy.decide.mode == FAILOVER_FOLLOW) {
        err_set(&e, ERR_REFUSED, "failover.mode is follow: another manager changes this cluster");
    } else if (c->scheduled.at) {
        err_set(&e, ERR_REFUSED, "a switchover is planned already, in %lld s; run CANCEL first",
                (long long)((c->scheduled.at - clock_now(c->clock)) / USEC_PER_SEC));
    } else if (cluster_preflight_judge(c, next >= 0 ? next : r.named, found, p.cmd.accept_data_loss,
                                       &e) == 0) {
        set_plan(c, p.cmd.node, p.given_at + p.cmd.delay - clock_now(c->clock),
                 p.cmd.accept_data_loss);
        if (cluster_journal(c, &c->memory, &e) != 0)
            c->scheduled.at = 0;
        else
            log_plan(c);
    }
    p.done(p.arg, &e, e.code ? "" : text);
}

/* Nobody may be there to accept a loss at that time, so the operator learns of it now. */
static void plan(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done, void *arg)
{
    struct plan_request *p = malloc(sizeof(*p));
    BUG_ON(!p);
    *p = (struct plan_request){
        .cmd = *cmd, .given_at = clock_now(c->clock), .done = done, .arg = arg};
    cluster_preflight(
        c, c->topo.writer,
        (struct preflight_request){.switchover = true, .arg = p, .done = on_plan_preflight});
}

static void planned_done(void *arg, const struct err *e, const char *text)
{
    const struct cluster *c = arg;
    (void)text;
    if (e->code)
        log_event(LOG_ERROR, "switchover.refused", LOG_KV(RUN_KV(c)), 1,
                  "the planned switchover did not happen: %s", e->text);
}

void cluster_plan_due(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    if (!c->scheduled.at || now < c->scheduled.at)
        return;
    if (now - c->scheduled.at > PLAN_LATE) {
        miss_plan(c);
        return;
    }
    if (c->topo.writer < 0 && !failover_running(&c->failover))
        return; /* it has not been found yet, or is away for a moment */
    const struct manager_cmd cmd = c->scheduled.cmd;
    forget_plan(c);
    cluster_command(c, &cmd, planned_done, c);
}

static void cancel(struct cluster *c, manager_done_cb done, void *arg)
{
    struct err e = {0};
    if (cluster_roll_cancel(c)) {
        done(arg, &e, "the roll ends as soon as no node is being restarted\n");
        return;
    }
    const bool planned = c->scheduled.at != 0;
    if (!planned && !failover_running(&c->failover) && cluster_rebuild_cancel(c)) {
        done(arg, &e, "the rebuild is cancelled\n");
        return;
    }
    if (planned)
        forget_plan(c);
    if (planned)
        log_event(LOG_NOTICE, "switchover.canceled", LOG_KV(RUN_KV(c)), 1,
                  "the planned switchover was cancelled by command");
    else if (c->preparing.command.active)
        cluster_prepare_end(c, "canceled");
    else if (!failover_running(&c->failover))
        err_set(&e, ERR_REFUSED, "there is nothing to cancel");
    else if (!cluster_failover_cancel(c))
        err_set(&e, ERR_REFUSED, "a node is being promoted already, which cannot be canceled");
    const char *text =
        planned ? "the planned switchover is cancelled\n" : "the attempt is cancelled\n";
    done(arg, &e, e.code ? "" : text);
}

static void journal_work(struct cluster *c)
{
    struct err e = {0};
    (void)cluster_journal(c, &c->memory, &e);
    cluster_mark_dirty(c);
}

void cluster_paused(struct cluster *c, bool paused)
{
    const usec_t now = clock_now(c->clock);
    if (paused ? !planned_pause(&c->planned, now)
               : c->planned.state != PLANNED_PAUSED || !planned_resume(&c->planned, now))
        return;
    const char *effect = cluster_authority(c) == AUTHORITY_HELD
                             ? "no failover by itself until RESUME"
                             : "the leader still fails over and repairs nodes, unless you run "
                               "tanist maintenance on or tanist hold on";
    if (paused)
        log_event(LOG_NOTICE, "cluster.paused", LOG_KV(RUN_KV(c)), 1,
                  "everything is paused by command: %s", effect);
    else
        log_event(LOG_NOTICE, "cluster.resumed", LOG_KV(RUN_KV(c)), 1,
                  "by command: a primary that is away has a moment to come back");
    journal_work(c);
}

bool cluster_resume_left(struct cluster *c)
{
    if (c->planned.state != PLANNED_LEFT)
        return false;
    c->planned.state = PLANNED_PAUSED;
    cluster_paused(c, false);
    return true;
}

/* These commands name no node, and are needed when there is no leader. */
static bool is_for_any_member(const struct manager_cmd *cmd)
{
    return cmd->kind == MANAGER_FORGET || cmd->kind == MANAGER_TAKEOVER ||
           cmd->kind == MANAGER_SITE_START || cmd->kind == MANAGER_SITE_RELEASE;
}

static bool needs_leader(const struct manager_cmd *cmd)
{
    /* Only the leader knows whether it could promote. Other plans follow from what all members see. */
    if (cmd->dry_run && (cmd->kind == MANAGER_ROLL || cmd->kind == MANAGER_ADOPT))
        return false;
    return !is_for_any_member(cmd);
}

static int check_repeat(const struct cluster *c, const struct manager_cmd *cmd, struct err *e)
{
    if (!failover_running(&c->failover) &&
        interrupted_may_repeat(cmd->kind == MANAGER_FAILOVER, cmd->repeats_on, &c->memory,
                               c->decision.verdict))
        return 0;
    return err_set(e, ERR_AGAIN,
                   "the leader changed while the command ran, and the cluster has not settled: see "
                   "tanist status");
}

static int check_from(const struct cluster *c, const struct manager_cmd *cmd, struct err *e)
{
    if (!cmd->from[0] || strcmp(cmd->from, c->memory.writer) == 0)
        return 0;
    return err_set(e, ERR_REFUSED, "the primary is %s, not %s: nothing was done",
                   cluster_node_name(c, cluster_last_primary(c)), cmd->from);
}

static const char *what_holds_writes(const struct cluster *c)
{
    if (c->maintenance & MAINTENANCE_HOLD)
        return "writes still wait, and nothing is promoted, because the cluster is on hold: run "
               "tanist hold off when that work is done\n";
    return c->planned.state == PLANNED_PAUSED
               ? "writes still wait, because the leader is paused: run tanist resume there\n"
               : "";
}

static void set_maintenance(struct cluster *c, enum maintenance kind, bool on)
{
    if ((c->maintenance & kind) && !on && c->planned.state == PLANNED_NONE)
        (void)planned_resume(&c->planned, clock_now(c->clock));
    c->maintenance = on ? c->maintenance | kind : c->maintenance & ~(unsigned)kind;
    if (kind == MAINTENANCE_HOLD)
        log_event(LOG_NOTICE, on ? "cluster.hold.on" : "cluster.hold.off", LOG_KV(RUN_KV(c)), 1,
                  "by command");
    else
        log_event(LOG_NOTICE, on ? "cluster.maintenance.on" : "cluster.maintenance.off",
                  LOG_KV(RUN_KV(c)), 1, "by command");
}

static void set_hold(struct cluster *c, bool on, manager_done_cb done, void *arg)
{
    static const usec_t FOR_MEMBERS = 20 * USEC_PER_SEC;
    struct cluster_wait *w = free_wait(c);
    struct err e = {0};
    if (!w)
        err_set(&e, ERR_LIMIT, "too many commands are under way: try again");
    if (!w || (on && cluster_hold_check(c, &e) != 0)) {
        done(arg, &e, "");
        return;
    }
    set_maintenance(c, MAINTENANCE_HOLD, on);
    cluster_mark_dirty(c);
    if (cluster_journal(c, &c->memory, &e) != 0 && on && !c->coord) {
        set_maintenance(c, MAINTENANCE_HOLD, false);
        done(arg, &e, "");
        return;
    }
    *w = (struct cluster_wait){.done = done,
                               .arg = arg,
                               .drained = on,
                               .until = clock_now(c->clock) + c->policy.failover.drain_timeout +
                                        FOR_MEMBERS};
}

void cluster_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg)
{
    struct err e = {0};
    const int node = cmd->node[0] ? view_find(&c->view, cmd->node) : -1;
    if (cmd->node[0] && node < 0 && !is_for_any_member(cmd)) {
        err_set(&e, ERR_NOTFOUND, "cluster %s has no node %s", c->conf.name, cmd->node);
        done(arg, &e, "");
        return;
    }
    if (cluster_election_follows(&c->election) && needs_leader(cmd) &&
        cluster_election_admit(c, cmd, &e) != 0) {
        done(arg, &e, "");
        return;
    }
    if (c->coord && cluster_authority(c) != AUTHORITY_HELD && needs_leader(cmd)) {
        cluster_send_command(c, cmd, done, arg);
        return;
    }
    if ((cmd->repeats_on && check_repeat(c, cmd, &e) != 0) || check_from(c, cmd, &e) != 0) {
        done(arg, &e, "");
        return;
    }
    switch (cmd->kind) {
    case MANAGER_CANCEL:
        cancel(c, done, arg);
        return;
    case MANAGER_SWITCHOVER:
    case MANAGER_FAILOVER:
        if (cmd->kind == MANAGER_SWITCHOVER && cmd->delay > 0 && !cmd->dry_run)
            plan(c, cmd, done, arg);
        else
            command_run(c, cmd, node, done, arg);
        return;
    case MANAGER_TAKEOVER:
        cluster_takeover(c, cmd, done, arg);
        return;
    case MANAGER_SITE_START:
        cluster_site_start(c, cmd, done, arg);
        return;
    case MANAGER_SITE_RELEASE:
        cluster_site_boot_release(c, cmd, done, arg);
        return;
    case MANAGER_ROLL:
        cluster_roll_start(c, cmd, done, arg);
        return;
    case MANAGER_ADOPT:
        cluster_adopt_command(c, cmd, node, done, arg);
        return;
    case MANAGER_REBUILD:
    case MANAGER_REBUILD_WAIT:
        cluster_rebuild(c, cmd, done, arg);
        return;
    case MANAGER_HOLD_ON:
    case MANAGER_HOLD_OFF:
        set_hold(c, cmd->kind == MANAGER_HOLD_ON, done, arg);
        return;
    case MANAGER_FORGET:
        cluster_forget(c, cmd->node, done, arg);
        return;
    case MANAGER_DRAIN:
    case MANAGER_UNDRAIN:
        if (node < 0) {
            err_set(&e, ERR_INVALID, "name the node");
            break;
        }
        c->view.nodes[node].drained = cmd->kind == MANAGER_DRAIN;
        c->view.nodes[node].rolling = false;
        log_event(LOG_NOTICE, cmd->kind == MANAGER_DRAIN ? "node.drained" : "node.undrained",
                  LOG_KV(RUN_KV(c), {"node", cmd->node}), 2, "by command");
        break;
    case MANAGER_REINDEXED:
        cluster_collations_reindexed(c);
        break;
    case MANAGER_MAINTENANCE_ON:
    case MANAGER_MAINTENANCE_OFF:
        set_maintenance(c, MAINTENANCE_ON, cmd->kind == MANAGER_MAINTENANCE_ON);
        break;
    }
    if (!e.code) {
        struct err je = {0};
        (void)cluster_journal(c, &c->memory, &je);
        cluster_mark_dirty(c);
        if ((cmd->kind == MANAGER_DRAIN || cmd->kind == MANAGER_UNDRAIN) &&
            wait_for_workers(c, cmd, done, arg))
            return;
    }
    done(arg, &e, cmd->kind == MANAGER_MAINTENANCE_OFF ? what_holds_writes(c) : "");
}
