#include "hold.h"

#include <string.h>

#include "replication/cluster/cluster_hold.h"
#include "replication/cluster/cluster_node_repair.h"
#include "replication/cluster/cluster_resume.h"
#include "sim.h"

static usec_t in_ms(struct sim *s, uint32_t least, uint32_t most)
{
    return s->now + (least + (usec_t)prng_below(&s->hold.prng, most - least)) * SIM_MS;
}

/* A takeover replaces the record that has the hold. */
void sim_hold_init(struct sim *s)
{
    struct sim_hold *h = &s->hold;
    prng_init(&h->prng, s->seed ^ UINT64_C(0x686f6c64));
    const bool wanted =
        s->bug ? (sim_bug_needs(s->bug) & NEEDS_HOLD) != 0 : prng_below(&h->prng, 100) < 25;
    h->on = wanted && s->mode != FAILOVER_FOLLOW && !s->layout.zones_only && !s->history.only &&
            !s->sites.takes_over;
    h->at = in_ms(s, 3000, 25000);
}

/* The name of a member's earlier process does not excuse the one that runs. */
static bool is_named(const char *text, int daemon)
{
    return strstr(text, (const char[]){':', ' ', 't', (char)('0' + daemon), '\0'}) ||
           strstr(text, (const char[]){',', ' ', 't', (char)('0' + daemon), '\0'});
}

static void on_answer(void *arg, const struct err *e, const char *text)
{
    struct sim *s = sim_world;
    struct sim_hold *h = &s->hold;
    const struct sim_daemon *d = arg;
    h->unanswered[d->index]--;
    sim_trace(s, "the hold's command ends: %s", e->code ? e->text : text);
    if (e->code || h->state != HOLD_ASKED || !d->alive)
        return;
    h->state = HOLD_CONFIRMED;
    h->confirmed++;
    h->named = 0;
    for (int i = 0; i < s->n_daemons; i++)
        if (is_named(text, i) || (s->store.on && s->quorum.k && !sim_etcd_has_member(s, i)))
            h->named |= BIT(i);
    h->work_at = h->on && prng_below(&h->prng, 2) ? in_ms(s, 0, 1000) : 0;
}

static void give(struct sim *s, struct sim_daemon *d, enum manager_cmd_kind kind)
{
    struct sim_hold *h = &s->hold;
    s->who = d->index;
    sim_trace(s, "hold %s", kind == MANAGER_HOLD_ON ? "on" : "off");
    h->unanswered[d->index] = h->boot[d->index] == d->boot ? h->unanswered[d->index] + 1 : 1;
    h->boot[d->index] = d->boot;
    cluster_resume_command(d->cluster, &(struct manager_cmd){.kind = kind}, on_answer, d);
}

static bool awaits_answer(const struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        if (s->hold.unanswered[i] > 0 && s->hold.boot[i] == s->daemons[i].boot)
            return true;
    return false;
}

void sim_hold_ask(struct sim *s, struct sim_daemon *d)
{
    s->hold.state = HOLD_ASKED;
    s->hold.asked++;
    give(s, d, MANAGER_HOLD_ON);
}

/* That is what a hold is for. The operator starts it again, but may end the hold first. */
static void stop_primary(struct sim *s)
{
    const int primary = s->check.newest_writer;
    s->hold.work_at = 0;
    if (primary < 0)
        return;
    sim_trace(s, "node %d is stopped during the hold", primary);
    sim_pg_crash(s, primary);
    if (s->repair.on)
        s->repair.boot_at[primary] = in_ms(s, 100, 6000);
    else
        sim_pg_start(s, primary);
}

void sim_hold_tick(struct sim *s)
{
    struct sim_hold *h = &s->hold;
    if (h->state != HOLD_UNWANTED && (s->now >= h->at || s->healed)) {
        h->state = HOLD_UNWANTED;
        h->at = in_ms(s, 1000, 20000);
    }
    if (h->state == HOLD_CONFIRMED && h->work_at && s->now >= h->work_at)
        stop_primary(s);
    if (h->state != HOLD_UNWANTED || (!h->asked && !h->on))
        return;
    /* A command that has failed, or has had no answer, may have begun a hold too. */
    struct sim_daemon *leader = sim_operator_leader(s);
    if (leader && (leader->cluster->maintenance & MAINTENANCE_HOLD)) {
        give(s, leader, MANAGER_HOLD_OFF);
        return;
    }
    if (!h->on || s->healed || s->store_only || s->now < h->at || awaits_answer(s))
        return;
    struct sim_daemon *d = &s->daemons[prng_below(&h->prng, (uint32_t)s->n_daemons)];
    if (!d->alive || d->stopped)
        return;
    h->at = in_ms(s, 100, 12000);
    sim_hold_ask(s, d);
}

/* A backup of etcd may be older than the hold. */
static bool binds(const struct sim *s)
{
    return s->hold.state == HOLD_CONFIRMED && s->store.restore < RESTORE_AWAY;
}

void sim_hold_check_commit(struct sim *s, const struct sim_daemon *d)
{
    if (binds(s) && (s->hold.named & BIT(d->index)))
        s->excuses.counts[EXCUSE_SILENT_IN_HOLD]++;
    else if (binds(s))
        sim_check_fail(s, "I12: no client hears of a commit during a hold", "t%d", d->index);
}

void sim_hold_check_change(struct sim *s, const struct sim_daemon *d, int node, const char *what)
{
    /* A leader whose clock stood still keeps the rest of its lease, and has not heard of the hold. */
    if (binds(s) && (s->hold.named & BIT(d->index)) && s->excuses.clock_stood_at[d->index])
        s->excuses.counts[EXCUSE_SILENT_IN_HOLD]++;
    else if (binds(s))
        sim_check_fail(s, "I12: no node is promoted, started or repaired during a hold",
                       "t%d: %s of node %d", d->index, what, node);
}

/* ---- planted bugs ---- */

WRAP(cluster_hold_is_settled);
bool __wrap_cluster_hold_is_settled(struct cluster *c)
{
    return sim_world->bug == SIM_BUG_EARLY_HOLD || __real_cluster_hold_is_settled(c);
}

WRAP(cluster_node_repair_tick);
void __wrap_cluster_node_repair_tick(struct cluster *c, bool recorded)
{
    const unsigned hidden =
        sim_world->bug == SIM_BUG_REPAIRS_IN_HOLD ? c->maintenance & MAINTENANCE_HOLD : 0;
    c->maintenance &= ~hidden;
    __real_cluster_node_repair_tick(c, recorded);
    c->maintenance |= hidden;
}
