/* `tanist roll` with a changed limit: its shell, as cluster_roll.c, and the rules that concern it. */
#include "replication/base/str.h"
#include "manager.h"

/* By the seed and not by chance, so that other runs stay as they were. */
void sim_roll_init(struct sim *s)
{
    if (s->seed % 4 != 0 || s->decide.mode == FAILOVER_FOLLOW)
        return;
    s->roll_at = (usec_t)(3 + s->seed / 12 % 20) * SIM_SEC;
    s->roll_limit = 4 + (uint32_t)(s->seed / 4 % 3);
    s->failover.step_down = STEP_DOWN_STOP;
    for (int i = 0; i < s->n_nodes; i++)
        s->nodes[i].limit = 5;
}

static void begin(struct sim *s, struct sim_daemon *d)
{
    struct roll_limits limits[SIM_NODES_MAX];
    struct roll_plan plan;
    struct err e = {0};
    const struct roll_facts facts = {.view = &d->m.view,
                                     .primary = d->m.topology.writer,
                                     .quorum = &s->quorum,
                                     .limits = limits};
    for (int i = 0; i < s->n_nodes; i++)
        limits[i] = (struct roll_limits){.known = s->bug != SIM_BUG_ROLL_ANY_ORDER,
                                         .next = {s->roll_limit}};
    if (roll_plan_make(&facts, &plan, &e) != 0)
        return;
    sim_trace(s, "a roll begins: order %d, limit %u", plan.order, s->roll_limit);
    roll_start(&d->m.roll, &plan, sim_manager_now(s, d));
    s->roll_at = 0;
}

/* A fault may do the same to a roll, so the rules hold only while the manager's view is true. */
static void check_restart(struct sim *s, const struct sim_daemon *d, int i)
{
    const struct sim_node *n = &s->nodes[i], *primary = &s->nodes[d->m.roll.primary];
    const struct quorum_config *c = quorum_newest(&sim_record(s)->quorum);
    if (n->recovery && n->streaming && !primary->recovery && s->roll_limit < primary->limit)
        sim_check_fail(s, "a roll restarts no replica with a lower limit than the primary's",
                       "node %d", i);
    for (int j = 0; j < s->n_nodes; j++)
        if (!n->recovery && j != i && s->nodes[j].limit < s->roll_limit &&
            !(d->m.roll.plan.absent & BIT(j)))
            sim_check_fail(s, "a roll raises a limit on the replicas first", "node %d", j);
    if (n->recovery && c && c->k && (quorum_members(c, &s->names) & BIT(i)) &&
        sim_record(s)->quorum.n == 1 && c->n == c->k && !s->quorum.yield_after)
        sim_check_fail(s, "a roll restarts no replica that commits wait for", "node %d", i);
}

static void restart(struct sim *s, const struct sim_daemon *d, int i, struct err *e)
{
    if (!s->nodes[i].up || s->nodes[i].frozen || s->cut[sim_manager_end(d->index)][i]) {
        err_set(e, ERR_IO, "unreachable");
        return;
    }
    check_restart(s, d, i);
    sim_trace(s, "the roll restarts node %d", i);
    sim_pg_crash(s, i);
    s->nodes[i].limit = s->roll_limit;
    sim_pg_start(s, i);
}

static struct roll_input input(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    const struct decide_memory *memory = sim_memory(s, d);
    const struct quorum_look l = {
        .view = &m->view, .writer = m->kept, .policy = &s->quorum, .now = sim_manager_now(s, d)};
    struct roll_input in = {
        .view = &m->view,
        .primary = failover_running(&m->run) ? -1 : view_find(&m->view, memory->writer),
        .serves = m->topology.writer >= 0,
        .held = m->topology.writer < 0 && sim_manager_workers_drained(d, m->topology.epoch) &&
                sim_member_all_drained(s, d),
        .published = true,
        .quorum_safe = quorum_safe(&memory->quorum, &m->watch, &l) == QUORUM_OK,
        .now = l.now,
    };
    for (int k = 0; k < memory->quorum.n; k++)
        in.members |= quorum_members(&memory->quorum.c[k], &m->view);
    return in;
}

/* The old primary starts with the new limit, too. */
static void await_switchover(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    struct err e = {0};
    if (s->nodes[m->roll.primary].stopped)
        s->nodes[m->roll.primary].limit = s->roll_limit;
    if (m->switchover_wanted || failover_running(&m->run))
        return;
    if (m->topology.writer == m->roll.primary)
        err_set(&e, ERR_REFUSED, "aborted");
    roll_task_ended(&m->roll, &m->view, &e);
}

void sim_roll_tick(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    struct err e = {0};
    if (sim_member_authority(s, d) != AUTHORITY_HELD || s->healed || s->store_only ||
        s->layout.zones_only)
        m->roll.state = ROLL_OVER;
    else if (s->roll_at && s->now >= s->roll_at && m->topology.writer >= 0 && m->topology.version &&
             !failover_running(&m->run))
        begin(s, d);
    if (m->roll.state == ROLL_SWITCHING && m->roll.task_runs)
        await_switchover(s, d);
    if (m->roll.state != ROLL_OVER && !m->view.tilt) {
        const struct roll_input in = input(s, d);
        const enum roll_task task = roll_step(&m->roll, &in);
        if (task == ROLL_TASK_RESTART)
            restart(s, d, roll_node(&m->roll), &e);
        if (task == ROLL_TASK_SWITCHOVER)
            m->switchover_wanted = true;
        else if (task != ROLL_TASK_NONE && task != ROLL_TASK_WAKE)
            roll_task_ended(&m->roll, &m->view, &e);
        if (m->roll.state == ROLL_OVER)
            sim_trace(s, "the roll is over: %s", m->roll.why.code ? m->roll.why.text : "done");
    }
    (void)roll_drain(&m->view, roll_drained_node(&m->roll));
}
