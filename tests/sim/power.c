#include "power.h"

#include "sim.h"

/* The next primary writes less than this in a run. */
enum { LARGE_TRANSACTION = 4 << 20 };

static uint32_t below(struct sim *s, uint32_t n)
{
    return prng_below(&s->power.prng, n);
}

static usec_t in_ms(struct sim *s, uint32_t least, uint32_t most)
{
    return s->now + (least + (usec_t)below(s, most - least)) * SIM_MS;
}

void sim_power_init(struct sim *s)
{
    struct sim_power *p = &s->power;
    prng_init(&p->prng, s->seed ^ UINT64_C(0x706f776572));
    const bool wanted = s->bug ? (sim_bug_needs(s->bug) & NEEDS_POWER) != 0 : below(s, 100) < 25;
    if (wanted && s->n_nodes > 1 && s->mode != FAILOVER_FOLLOW && !s->layout.zones_only &&
        !s->roll_limit && s->found < 0)
        p->step = POWER_AWAITS_CHANGE;
    p->only = p->step && !s->aimed.on && below(s, 2);
    p->at = in_ms(s, 3000, 8000);
}

static void power_off(struct sim *s, int i, usec_t until)
{
    sim_pg_crash(s, i);
    s->nodes[i].dead_host = true;
    s->repair.boot_at[i] = until;
}

void sim_power_lose_primary(struct sim *s, int primary)
{
    struct sim_node *n = &s->nodes[primary];
    sim_trace(s, "node %d loses power in a large transaction", primary);
    if (n->up && !n->starting && !n->frozen && !n->recovery && !n->disk_hangs)
        n->flush += LARGE_TRANSACTION;
    power_off(s, primary, 0);
}

static void change_primary(struct sim *s, struct sim_power *p)
{
    p->old_primary = s->check.newest_writer;
    p->switchover = below(s, 3) == 0;
    if (p->switchover)
        s->operator.switchover = true;
    else if (below(s, 3))
        sim_power_lose_primary(s, p->old_primary);
    else
        power_off(s, p->old_primary, 0);
    p->step = POWER_AWAITS_SUCCESSOR;
    p->at = in_ms(s, 10000, 12000);
}

/* Mostly all hosts, and otherwise each with an even chance. The daemons are on some of them. */
static void lose_power(struct sim *s, struct sim_power *p)
{
    const bool all = below(s, 4) != 0;
    sim_trace(s, "%s hosts lose power", all ? "all" : "some");
    for (int i = 0; i < s->n_nodes; i++)
        if (all || !s->nodes[i].up || below(s, 2))
            power_off(s, i, in_ms(s, 200, 6000));
    for (int i = 0; i < s->n_daemons; i++)
        if (all || below(s, 2))
            sim_faults_crash(s, &s->daemons[i]);
    p->after_switchover += all && p->switchover;
    p->after_failover += all && !p->switchover;
}

static void set_wal_rates(struct sim *s, int but, uint32_t rate)
{
    for (int i = 0; i < s->n_nodes; i++)
        if (i != but)
            s->nodes[i].wal_rate = rate;
}

/* The quorum has settled, and can do without one of its members. */
static bool has_spare_member(struct sim *s)
{
    const struct quorum_record *r = &sim_record(s)->quorum;
    return r->n == 1 && r->c[0].k && r->c[0].n > r->c[0].k;
}

static void begin_lag(struct sim *s, struct sim_power *p)
{
    p->last_replica = (int)below(s, (uint32_t)s->n_nodes);
    for (int k = 0; k < s->n_nodes && !s->nodes[p->last_replica].streaming; k++)
        p->last_replica = (p->last_replica + 1) % s->n_nodes;
    set_wal_rates(s, p->last_replica, 0);
    p->step = POWER_AWAITS_UNEVEN_LOSS;
    p->at = in_ms(s, 30, 300);
}

static void end_uneven_loss(struct sim *s, const struct sim_power *p)
{
    sim_trace(s, "the primary and node %d lose power", p->last_replica);
    set_wal_rates(s, p->last_replica, 1 << 20);
    power_off(s, s->check.newest_writer, in_ms(s, 4000, 15000));
    power_off(s, p->last_replica, in_ms(s, 200, 3000));
}

void sim_power_tick(struct sim *s)
{
    struct sim_power *p = &s->power;
    if (p->step == POWER_NEVER || s->healed || s->store_only || s->check.newest_writer < 0)
        return;
    if (p->step == POWER_AWAITS_SUCCESSOR && s->check.newest_writer != p->old_primary) {
        /* A second change may come before the loss. */
        p->step = below(s, 5) ? POWER_AWAITS_LOSS : POWER_AWAITS_CHANGE;
        p->at = in_ms(s, 0, below(s, 2) ? 300 : 4000);
        if (s->n_nodes > s->quorum.k + 1 && below(s, 2)) {
            sim_node_repair_boot(s, p->old_primary);
            p->step = POWER_AWAITS_LAG;
            p->at = in_ms(s, 10000, 12000);
        }
    }
    if (s->now < p->at && !(p->step == POWER_AWAITS_LAG && has_spare_member(s)))
        return;
    if (p->step == POWER_AWAITS_CHANGE) {
        change_primary(s, p);
        return;
    }
    if (p->step == POWER_AWAITS_LAG) {
        begin_lag(s, p);
        return;
    }
    if (p->step == POWER_AWAITS_UNEVEN_LOSS)
        end_uneven_loss(s, p);
    else if (p->step == POWER_AWAITS_LOSS)
        lose_power(s, p);
    else if (!p->switchover)
        sim_node_repair_boot(s, p->old_primary);
    p->step = POWER_AWAITS_CHANGE;
    p->at = in_ms(s, 5000, 15000);
}
