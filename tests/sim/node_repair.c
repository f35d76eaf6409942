/* Seeds in which node_command brings the nodes back, and a fault's end only starts the machine: the shell as in
 * cluster_node_repair.c, a model of the program, and the rules that concern them. */
#include <string.h>

#include "manager.h"

static uint32_t below(struct sim *s, uint32_t n)
{
    return prng_below(&s->repair.prng, n);
}

static bool goes_wrong(struct sim *s, uint32_t percent)
{
    return !s->healed && below(s, 100) < percent;
}

/* By a generator of its own: other seeds give the run that they always gave. */
void sim_node_repair_init(struct sim *s)
{
    prng_init(&s->repair.prng, s->seed ^ UINT64_C(0x726570616972));
    const bool wanted = below(s, 100) < 25 || s->bug == SIM_BUG_START_RACES ||
                        s->bug == SIM_BUG_START_REPLACED || s->bug == SIM_BUG_CLONE_RUNNING;
    s->repair.on = wanted && s->decide.mode != FAILOVER_FOLLOW && !s->layout.zones_only &&
                   !s->roll_limit && s->found < 0;
    s->repair.strike_at = (4 + (usec_t)below(s, 20)) * SIM_SEC;
}

void sim_node_repair_boot(struct sim *s, int i)
{
    s->nodes[i].dead_host = false;
    if (!s->repair.on || ((s->by_hand >> i) & 1) || goes_wrong(s, 30))
        sim_pg_start(s, i);
}

/* ---- the program ---- */

static bool works(const struct sim_node *n)
{
    return n->up && !n->frozen && !n->starting;
}

/* A command that outlives its leader comes too late for these rules. Only its own guards and the fence remain. */
static bool is_current(const struct sim *s, const struct sim_daemon *d, const struct sim_job *j)
{
    return d->m.boot == j->boot && !d->stopped && !s->clock_stood &&
           sim_member_authority(s, d) == AUTHORITY_HELD;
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
    const struct sim_job *j = &s->repair.jobs[d->index][i];
    if (n->timeline != j->step.timeline || (n->recovery && !n->stopped))
        return NODE_RESULT_REFUSED;
    if (n->up)
        return NODE_RESULT_DONE;
    const struct decide_memory *m = sim_record(s);
    const char *entitled = m->target[0] ? m->target : m->writer;
    if (is_current(s, d, j) &&
        (failover_running(&d->m.run) || strcmp(entitled, s->names.nodes[i].name) != 0))
        sim_check_fail(s, "node_command starts no second primary", "node %d beside %s", i,
                       entitled);
    n->recovery = false;
    sim_pg_start(s, i);
    return NODE_RESULT_DONE;
}

static enum node_result start_replica(struct sim *s, int i)
{
    if (s->nodes[i].up)
        return s->nodes[i].recovery ? NODE_RESULT_DONE : NODE_RESULT_REFUSED;
    make_standby(s, i);
    sim_pg_start(s, i);
    return NODE_RESULT_DONE;
}

static void check_replaceable(struct sim *s, int i)
{
    if (!s->nodes[i].recovery && strcmp(sim_record(s)->writer, s->names.nodes[i].name) == 0)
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
        sim_pg_start(s, i);
        return NODE_RESULT_DONE;
    }
    check_replaceable(s, i);
    make_standby(s, i);
    if (n->timeline == p->timeline || goes_wrong(s, 15))
        return NODE_RESULT_NEEDS_COPY;
    sim_pg_rebuild(s, i, primary);
    return NODE_RESULT_DONE;
}

/* The copy has the primary's WAL up to its own end, which is some time before it takes the place of the old data. */
static enum node_result clone_node(struct sim *s, int i, const struct sim_job *j)
{
    struct sim_node *n = &s->nodes[i];
    if (s->nodes[j->step.primary].branch != j->branch)
        return NODE_RESULT_FAILED;
    check_replaceable(s, i);
    if (n->app && n->branch == j->branch && n->flush > j->lsn && !j->overtaken)
        sim_check_fail(s, "a new copy has all that the node has confirmed", "node %d", i);
    if (j->overtaken)
        return NODE_RESULT_FAILED;
    sim_pg_rebuild(s, i, j->step.primary);
    n->flush = n->replay = j->lsn;
    return NODE_RESULT_DONE;
}

static enum node_result act(struct sim *s, struct sim_daemon *d, int i)
{
    const struct sim_job *j = &s->repair.jobs[d->index][i];
    const struct sim_node *n = &s->nodes[i];
    const int end = sim_manager_end(d->index), primary = j->step.primary;
    if (n->dead_host || n->frozen || s->cut[end][i] || s->cut[i][end] || goes_wrong(s, 5))
        return NODE_RESULT_AGAIN;
    if (n->timeline > j->step.timeline)
        return NODE_RESULT_REFUSED;
    if (j->step.action == NODE_ACTION_START_PRIMARY)
        return start_primary(s, d, i);
    if (j->step.action == NODE_ACTION_START_REPLICA)
        return start_replica(s, i);
    if (j->step.action == NODE_ACTION_STOP) {
        if (s->bug != SIM_BUG_CLONE_RUNNING)
            make_standby(s, i);
        return NODE_RESULT_DONE;
    }
    const struct sim_node *p = &s->nodes[primary];
    if (!works(p) || p->recovery || p->read_only || s->cut[i][primary] || s->cut[primary][i])
        return NODE_RESULT_AGAIN;
    if (n->timeline > p->timeline)
        return NODE_RESULT_REFUSED;
    if (j->step.action == NODE_ACTION_DISCARD)
        return n->streaming ? NODE_RESULT_DONE : NODE_RESULT_AGAIN;
    return j->step.action == NODE_ACTION_CLONE ? clone_node(s, i, j) : rewind_node(s, i, primary);
}

/* ---- the shell ---- */

static struct node_repair_facts facts_of(struct sim *s, struct sim_daemon *d, int node)
{
    static struct decide_memory misled;
    const struct sim_manager *m = &d->m;
    const bool waits = failover_state_of(&m->run) == FAILOVER_WAITING;
    const bool works_now = failover_running(&m->run) || m->prepare.deadline;
    struct node_repair_facts f = {.view = &m->view,
                                  .memory = sim_memory(s, d),
                                  .decision = &m->decision,
                                  .quorum = s->quorum,
                                  .run = waits       ? NODE_REPAIR_RUN_WAITS
                                         : works_now ? NODE_REPAIR_RUN_WORKS
                                                     : NODE_REPAIR_NO_RUN,
                                  .automatic_rebuild = true,
                                  .now = sim_manager_now(s, d)};
    if (s->bug == SIM_BUG_START_REPLACED && node == view_find(&s->names, f.memory->writer)) {
        misled = *f.memory;
        misled.target[0] = '\0';
        f.memory = &misled;
    }
    return f;
}

static void begin(struct sim *s, struct sim_daemon *d, int i, const struct node_repair_step *step)
{
    struct sim_job *j = &s->repair.jobs[d->index][i];
    const bool slow = below(s, step->action == NODE_ACTION_START_PRIMARY ? 2 : 4) == 0;
    const usec_t takes = (20 + (usec_t)below(s, slow ? 5000 : 500)) * SIM_MS;
    *j = (struct sim_job){.step = *step, .boot = d->m.boot, .at = s->now + takes};
    if (step->primary >= 0) {
        j->branch = s->nodes[step->primary].branch;
        j->lsn = s->nodes[step->primary].flush;
    }
    j->was_up = s->nodes[i].up;
    sim_trace(s, "node_command %s%s on %d", node_report_action_name(step->action),
              step->action == NODE_ACTION_START_PRIMARY ? " primary" : "", i);
}

void sim_node_repair_decide(struct sim *s, struct sim_daemon *d)
{
    if (!s->repair.on)
        return;
    const bool leads = sim_member_authority(s, d) == AUTHORITY_HELD;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct node_repair_facts f = facts_of(s, d, i);
        struct node_repair *r = &d->m.repairs[i];
        struct node_repair_step step = {.cancel = "another member leads"};
        if (leads)
            step = node_repair_next(r, &f, i);
        if (step.cancel && node_repair_running(r) && s->bug != SIM_BUG_START_RACES) {
            s->repair.jobs[d->index][i].step.action = NODE_ACTION_NONE;
            node_repair_ended(r, NODE_RESULT_FAILED, step.cancel, f.now);
        }
        if (!leads && !node_repair_running(r))
            *r = (struct node_repair){0};
        if (step.action != NODE_ACTION_NONE)
            begin(s, d, i, &step);
    }
}

bool sim_node_repair_holds(const struct sim *s, const struct sim_daemon *d)
{
    for (int i = 0; s->repair.on && s->bug != SIM_BUG_START_RACES && i < s->n_nodes; i++)
        if (node_repair_starts_primary(&d->m.repairs[i], sim_manager_now(s, d)))
            return true;
    return false;
}

static void advance(struct sim *s, struct sim_daemon *d, int i)
{
    struct sim_job *j = &s->repair.jobs[d->index][i];
    if (j->step.action == NODE_ACTION_NONE)
        return;
    /* The program's lock and the stopped service keep others from starting a node during its copy. */
    j->overtaken |= s->nodes[i].up && !(j->was_up && s->bug == SIM_BUG_CLONE_RUNNING);
    if (!j->result && s->now >= j->at) {
        j->result = act(s, d, i);
        sim_trace(s, "node_command on %d ends with %d", i, (int)j->result);
    }
    if (!j->result || (d->stopped && d->m.boot == j->boot))
        return;
    j->step.action = NODE_ACTION_NONE;
    if (d->m.boot == j->boot)
        node_repair_ended(&d->m.repairs[i], j->result, j->result == NODE_RESULT_DONE ? "" : "no",
                          sim_manager_now(s, d));
}

static void ask_for_rebuild(struct sim *s)
{
    struct sim_daemon *d = sim_decider(s);
    struct err e = {0};
    const int i = (int)below(s, (uint32_t)s->n_nodes);
    const struct node_repair_facts f = facts_of(s, d, i);
    if (d->m.alive && !d->stopped && node_repair_rebuild(&d->m.repairs[i], &f, i, &e) == 0)
        sim_trace(s, "node %d is to be rebuilt", i);
}

/* The machines return one by one. The daemon may be on one of them. */
static void lose_power(struct sim *s)
{
    sim_trace(s, "all machines lose power");
    for (int i = 0; i < s->n_nodes; i++) {
        sim_pg_crash(s, i);
        s->nodes[i].dead_host = true;
        s->repair.boot_at[i] = s->now + (200 + (usec_t)below(s, 6000)) * SIM_MS;
    }
    if (below(s, 2))
        sim_faults_crash(s, sim_decider(s));
}

/* From time to time, and more often during a promotion. */
static void strike(struct sim *s)
{
    const bool promotes = failover_state_of(&sim_decider(s)->m.run) == FAILOVER_PROMOTING;
    if (s->now < s->repair.strike_at && !(promotes && below(s, 100) < 2))
        return;
    s->repair.strike_at = s->now + (5 + (usec_t)below(s, 20)) * SIM_SEC;
    if (promotes || below(s, 2))
        lose_power(s);
    else
        ask_for_rebuild(s);
}

void sim_node_repair_tick(struct sim *s)
{
    if (!s->repair.on)
        return;
    if (!s->healed && !s->store_only)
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
        if (i != w && works(&s->nodes[w]) && !s->nodes[w].recovery &&
            n->timeline <= s->nodes[w].timeline && !(works(n) && n->recovery && n->streaming))
            return i;
    }
    return -1;
}
