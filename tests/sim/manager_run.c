/* The shell of the failover machine: its effects, and what becomes of them. Follows cluster_failover.c. */
#include "replication/base/bug.h"
#include "manager.h"

#define JOURNAL_TIME SIM_MS

static struct failover_effects effects;

static struct failover_input input(struct sim *s, struct sim_daemon *d)
{
    return (struct failover_input){
        .view = &d->m.view,
        .topology = &d->m.topology,
        .policy = &s->failover,
        .authority = s->bug == SIM_BUG_OLD_LEADER_LEASE && failover_running(&d->m.run)
                         ? AUTHORITY_HELD
                         : sim_member_authority(s, d),
        .random = sim_id(s),
        .now = sim_manager_now(s, d),
    };
}

static void forget_awaited(struct sim_manager *m)
{
    for (int i = 0; m->awaited && i < m->n_actions; i++)
        if (m->actions[i].id == m->awaited)
            m->actions[i].id = 0;
    m->awaited = 0;
}

/* What was published meanwhile knows nothing of the run. */
static void take_step(struct sim_manager *m)
{
    const uint64_t epoch = m->memory.epoch;
    m->memory = m->run.memory;
    if (m->memory.epoch < epoch)
        m->memory.epoch = epoch;
}

static void journal(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx)
{
    struct sim_action *a = sim_action_new(s, d, fx, true);
    a->ok = !sim_chance(s, (uint32_t)s->journal_fail_percent);
    if (a->ok && s->bug != SIM_BUG_JOURNAL_LIES)
        d->durable = d->m.run.memory;
    if (s->store.on) { /* it is recorded for all, or the run ends with the leader lease */
        take_step(&d->m);
        d->durable = d->m.memory;
        for (int i = 0; i < d->m.n_actions;
             i++) /* an answer to an earlier step is none to this one */
            if (d->m.actions[i].fx.kind == FX_JOURNAL && &d->m.actions[i] != a)
                d->m.actions[i].id = 0;
        d->m.awaited = a->id;
        sim_run_recorded(s, d);
        return;
    }
    sim_action_push(s, d, a, SIM_EV_ACTION_BACK, JOURNAL_TIME);
}

void sim_run_recorded(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    if (!failover_running(&m->run))
        forget_awaited(m);
    if (!m->awaited)
        return;
    take_step(m);
    if (!sim_member_recorded(s, d, &m->memory))
        return;
    for (int i = 0; i < d->m.n_actions; i++)
        if (m->actions[i].id == m->awaited) {
            m->actions[i].ok = true;
            sim_action_push(s, d, &m->actions[i], SIM_EV_ACTION_BACK, JOURNAL_TIME);
        }
    m->awaited = 0;
}

void sim_run_drop(struct sim *s, struct sim_daemon *d)
{
    forget_awaited(&d->m);
    if (!failover_running(&d->m.run))
        return;
    sim_trace(s, "t%d drops its run", d->index);
    failover_init(&d->m.run, &d->m.memory);
}

static void drain(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx)
{
    struct sim_action *a = sim_action_new(s, d, fx, true);
    a->ok = s->bug == SIM_BUG_NO_BARRIER;
    sim_action_push(s, d, a, a->ok ? SIM_EV_ACTION_BACK : SIM_EV_ACTION_LATE,
                    a->ok ? SIM_MS : fx->deadline - sim_manager_now(s, d));
    d->m.drain_epoch = fx->epoch;
}

static void execute(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx)
{
    sim_trace(s, "effect %s node %d to %d", failover_effect_name(fx->kind), fx->node, fx->to);
    sim_check_effect(s, d, fx);
    switch (fx->kind) {
    case FX_JOURNAL:
        journal(s, d, fx);
        break;
    case FX_HOLD:
        sim_member_assign(s, d, TOPO_NO_WRITER, true, fx->epoch);
        (void)sim_manager_publish(s, d, TOPO_NO_WRITER, true, fx->epoch, fx->grace);
        break;
    case FX_ANNOUNCE:
        sim_member_assign(s, d, fx->node, false, fx->epoch);
        (void)sim_manager_publish(s, d, fx->node, false, fx->epoch, 0);
        break;
    case FX_DRAIN:
        drain(s, d, fx);
        break;
    case FX_PROBE:
        for (int i = 0; i < s->n_nodes; i++)
            if (fx->node < 0 || fx->node == i)
                sim_probe(s, d, i);
        break;
    case FX_FENCE:
    case FX_UNFENCE:
    case FX_UNFENCE_NEW:
    case FX_STOP_RECEIVER:
    case FX_PROMOTE:
    case FX_STEP_DOWN:
    case FX_STOP:
    case FX_START:
    case FX_CREATE_SLOT:
    case FX_REPOINT:
    case FX_SLOTS:
    case FX_END_SENDERS:
    case FX_SHUT_OUT:
        sim_action_send(s, d, fx, true);
        break;
    case FX_NONE:
    case FX_DEMOTE:
    case FX_SET_SYNC:
    case FX_CHECKPOINT:
    case FX_FENCE_HOOK:
    case FX_VETO:
    case FX_REJOIN:
    case FX_WITNESS:
    case FX_STATEMENT:
    case FX_CLEAR_TARGET:
    case FX_REPORT_LOSS:
    case FX_NOTIFY:
    case FX_NR:
        break;
    }
}

void sim_run_step(struct sim *s, struct sim_daemon *d, const struct failover_event *ev)
{
    struct sim_manager *m = &d->m;
    if (!failover_running(&m->run))
        return;
    struct failover_input in = input(s, d);
    enum failover_state was = failover_state_of(&m->run);
    sim_bugs_mislead(s, d, true);
    failover_step(&m->run, ev, &in, &effects);
    sim_bugs_mislead(s, d, false);
    if (failover_state_of(&m->run) != was)
        sim_trace(s, "run: %s -> %s (%s)", failover_state_name(was),
                  failover_state_name(failover_state_of(&m->run)),
                  m->run.moves[m->run.n_moves - 1].reason);
    if (failover_state_of(&m->run) == FAILOVER_CATCHUP && was != FAILOVER_CATCHUP) {
        sim_cond_check_chosen(s, d);
        sim_layout_check_chosen(s, d);
    }
    if (m->run.kind != FAILOVER_SWITCHOVER && failover_running(&m->run))
        s->check.pure_switchover = false;
    for (int i = 0; i < effects.n; i++)
        execute(s, d, &effects.e[i]);
    if (failover_running(&m->run))
        return;
    s->check.kept += m->run.result == FAILOVER_KEPT;
    s->check.gave_up += m->run.result == FAILOVER_GAVE_UP;
    s->check.promotions += m->run.result == FAILOVER_PROMOTED;
}

void sim_run_tick(struct sim *s, struct sim_daemon *d)
{
    sim_run_step(s, d, &(struct failover_event){.kind = FAILOVER_EV_TICK, .node = -1});
}

void sim_run_begin(struct sim *s, struct sim_daemon *d, enum failover_kind kind)
{
    struct failover_request r = {.kind = kind, .named = -1, .level = d->m.prepare.level};
    struct failover_input in = input(s, d);
    struct err e = {0};
    if (s->store.on)
        d->m.run.memory = d->m.memory;
    sim_check_start(s, d, kind);
    if (failover_start(&d->m.run, &r, &in, &effects, &e)) {
        sim_trace(s, "not started: %s", e.text);
        return;
    }
    sim_trace(s, "%s starts", kind == FAILOVER_SWITCHOVER ? "switchover" : "failover");
    sim_faults_run(s);
    s->check.pure_switchover = kind == FAILOVER_SWITCHOVER;
    s->check.switchovers += kind == FAILOVER_SWITCHOVER;
    s->check.failovers += kind != FAILOVER_SWITCHOVER;
    for (int i = 0; i < effects.n; i++)
        execute(s, d, &effects.e[i]);
}

void sim_manager_drained(struct sim *s, struct sim_daemon *d)
{
    for (int i = 0; i < d->m.n_actions; i++) {
        struct sim_action *a = &d->m.actions[i];
        if (!a->id || a->fx.kind != FX_DRAIN || a->ok)
            continue;
        if (!sim_manager_workers_drained(d, a->fx.epoch) || !sim_member_all_drained(s, d))
            continue;
        a->ok = true;
        sim_action_push(s, d, a, SIM_EV_ACTION_BACK, 0);
    }
}
