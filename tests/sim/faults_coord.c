/* The faults that need several daemons: those of etcd, of the network to it, and daemons that freeze while time goes on. They are
 * scheduled independently of the other faults. */
#include <string.h>

#include "replication/base/bug.h"
#include "sim.h"

enum trouble {
    TROUBLE_STOP = 0, /* a daemon stands still (SIGSTOP, a suspended machine): its clock goes on */
    TROUBLE_PAUSE, /* ... and does not: a hypervisor's pause. Quorum mode only: else nothing can be promised */
    TROUBLE_CUT,       /* a daemon and etcd, one or both ways */
    TROUBLE_LOST,      /* etcd has no quorum */
    TROUBLE_SLOW,      /* its answers to one daemon come late */
    TROUBLE_FORGETFUL, /* ... or never, though the changes were made */
    TROUBLE_SILENT,    /* watches do not fire */
    TROUBLE_BEHIND,    /* a member answers readings with what was */
    TROUBLE_DELETE,    /* somebody deletes the key of a member */
    TROUBLE_NR,
    /* Only an outage plans these. */
    TROUBLE_CRASH = TROUBLE_NR,
    TROUBLE_REPLACE,
    TROUBLE_SWITCHOVER
};

static usec_t some_ms(struct sim *s, uint32_t n)
{
    return (usec_t)sim_below(s, n) * SIM_MS;
}

static void plan_outage(struct sim *s);

void sim_trouble_init(struct sim *s)
{
    s->trouble_kinds = 0;
    for (int t = 0; t < TROUBLE_NR; t++)
        if (sim_chance(s, 45))
            s->trouble_kinds |= 1u << t;
    /* That planted bug needs a daemon that stands still with an answer on its way. */
    if (s->bug == SIM_BUG_NO_SECOND_LOOK)
        s->trouble_kinds = 1u << TROUBLE_STOP;
    if (!s->quorum.k)
        s->trouble_kinds &= ~(1u << TROUBLE_PAUSE);
    s->store_only = sim_chance(s, 15);
    if (sim_chance(s, 25)) /* it asks a member that is far away */
        s->store.slow[sim_below(s, (uint32_t)s->n_daemons)] = 500 * SIM_MS + some_ms(s, 1000);
    if (s->store_only) {
        s->fault_kinds = 0;
        s->trouble_kinds &= ~(1u << TROUBLE_STOP | 1u << TROUBLE_PAUSE);
    }
    sim_restore_init(s);
    plan_outage(s);
    sim_push(s, 2 * SIM_SEC + some_ms(s, 3000), (struct sim_event){.kind = SIM_EV_TROUBLE});
}

/* Half of them strike who decides. */
static int victim(struct sim *s)
{
    const int any = (int)sim_below(s, (uint32_t)s->n_daemons);
    return sim_chance(s, 50) ? sim_leader(s)->index : any;
}

static void stand_still(struct sim *s, struct sim_daemon *d, bool on, bool clock_too)
{
    if (d->stopped == on)
        return;
    d->stopped = on;
    if (on)
        d->stopped_at = sim_daemon_now(s, d);
    if (!on && clock_too) {
        d->clock_offset -= sim_daemon_now(s, d) - d->stopped_at;
        s->clock_stood = true;
        s->excuses.clock_stood_at[d->index] = d->stopped_at;
    }
}

static void apply(struct sim *s, int trouble, int daemon, int how, bool on)
{
    const int end = sim_manager_end(daemon), by = on ? 1 : -1;
    switch (trouble) {
    case TROUBLE_STOP:
    case TROUBLE_PAUSE:
        stand_still(s, &s->daemons[daemon], on, trouble == TROUBLE_PAUSE);
        break;
    case TROUBLE_CUT:
        for (int etcd = SIM_STORE_END; etcd < SIM_ENDS; etcd++) {
            s->cut[end][etcd] += how & 1 ? by : 0;
            s->cut[etcd][end] += how & 2 ? by : 0;
        }
        break;
    case TROUBLE_LOST:
        s->store.lost = on;
        s->store.lost_at = s->now;
        break;
    case TROUBLE_SLOW:
        s->store.slow[daemon] = on ? (usec_t)how * 500 * SIM_MS : 0;
        break;
    case TROUBLE_FORGETFUL:
        s->store.forgetful_percent = on ? 15 * how : 0;
        break;
    case TROUBLE_SILENT:
        s->store.silent = on;
        break;
    case TROUBLE_BEHIND:
        sim_etcd_lag(s, on);
        break;
    case TROUBLE_DELETE:
        if (on)
            sim_etcd_delete(s, daemon);
        break;
    case TROUBLE_CRASH:
        if (on && !s->store_only)
            sim_faults_crash(s, &s->daemons[daemon]);
        break;
    case TROUBLE_REPLACE:
        /* The repair after a restore of etcd needs a journal. */
        for (int i = 0; on && !s->store_only && s->store.restore < RESTORE_AWAY &&
                        s->store.state.generation && i < s->n_daemons;
             i++)
            sim_failsafe_replace(s, &s->daemons[i]);
        break;
    case TROUBLE_SWITCHOVER:
        if (on && !s->store_only)
            s->operator.switchover = true;
        break;
    default:
        BUG("no trouble");
    }
}

static void begin(struct sim *s, int trouble, int daemon, int how, usec_t time)
{
    if (s->healed || (s->store_only && trouble <= TROUBLE_PAUSE))
        return;
    sim_trace(s, "trouble %d of t%d how %d for %lld ms", trouble, daemon, how,
              (long long)(time / SIM_MS));
    apply(s, trouble, daemon, how, true);
    sim_push(s, time,
             (struct sim_event){.kind = SIM_EV_TROUBLE, .a = 1 + trouble, .b = daemon, .c = how});
}

static void strike(struct sim *s)
{
    const int trouble = (int)sim_below(s, TROUBLE_NR), how = 1 + (int)sim_below(s, 3);
    const int daemon = victim(s);
    const usec_t time = 50 * SIM_MS + some_ms(s, sim_chance(s, 60) ? 3000 : 12000);
    if (s->trouble_kinds & (1u << trouble))
        begin(s, trouble, daemon, how, time);
}

static void plan(struct sim *s, int trouble, int daemon, usec_t delay, usec_t time)
{
    const int how = 1 + (int)sim_below(s, 3);
    sim_push(s, delay,
             (struct sim_event){.kind = SIM_EV_TROUBLE,
                                .a = -1 - trouble,
                                .b = daemon,
                                .c = how,
                                .id = (uint64_t)time});
}

static void plan_cut(struct sim *s, int daemon, usec_t delay, usec_t time)
{
    sim_push(s, delay,
             (struct sim_event){.kind = SIM_EV_TROUBLE,
                                .a = -1 - TROUBLE_CUT,
                                .b = daemon,
                                .c = 3,
                                .id = (uint64_t)time});
}

/* Daemons write in failsafe mode, one of them may restart, and one that reaches etcd may want another primary. */
static void plan_outage(struct sim *s)
{
    const struct sim_etcd *t = &s->store;
    const usec_t time = 20 * SIM_SEC;
    if (t->outage == OUTAGE_NONE)
        return;
    if (t->outage == OUTAGE_REPLACED) {
        plan(s, TROUBLE_REPLACE, 0, t->outage_at, SIM_MS);
        return;
    }
    if (t->outage == OUTAGE_ALL)
        plan(s, TROUBLE_LOST, 0, t->outage_at, time);
    for (int i = 0; t->outage != OUTAGE_ALL && i < s->n_daemons; i++)
        if (i != t->spared)
            plan_cut(s, i, t->outage_at, time);
    if (t->outage == OUTAGE_NEWCOMER || t->outage == OUTAGE_REVOKED)
        begin(s, TROUBLE_CUT, t->spared, 3, t->outage_at + SIM_SEC);
    for (int i = 0; t->outage == OUTAGE_REVOKED && i < s->n_daemons; i++)
        if (i != t->spared)
            plan(s, TROUBLE_STOP, i, t->outage_at, 6 * SIM_SEC);
    const int crashed = (int)sim_below(s, (uint32_t)s->n_daemons * 2);
    if (crashed < s->n_daemons)
        plan(s, TROUBLE_CRASH, crashed, t->outage_at + some_ms(s, 12000), SIM_MS);
    plan(s, TROUBLE_SWITCHOVER, 0, t->outage_at + 6 * SIM_SEC + some_ms(s, 4000), SIM_MS);
}

/* A failover begins, and a member that may write to the old primary does not learn of it. Or its leader is gone for a while,
 * and comes back when another member leads. */
void sim_trouble_run(struct sim *s)
{
    const int leader = sim_leader(s)->index, primary = s->check.newest_writer;
    const bool lives = primary >= 0 && s->nodes[primary].up && !s->nodes[primary].frozen;
    if (s->store.on && s->n_daemons > 1 && !s->quorum.k && lives && sim_chance(s, 60)) {
        /* The old primary answers it, and it reads that when another one is there. */
        const int next = (leader + 1) % s->n_daemons;
        plan(s, TROUBLE_STOP, next, 0, 6 * SIM_SEC + some_ms(s, 3000));
        return;
    }
    if (!s->store.on || sim_chance(s, 40))
        return;
    const int other = (int)sim_below(s, (uint32_t)s->n_daemons);
    const usec_t time = 500 * SIM_MS + some_ms(s, 12000), soon = some_ms(s, 1500);
    if ((s->trouble_kinds & (1u << TROUBLE_PAUSE)) && sim_chance(s, 60)) {
        plan(s, TROUBLE_PAUSE, leader, some_ms(s, 300), 4500 * SIM_MS + some_ms(s, 3000));
        return;
    }
    for (int i = 0; i < s->n_daemons; i++)
        if (s->store.slow[i] && i != leader) { /* its last answers are on their way */
            begin(s, TROUBLE_CUT, i, 1, 8 * SIM_SEC);
            return;
        }
    const uint32_t which = sim_below(s, 6);
    if (which == 0)
        plan(s, TROUBLE_STOP, other, 0, time);
    else if (which == 1)
        plan(s, TROUBLE_LOST, other, 0, time);
    else if (which == 2)
        plan(s, TROUBLE_STOP, leader, some_ms(s, 100), time);
    else
        plan(s, TROUBLE_CUT, other, which == 3 ? soon : 0, time);
    if (which > 3)
        plan(s, TROUBLE_DELETE, other, soon, SIM_MS);
}

/* The leader freezes between checking its leader lease and sending an action. */
usec_t sim_trouble_order(struct sim *s, struct sim_daemon *d)
{
    if (s->n_daemons == 1 || s->healed || d->stopped ||
        !(s->trouble_kinds & (1u << TROUBLE_STOP)) || !sim_chance(s, 4))
        return 0;
    const usec_t time = 3 * SIM_SEC + some_ms(s, 3000);
    begin(s, TROUBLE_STOP, d->index, 0, time + s->delay_max + SIM_MS);
    return time;
}

void sim_trouble_leader(struct sim *s)
{
    const usec_t time = 500 * SIM_MS + some_ms(s, 7000);
    plan(s, sim_chance(s, 50) ? TROUBLE_STOP : TROUBLE_CUT, sim_leader(s)->index, 0, time);
}

void sim_trouble_heal(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        stand_still(s, &s->daemons[i], false, false);
    s->store.lost = s->store.silent = s->store.behind = false;
    memset(s->store.slow, 0, sizeof(s->store.slow));
    s->store.forgetful_percent = 0;
}

void sim_trouble_event(struct sim *s, const struct sim_event *ev)
{
    if (s->healed)
        return;
    if (ev->a < 0) {
        begin(s, -1 - ev->a, ev->b, ev->c, (usec_t)ev->id);
        return;
    }
    if (ev->a) {
        apply(s, ev->a - 1, ev->b, ev->c, false);
        return;
    }
    strike(s);
    sim_push(s, 300 * SIM_MS + some_ms(s, 4000), *ev);
}
