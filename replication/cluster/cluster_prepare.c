#include "cluster_prepare.h"

#include "cluster_action.h"
#include "cluster_failover.h"
#include "cluster_node_command.h"
#include "cluster_sql.h"
#include "cluster_warnings.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/roll_plan.h"

/* Between two extra probes of all nodes. */
static const usec_t PROBE_GAP = 20 * USEC_PER_MS;
/* An older preflight is repeated. */
static const usec_t PREFLIGHT_FRESH = 2 * USEC_PER_SEC;
static const usec_t CHECKPOINT_TIMEOUT = 600 * USEC_PER_SEC;
static const usec_t STATUS_TIMEOUT = 30 * USEC_PER_SEC;

static const char KEPT_WAL[] = "WAL that the old primary cannot archive before its restart is "
                               "moved to pg_wal/unarchived there: archive it by hand";

static bool restart_keeps_wal(const struct cluster *c)
{
    const struct archive_backlog *backlog = cluster_warnings_archive(c);
    return c->policy.failover.step_down == STEP_DOWN_SQL && backlog &&
           archive_backlog_is_late(backlog);
}

static const char *fate_of_old_primary(const struct cluster *c)
{
    if (c->policy.failover.step_down == STEP_DOWN_SQL)
        return "restarted as a replica (demote = sql)";
    if (c->policy.failover.step_down == STEP_DOWN_STOP)
        return "stopped cleanly, and started as a replica afterwards (node_command)";
    if (c->failover_conf.demote_command[0])
        return "fenced, then given to demote_command";
    return c->failover_conf.rejoin_command[0] ? "fenced, then given to rejoin_command"
                                              : "fenced until an operator rebuilds it";
}

void cluster_prepare_plan(const struct cluster *c, int primary, int next, struct strbuf *b)
{
    strbuf_addf(b, "the old primary would be %s\n", fate_of_old_primary(c));
    if (restart_keeps_wal(c))
        strbuf_addf(b, "%s\n", KEPT_WAL);
    if (primary < 0 || next < 0)
        return;
    if (c->policy.failover.step_down && roll_plan_limit_is_pending(&c->view.nodes[primary].obs))
        strbuf_addf(b,
                    "%s has a pending max_connections or the like, and does not start as a replica "
                    "with a lower one: use tanist roll\n",
                    cluster_node_name(c, primary));
    const struct view_node *n = &c->view.nodes[next];
    if (n->lag.known && n->lag.time > PREPARE_ROUND)
        strbuf_addf(b, "%s is %lld s behind in replay: writes go on until it has caught up\n",
                    n->name, (long long)(n->lag.time / USEC_PER_SEC));
    const uint64_t absent = c->policy.failover.step_down ? 0 : view_absent(&c->view, primary);
    for (int i = 0; i < c->view.n_nodes; i++)
        if ((absent >> i & 1) && !c->view.nodes[i].obs.receiver_slot[0])
            strbuf_addf(
                b,
                "%s does not answer. If it streams as a superuser and without a slot, stop %s "
                "before you start it, or it will need a rewind\n",
                cluster_node_name(c, i), cluster_node_name(c, primary));
}

void cluster_prepare_end(struct cluster *c, const char *why)
{
    const struct cluster_command command = c->preparing.command;
    struct err e = {0};
    if (!command.active)
        return;
    c->preparing.command.active = false;
    c->past.runs[true][false].n++;
    log_event(LOG_ERROR, "switchover.aborted",
              LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, c->topo.writer)},
                     {"from", c->preparing.primary},
                     {"result", failover_result_name(FAILOVER_KEPT)}),
              4, "nothing was promoted, and no write was held: %s", why);
    if (c->changes.own.state == CHANGE_PREPARING)
        cluster_changes_end(c, why);
    err_set(&e, cluster_authority(c) == AUTHORITY_HELD ? ERR_REFUSED : ERR_STATE, "aborted: %s",
            why);
    command.done(command.arg, &e, "");
}

static void wait_for_replica(struct cluster *c)
{
    struct cluster_preparing *p = &c->preparing;
    p->stage = PREPARING_REPLICA;
    p->probed_at = clock_now(c->clock);
    prepare_start(&p->wait, p->probed_at, c->policy.failover.catchup_timeout);
    cluster_probe_all(c);
}

static void preflight(struct cluster *c, int primary);

static void end_for_node_command(struct cluster *c, const char *trouble)
{
    struct err e = {0};
    err_set(&e, ERR_REFUSED, "node_command cannot stop %s (see tanist check --live): %s",
            c->preparing.primary, trouble);
    cluster_prepare_end(c, e.text);
}

static void on_status(struct cluster *c, int node, const struct node_report *r, const struct err *e)
{
    if (!c->preparing.command.active || c->preparing.stage != PREPARING_STATUS)
        return;
    if (e->code)
        end_for_node_command(c, e->text);
    else if (!node_report_runs_as_primary(r))
        end_for_node_command(c, "it finds no running primary there");
    else if (clock_now(c->clock) - c->preparing.preflight_at > PREFLIGHT_FRESH)
        preflight(c, node);
    else
        wait_for_replica(c);
}

/* A role that may not run CHECKPOINT only gets a longer pause. The status shows that node_command works before writes are held,
 * and opens the ssh connection that the stop uses. */
static void on_checkpoint(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    struct cluster_preparing *p = &c->preparing;
    const struct cluster_node_request r = {.action = NODE_ACTION_STATUS,
                                           .node = view_find(&c->view, p->primary),
                                           .primary = -1,
                                           .timeout = STATUS_TIMEOUT,
                                           .done = on_status};
    struct err why = {0};
    if (!p->command.active || p->serial != q->serial || r.node < 0)
        return;
    p->stage = PREPARING_STATUS;
    if (e->code == ERR_TIMEOUT)
        cluster_prepare_end(c, "the checkpoint of the primary did not end in time");
    else if (cluster_node_command(c, &r, &why) != 0)
        end_for_node_command(c, why.text);
}

/* The shutdown checkpoint has to write only what changes after this one. */
static void checkpoint(struct cluster *c)
{
    c->preparing.stage = PREPARING_CHECKPOINT;
    cluster_sql(c, &(struct cluster_sql){.kind = FX_CHECKPOINT,
                                         .node = c->topo.writer,
                                         .timeout = CHECKPOINT_TIMEOUT,
                                         .serial = c->preparing.serial,
                                         .done = on_checkpoint});
}

/* Why the wait has no meaning any more; NULL if it has. */
static const char *overtaken(const struct cluster *c)
{
    const struct cluster_preparing *p = &c->preparing;
    if (cluster_authority(c) != AUTHORITY_HELD || c->retired)
        return "another tanist is now the leader";
    if (c->policy.decide.mode == FAILOVER_FOLLOW)
        return "another manager changes this cluster";
    if (failover_running(&c->failover) || c->topo.writer < 0 ||
        view_find(&c->view, p->primary) != c->topo.writer)
        return "the primary was lost meanwhile";
    return p->named[0] && view_find(&c->view, p->named) < 0 ? "the named node was removed" : NULL;
}

static struct failover_request request_of(const struct cluster *c)
{
    const char *named = c->preparing.named;
    return (struct failover_request){.kind = FAILOVER_SWITCHOVER,
                                     .named = named[0] ? view_find(&c->view, named) : -1};
}

static void begin_preparing(struct cluster *c)
{
    const struct cluster_preparing *p = &c->preparing;
    log_event(LOG_NOTICE, "switchover.preparing",
              LOG_KV({"cluster", c->conf.name}, {"node", p->named[0] ? p->named : NULL}), 2,
              "waiting for %s to replay what %s has; writes go on",
              p->named[0] ? p->named : "a replica", p->primary);
    cluster_changes_begin(c, CHANGE_SWITCHOVER, p->primary);
    if (restart_keeps_wal(c))
        log_event(LOG_WARNING, "node.warning",
                  LOG_KV({"cluster", c->conf.name}, {"node", p->primary}, {"action", "restart"}), 3,
                  "%s", KEPT_WAL);
    if (c->policy.failover.step_down == STEP_DOWN_STOP)
        checkpoint(c);
    else
        wait_for_replica(c);
}

static void on_preflight(const struct preflight_request *r, const struct preflight_result *found)
{
    struct cluster *c = r->c;
    struct cluster_preparing *p = &c->preparing;
    struct candidate_list list;
    if (!p->command.active || p->serial != r->serial)
        return;
    if (overtaken(c)) {
        cluster_prepare_end(c, overtaken(c));
        return;
    }
    const struct failover_request request = request_of(c);
    (void)cluster_rank(c, &request, &list);
    const bool objects = cluster_preflight_judge(c, list.preferred, found,
                                                 p->command.accept_data_loss, &p->objection) != 0;
    p->preflight_at = clock_now(c->clock);
    p->watched = found->watched;
    if (p->stage == PREPARING_PREFLIGHT && objects) {
        /* Nothing has begun, so this is a refusal and no abort. */
        const struct err refusal = p->objection;
        p->command.active = false;
        p->command.done(p->command.arg, &refusal, found->report);
    } else if (p->stage == PREPARING_PREFLIGHT) {
        begin_preparing(c);
    } else if (objects) {
        cluster_prepare_end(c, p->objection.text);
    } else {
        wait_for_replica(c);
    }
}

static void preflight(struct cluster *c, int primary)
{
    struct cluster_preparing *p = &c->preparing;
    p->stage = p->stage == PREPARING_STATUS ? PREPARING_PREFLIGHT_AGAIN : PREPARING_PREFLIGHT;
    cluster_preflight(c, primary,
                      (struct preflight_request){.switchover = true,
                                                 .skips_tables = p->command.accept_data_loss,
                                                 .serial = p->serial,
                                                 .done = on_preflight});
}

int cluster_prepare_start(struct cluster *c, const struct failover_request *r,
                          const struct cluster_command *command, struct err *e)
{
    BUG_ON(r->kind != FAILOVER_SWITCHOVER);
    struct cluster_preparing *p = &c->preparing;
    if (p->command.active)
        return err_set(e, ERR_REFUSED, "a switchover is under way (waiting for a replica)");
    const int rc = cluster_run_check(c, r, e);
    if (rc != 0)
        return rc;
    *p = (struct cluster_preparing){.command = *command, .serial = p->serial + 1};
    str_copy(p->primary, sizeof(p->primary), cluster_node_name(c, c->topo.writer));
    str_copy(p->named, sizeof(p->named), r->named < 0 ? "" : cluster_node_name(c, r->named));
    preflight(c, c->topo.writer);
    return 0;
}

/* Returns those of the level replicas that would keep the logical slots. If none would, that is the objection. */
static uint64_t keep_slots(struct cluster *c, uint64_t level)
{
    static const struct preflight_result no_tables;
    struct cluster_preparing *p = &c->preparing;
    struct err e = {0};
    for (int i = 0; i < c->view.n_nodes; i++)
        if ((level & BIT(i)) &&
            cluster_preflight_judge(c, i, &no_tables, p->command.accept_data_loss, &e) != 0)
            level &= ~BIT(i);
    if (!level)
        p->objection = e;
    return level;
}

/* The switchover detaches the relay, so a remote candidate needs a stream of its own. Returns true
 * until it has one. */
static bool awaits_stream(struct cluster *c, int primary, int named)
{
    if (named < 0 || !view_is_remote(&c->view, primary, named))
        return false;
    if (c->repairs.busy & BIT(named))
        return true;
    if (view_upstream(&c->view, named) == primary)
        return false;
    if (!c->preparing.repointed && c->decision.kept == primary) {
        c->preparing.repointed = true;
        cluster_point_at_primary(c, named);
    }
    return true;
}

void cluster_prepare_tick(struct cluster *c)
{
    struct cluster_preparing *p = &c->preparing;
    if (!p->command.active)
        return;
    const char *why = overtaken(c);
    if (why) {
        cluster_prepare_end(c, why);
        return;
    }
    if (p->stage != PREPARING_REPLICA || c->view.tilt)
        return;
    const usec_t now = clock_now(c->clock);
    struct failover_request r = request_of(c);
    struct candidate_list list;
    struct err e = {0};
    const int primary = cluster_rank(c, &r, &list);
    if (awaits_stream(c, primary, r.named))
        list.n = 0;
    switch (prepare_step(&p->wait, &c->view, primary, &list, now)) {
    case PREPARE_READY:
        r.level = keep_slots(c, p->wait.level);
        if (!r.level)
            e = p->objection;
        else if (cluster_run_command(c, &r, &p->command, &e) == 0)
            p->command.active = false;
        break;
    case PREPARE_LATE:
        if (cluster_run_check(c, &r, &e) == 0)
            err_set(&e, ERR_REFUSED, "%s did not catch up in replay within catchup_timeout",
                    cluster_node_name(c, list.preferred));
        break;
    case PREPARE_WAIT:
        if (now - p->probed_at >= PROBE_GAP) {
            p->probed_at = now;
            cluster_probe_all(c);
        }
        cluster_decide_in(c, PROBE_GAP);
        return;
    }
    cluster_prepare_end(c, e.text);
}
