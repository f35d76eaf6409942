/* node_command: a model of the program behind action/node_command.h, and the rules that concern it.
 * In some seeds a fault's end only starts the machine, and the program has to bring the node back. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sim.h"

static uint32_t below(struct sim *s, uint32_t n)
{
    return prng_below(&s->repair.prng, n);
}

static bool goes_wrong(struct sim *s, uint32_t percent)
{
    return !s->healed && !s->script.scenario && below(s, 100) < percent;
}

/* By a generator of its own: other seeds give the run that they always gave. */
void sim_node_repair_init(struct sim *s)
{
    prng_init(&s->repair.prng, s->seed ^ UINT64_C(0x726570616972));
    const bool wanted = below(s, 100) < (s->power.step ? 75 : 25) ||
                        s->bug == SIM_BUG_START_RACES || s->bug == SIM_BUG_START_REPLACED ||
                        s->bug == SIM_BUG_CLONE_RUNNING;
    s->repair.alone = wanted && !(sim_bug_needs(s->bug) & NEEDS_NO_STOP) &&
                      s->mode != FAILOVER_FOLLOW && !s->layout.zones_only && !s->roll_limit &&
                      s->found < 0;
    s->repair.on = s->repair.alone || s->history.on || s->power.step ||
                   (s->step_down == STEP_DOWN_STOP && s->mode != FAILOVER_FOLLOW);
    s->repair.strike_at = (4 + (usec_t)below(s, 20)) * SIM_SEC;
}

void sim_node_repair_boot(struct sim *s, int i)
{
    s->nodes[i].dead_host = false;
    if (!s->repair.alone || ((s->by_hand >> i) & 1) || goes_wrong(s, 30))
        sim_pg_start(s, i);
}

/* ---- the program ---- */

static bool works(const struct sim_node *n)
{
    return n->up && !n->frozen && !n->starting;
}

/* A command that outlives its leader comes too late for these rules. Only its own guards and the fence remain. */
static bool is_current(const struct sim *s, const struct sim_daemon *d,
                       const struct node_command *j)
{
    return d->boot == j->boot && !d->stopped && !s->clock_stood && sim_daemon_leads(d) &&
           !sim_sites_is_outdated(s, d);
}

static void make_standby(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    if (n->up)
        sim_pg_crash(s, i);
    if (n->recovery)
        return;
    n->recovery = n->stopped = true;
    n->replay = n->flush;
    n->upstream = -1;
    n->use_slot = false;
    n->app = 0;
}

static enum node_result start_primary(struct sim *s, struct sim_daemon *d, int i)
{
    struct sim_node *n = &s->nodes[i];
    const struct node_command *j = &s->repair.jobs[d->index][i];
    if (n->timeline != j->timeline || (n->recovery && !n->stopped))
        return NODE_RESULT_REFUSED;
    if (n->up)
        return NODE_RESULT_DONE;
    const struct decide_memory *m = sim_record(s);
    const char *entitled = m->target[0] ? m->target : m->writer;
    if (is_current(s, d, j) &&
        (failover_running(&d->cluster->failover) || strcmp(entitled, s->names.nodes[i].name) != 0))
        sim_check_fail(s, "node_command starts no second primary", "node %d beside %s", i,
                       entitled);
    n->recovery = false;
    sim_pg_start(s, i);
    return NODE_RESULT_DONE;
}

static enum node_result start_replica(struct sim *s, int i, const struct node_command *j)
{
    const struct sim_node *n = &s->nodes[i];
    if (!n->recovery && (n->up || n->timeline == j->timeline))
        return NODE_RESULT_REFUSED;
    if (n->up)
        return NODE_RESULT_DONE;
    make_standby(s, i);
    sim_pg_start(s, i);
    return NODE_RESULT_DONE;
}

/* A daemon goes on without a journal that it cannot write. The primary is then the announced one. */
static void check_replaceable(struct sim *s, int i)
{
    const struct sim_daemon *d = &s->daemons[0];
    const bool unrecorded = !s->store.on && d->alive && d->cluster->journal.broken;
    const bool is_primary = unrecorded ? s->check.newest_writer == i
                                       : strcmp(sim_record(s)->writer, s->names.nodes[i].name) == 0;
    if (!s->nodes[i].recovery && is_primary && !(s->sites.abandoned & BIT(i)))
        sim_check_fail(s, "the primary is never rewound or copied over", "node %d", i);
}

static enum node_result rewind_node(struct sim *s, int i, int primary)
{
    struct sim_node *n = &s->nodes[i];
    const struct sim_node *p = &s->nodes[primary];
    if (n->recovery && sim_pg_has(p, n->branch, n->flush)) {
        if (n->upstream != primary) {
            n->streaming = n->use_slot = n->leaving = false;
            n->app = n->confirmed = 0;
            n->upstream = primary;
        }
        n->read_only = false;
        sim_pg_start(s, i);
        return NODE_RESULT_DONE;
    }
    check_replaceable(s, i);
    /* A twin stays a primary, unless it runs behind a fence. */
    if (!n->recovery && n->timeline == p->timeline && !(n->up && n->read_only))
        return n->up ? NODE_RESULT_REFUSED : NODE_RESULT_NEEDS_COPY;
    make_standby(s, i);
    if (n->timeline == p->timeline || goes_wrong(s, 15))
        return NODE_RESULT_NEEDS_COPY;
    sim_history_check_removal(s, i);
    sim_pg_rebuild(s, i, primary);
    return NODE_RESULT_DONE;
}

/* The copy has the primary's WAL up to its own end, which is some time before it takes the place of the old data. */
static enum node_result clone_node(struct sim *s, int i, const struct node_command *j)
{
    struct sim_node *n = &s->nodes[i];
    if (s->nodes[j->primary].branch != j->branch)
        return NODE_RESULT_FAILED;
    check_replaceable(s, i);
    if (n->app && n->branch == j->branch && n->flush > j->lsn && !j->overtaken)
        sim_check_fail(s, "a new copy has all that the node has confirmed", "node %d", i);
    if (j->overtaken)
        return NODE_RESULT_FAILED;
    sim_history_check_removal(s, i);
    sim_pg_rebuild(s, i, j->primary);
    n->flush = n->replay = j->lsn;
    return NODE_RESULT_DONE;
}

static enum node_result restart_node(struct sim *s, const struct sim_daemon *d, int i)
{
    if (!s->nodes[i].up)
        return NODE_RESULT_REFUSED;
    sim_pg_crash(s, i);
    sim_roll_take_limit(s, d, i);
    sim_pg_start(s, i);
    return NODE_RESULT_DONE;
}

static enum node_result act_in_switchover(struct sim *s, struct sim_daemon *d, int i)
{
    struct node_command *j = &s->repair.jobs[d->index][i];
    if (j->action != NODE_ACTION_STOP)
        return sim_stop_undo(s, i, j->primary) ? NODE_RESULT_DONE : NODE_RESULT_FAILED;
    j->checkpoint = sim_stop_primary(s, i);
    if (!j->checkpoint)
        return NODE_RESULT_FAILED;
    sim_roll_take_limit(s, d, i);
    return NODE_RESULT_DONE;
}

static enum node_result act(struct sim *s, struct sim_daemon *d, int i)
{
    const struct node_command *j = &s->repair.jobs[d->index][i];
    const struct sim_node *n = &s->nodes[i];
    const int end = sim_manager_end(d->index), primary = j->primary;
    if (n->dead_host || n->frozen || s->cut[end][i] || s->cut[i][end] || goes_wrong(s, 5))
        return NODE_RESULT_AGAIN;
    if (j->action == NODE_ACTION_STATUS)
        return NODE_RESULT_DONE;
    const bool is_copy = j->action != NODE_ACTION_START_REPLICA;
    const bool any_timeline =
        j->abandoned && (n->recovery || (is_copy && (!n->up || n->read_only)));
    if (n->timeline > j->timeline && !any_timeline)
        return NODE_RESULT_REFUSED;
    if (j->of_run)
        return act_in_switchover(s, d, i);
    if (j->action == NODE_ACTION_RESTART)
        return restart_node(s, d, i);
    if (j->action == NODE_ACTION_START_PRIMARY)
        return start_primary(s, d, i);
    if (j->action == NODE_ACTION_START_REPLICA)
        return start_replica(s, i, j);
    if (j->action == NODE_ACTION_STOP) {
        if (s->bug != SIM_BUG_CLONE_RUNNING)
            make_standby(s, i);
        return NODE_RESULT_DONE;
    }
    const struct sim_node *p = &s->nodes[primary];
    if (!works(p) || p->recovery || p->read_only || s->cut[i][primary] || s->cut[primary][i])
        return NODE_RESULT_AGAIN;
    if (n->timeline > p->timeline && !any_timeline)
        return NODE_RESULT_REFUSED;
    if (j->action == NODE_ACTION_DISCARD)
        return n->streaming ? NODE_RESULT_DONE : NODE_RESULT_AGAIN;
    return j->action == NODE_ACTION_CLONE ? clone_node(s, i, j) : rewind_node(s, i, primary);
}

/* ---- its calls ---- */

static usec_t duration_of(struct sim *s, const struct node_command *j)
{
    if (j->of_run || j->action == NODE_ACTION_STATUS || j->action == NODE_ACTION_RESTART)
        return (usec_t)below(s, 100) * SIM_MS;
    const bool slow = below(s, j->action == NODE_ACTION_START_PRIMARY ? 2 : 4) == 0;
    return (20 + (usec_t)below(s, slow && !s->script.scenario ? 5000 : 500)) * SIM_MS;
}

WRAP(node_command_start);
struct node_command *__wrap_node_command_start(uv_loop_t *loop,
                                               const struct node_command_spec *spec,
                                               node_command_cb cb, void *arg, struct err *e)
{
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    const struct cluster *c = d->cluster;
    const int i = (int)spec->node.port - SIM_PORT;
    struct node_command *j = &s->repair.jobs[d->index][i];
    (void)loop;
    (void)e;
    *j = (struct node_command){
        .action = spec->action,
        .primary = spec->primary.name ? (int)spec->primary.port - SIM_PORT : -1,
        .timeline = spec->timeline,
        .abandoned = spec->abandoned,
        .of_run = c->failover.stop != STOP_NONE && c->failover.old_writer == i &&
                  !node_repair_running(&c->nodes[i]->repair) &&
                  spec->action != NODE_ACTION_STATUS && spec->action != NODE_ACTION_RESTART,
        .boot = d->boot,
        .done = cb,
        .arg = arg,
        .deadline = s->now + spec->timeout,
        .was_up = s->nodes[i].up};
    j->at = s->now + duration_of(s, j);
    sim_faults_order(s, i);
    if (j->primary >= 0) {
        j->branch = s->nodes[j->primary].branch;
        j->lsn = s->nodes[j->primary].flush;
    }
    sim_trace(s, "node_command %s%s on %d", node_report_action_name(j->action),
              j->action == NODE_ACTION_START_PRIMARY ? " primary" : "", i);
    sim_found_check_order(s, &(struct failover_effect){.node = i, .to = j->primary});
    sim_sites_check_order(s, d, &(struct failover_effect){.node = i, .to = j->primary});
    /* A rebuild goes on during a hold, up to the removal of the old data. A member that does not lead may ask for the status at any time
     * (doc/repair.md), which changes nothing. */
    const bool only_asks = j->action == NODE_ACTION_STATUS && sim_leader(s) != d;
    if (!node_repair_rebuilding(&c->nodes[i]->repair) && j->action != NODE_ACTION_DISCARD &&
        !only_asks)
        sim_hold_check_change(s, d, i, node_report_action_name(j->action));
    if (j->action == NODE_ACTION_RESTART)
        sim_roll_check_restart(s, d, i);
    return j;
}

/* The program says nothing before its end. */
WRAP(node_command_report);
const struct node_report *__wrap_node_command_report(const struct node_command *n)
{
    static const struct node_report nothing;
    (void)n;
    return &nothing;
}

static void report_result(const struct node_command *j, const struct sim_node *n)
{
    static struct node_report report;
    struct err e = {0};
    report.result = j->result;
    report.checkpoint = j->checkpoint;
    report.timeline = n->timeline;
    (void)str_copy(report.state, sizeof(report.state), n->up ? "running" : "stopped");
    (void)str_copy(report.role, sizeof(report.role), n->recovery ? "replica" : "primary");
    if (j->result != NODE_RESULT_DONE)
        err_set(&e, ERR_REFUSED, "result %d", (int)j->result);
    j->done(j->arg, &report, &e);
}

static void forget_call(void *arg)
{
    struct node_command j = *(const struct node_command *)arg;
    j.result = NODE_RESULT_FAILED;
    report_result(&j, &(struct sim_node){0});
}

/* The program of a daemon that has crashed goes on. */
WRAP(node_command_cancel);
void __wrap_node_command_cancel(struct node_command *n, const char *why)
{
    (void)why;
    struct sim_daemon *d = sim_current();
    if (!d->alive && !n->orphaned)
        sim_loop_close_later(d, forget_call, n);
    n->orphaned = !d->alive;
    if (d->alive && !n->result && sim_world->bug != SIM_BUG_START_RACES)
        n->result = NODE_RESULT_FAILED;
}

static void advance(struct sim *s, struct sim_daemon *d, int i)
{
    struct node_command *j = &s->repair.jobs[d->index][i];
    if (j->action == NODE_ACTION_NONE)
        return;
    s->who = d->index;
    /* The program's lock and the stopped service keep others from starting a node during its copy. */
    j->overtaken |= s->nodes[i].up && !(j->was_up && s->bug == SIM_BUG_CLONE_RUNNING);
    if (!j->result && s->now >= j->at) {
        j->result = j->at > j->deadline ? NODE_RESULT_FAILED : act(s, d, i);
        sim_trace(s, "node_command on %d ends with %d", i, (int)j->result);
    }
    if (!j->result || (d->stopped && d->boot == j->boot))
        return;
    const struct node_command ended = *j;
    j->action = NODE_ACTION_NONE;
    if (d->boot == ended.boot)
        report_result(&ended, &s->nodes[i]);
}

/* ---- faults ---- */

static void ask_for_rebuild(struct sim *s)
{
    struct sim_daemon *d = sim_operator_leader(s);
    const int i = (int)below(s, (uint32_t)s->n_nodes);
    if (d)
        sim_operator_rebuild(s, d, i);
}

void sim_node_repair_lose_power(struct sim *s)
{
    sim_trace(s, "all machines lose power");
    for (int i = 0; i < s->n_nodes; i++) {
        sim_pg_crash(s, i);
        s->nodes[i].dead_host = true;
        s->repair.boot_at[i] = s->now + (200 + (usec_t)below(s, 6000)) * SIM_MS;
    }
}

/* From time to time, and more often during a promotion. */
static void strike(struct sim *s)
{
    const bool promotes =
        failover_state_of(&sim_leader(s)->cluster->failover) == FAILOVER_PROMOTING;
    if (s->now < s->repair.strike_at && !(promotes && below(s, 100) < 2))
        return;
    s->repair.strike_at = s->now + (5 + (usec_t)below(s, 20)) * SIM_SEC;
    if (!promotes && below(s, 2)) {
        ask_for_rebuild(s);
        return;
    }
    sim_node_repair_lose_power(s);
    /* The daemon may be on one of the machines. */
    if (below(s, 2))
        sim_faults_crash(s, sim_leader(s));
}

void sim_node_repair_tick(struct sim *s)
{
    if (!s->repair.on)
        return;
    if (s->repair.alone && !s->healed && !s->store_only && !s->history.only && !s->power.step)
        strike(s);
    for (int i = 0; i < s->n_nodes; i++) {
        if (s->repair.boot_at[i] && s->now >= s->repair.boot_at[i]) {
            s->repair.boot_at[i] = 0;
            sim_node_repair_boot(s, i);
        }
        for (int d = 0; d < s->n_daemons; d++)
            advance(s, &s->daemons[d], i);
    }
}

/* ---- the end ---- */

/* A node of a later timeline than the primary's is left to an operator. */
int sim_node_repair_missing(struct sim *s)
{
    const int w = view_find(&s->names, sim_record(s)->writer);
    for (int i = 0; s->repair.on && w >= 0 && i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (i != w && i != s->found && works(&s->nodes[w]) && !s->nodes[w].recovery &&
            n->timeline <= s->nodes[w].timeline && !(works(n) && n->recovery && n->streaming))
            return i;
    }
    return -1;
}

void sim_node_repair_by_hand(struct sim *s)
{
    const int w = view_find(&s->names, sim_record(s)->writer);
    /* tanist starts no node before it has seen a primary. */
    for (int i = 0; w < 0 && i < s->n_nodes; i++)
        sim_pg_start(s, i);
    for (int i = 0; w >= 0 && !sim_record(s)->target[0] && i < s->n_nodes; i++)
        if (s->nodes[i].timeline > s->nodes[w].timeline)
            sim_pg_start(s, w);
    /* The target of an interrupted failover is still a replica, and no candidate any more. Status asks for the old primary. */
    const int target = view_find(&s->names, sim_record(s)->target);
    if (w >= 0 && target >= 0 && works(&s->nodes[target]) && s->nodes[target].recovery &&
        sim_leader(s)->cluster->decision.verdict == DECIDE_DOWN_NO_CANDIDATE)
        sim_pg_start(s, w);
}
