/* Invariants of several daemons: one leader lease, one primary for each generation, nobody who could still write to an old primary when its
 * successor is promoted. */
#include <string.h>

#include "sim.h"

#define COPY_JOINS_WITHIN (10 * SIM_SEC)
#define SERVE_WITHIN      (15 * SIM_SEC)
/* A member that has seen the primary go back takes so long to obey a leader that keeps it. */
#define OVERRULED_AFTER (30 * SIM_SEC)
/* The lead goes to another site, or to another etcd, within this time. */
#define HANDOVER (2 * SIM_SEC)

/* The recorded steps within a generation do not change the primary. */
void sim_check_state(struct sim *s)
{
    const struct coord_state *now = &s->store.state;
    struct sim_reign *last = &s->check.reign;
    const int primary = now->primary[0] ? view_find(&s->names, now->primary) : TOPO_NO_WRITER;
    if (now->generation < last->reign || now->term < last->term)
        sim_check_fail(s, "I4: reigns and terms never go back", "reign %llu after %llu",
                       (unsigned long long)now->generation, (unsigned long long)last->reign);
    if (now->generation == last->reign && primary != last->writer)
        sim_check_fail(s, "I4: a reign has one writer", "reign %llu has %d and %d",
                       (unsigned long long)now->generation, last->writer, primary);
    const bool anew = now->generation > last->reign;
    const usec_t since = anew ? s->now : last->since;
    *last = (struct sim_reign){
        .reign = now->generation, .term = now->term, .writer = primary, .since = since};
    sim_trace(s, "state: reign %llu term %llu writer %d step %d",
              (unsigned long long)now->generation, (unsigned long long)now->term, primary,
              s->store.record.step);
    if (anew && primary >= 0)
        sim_check_announced(s, sim_leader(s), primary, now->generation);
}

static bool may_write(const struct sim *s, const struct sim_daemon *d)
{
    if (!d->alive || !sim_proxy_has_write_lease(s, d))
        return false;
    for (int w = 0; w < SIM_WORKERS; w++)
        if (d->workers[w].writer >= 0)
            return true;
    return false;
}

void sim_check_others(struct sim *s, struct sim_daemon *d)
{
    if (!s->store.on)
        return;
    const struct coord_state *now = &s->store.state;
    if (now->primary[0] || now->term != d->cluster->coord->term)
        sim_check_fail(s, "I5: no step without its record", "the state has term %llu writer %s",
                       (unsigned long long)now->term, now->primary);
    /* In quorum mode the lease guards only reads. It rests on replicas that stay detached. */
    const struct failover *f = &d->cluster->failover;
    if (s->quorum.k && (f->accept_loss || f->stepped_down || s->history.reattached))
        return;
    for (int i = 0; i < s->n_daemons; i++)
        if (may_write(s, &s->daemons[i]) && !sim_sites_is_outdated(s, &s->daemons[i]) &&
            !sim_excuse_unseen_member(s, d, &s->daemons[i]) &&
            !sim_excuse_stopped_clock(s, &s->daemons[i]))
            sim_check_fail(
                s, "I2: nobody may write when a node is promoted",
                "t%d has a write lease for %lld ms", i,
                (long long)((publish_write_lease_until(s->daemons[i].cluster->publish, 0) -
                             sim_daemon_now(s, &s->daemons[i])) /
                            SIM_MS));
}

void sim_check_step(struct sim *s, const struct failover_effect *fx)
{
    const int step = sim_record(s)->step;
    /* An abort needs no record of its own to announce the primary that the store still has. */
    if (fx->kind == FX_ANNOUNCE && !step && fx->node == view_find(&s->names, sim_record(s)->writer))
        return;
    const bool fits = fx->kind == FX_HOLD ? step == FAILOVER_HOLDING
                      : fx->kind == FX_ANNOUNCE
                          ? step == FAILOVER_ANNOUNCING || step == FAILOVER_ABORTING
                          : true;
    if (s->store.on && !fits)
        sim_check_fail(s, "I5: no step without its record", "%s, the store has step %d",
                       failover_effect_name(fx->kind), step);
}

/* A withheld slot that cannot be renamed is dropped, and the next step creates the replica's own. */
static bool gives_slot_back(const struct slots_step *steps, int i)
{
    const bool replaces =
        i > 0 && steps[i].action == SLOTS_CREATE && steps[i - 1].action == SLOTS_DROP;
    return slice_starts(slice_of(steps[replaces ? i - 1 : i].name), SLOTS_WITHHELD_PREFIX);
}

/* Without a leader any member may advance slots and give withheld ones back, which takes no lock. */
static bool only_advances(const struct action *what)
{
    bool only = what->kind == FX_SLOTS && !what->term && !what->slots.set_standby_slots;
    for (int i = 0; i < what->slots.n; i++)
        only = only && (what->slots.steps[i].action == SLOTS_ADVANCE ||
                        gives_slot_back(what->slots.steps, i));
    return only;
}

void sim_check_order(struct sim *s, struct sim_daemon *d, const struct action *what,
                     const struct failover_effect *fx)
{
    if (!sim_daemon_leads(d) && !only_advances(what))
        sim_check_fail(s, "I1: only the decider changes nodes", "t%d: %s of node %d", d->index,
                       failover_effect_name(fx->kind), fx->node);
    sim_found_check_order(s, fx);
    if (!only_advances(what))
        sim_sites_check_order(s, d, fx);
}

static void check_run_ends(struct sim *s, struct sim_daemon *d)
{
    const bool lost =
        d->alive && !d->stopped && failover_running(&d->cluster->failover) && !sim_daemon_leads(d);
    if (lost && d->lost_at && s->now - d->lost_at > 100 * SIM_MS)
        sim_check_fail(s, "I1: a run ends with the leader lease", "t%d goes on", d->index);
    if (!lost || !d->lost_at)
        d->lost_at = lost ? s->now : 0;
}

void sim_check_leaders(struct sim *s)
{
    int held = 0;
    for (int i = 0; s->store.on && i < s->n_daemons; i++) {
        check_run_ends(s, &s->daemons[i]);
        sim_files_check_leader(s, &s->daemons[i]);
    }
    for (int i = 0; i < s->n_daemons; i++)
        held += s->daemons[i].alive && !s->daemons[i].stopped && !s->clock_stood &&
                sim_daemon_leads(&s->daemons[i]) && !sim_sites_is_outdated(s, &s->daemons[i]);
    if (s->store.on && held > 1)
        sim_check_fail(s, "I1: one daemon decides", "%d do", held);
}

static bool serves(const struct sim *s, const struct sim_daemon *d, int primary)
{
    return d->alive && d->cluster->topo.writer == primary &&
           s->now - d->seen.acked_at < 3 * SIM_SEC;
}

/* I6. A daemon that has served once knows the primary, which is alive. In the first second its workers learn of it one by one. */
void sim_check_refused(struct sim *s, struct sim_daemon *d)
{
    sim_failsafe_check_refused(s, d);
    if (s->store_only && s->quorum.k && d->seen.acked_at && s->now > SIM_SEC)
        sim_check_fail(s, "I6: in quorum mode a lost store refuses no write",
                       "t%d has writer %d, the store has %d", d->index, d->cluster->topo.writer,
                       s->check.reign.writer);
}

/* I7: soon after the last fault, or the last change of the primary after it. */
void sim_check_healed(struct sim *s)
{
    const struct sim_reign *r = &s->check.reign;
    const usec_t since = r->since > s->heal_at ? r->since : s->heal_at;
    const usec_t within = SERVE_WITHIN + (s->history.tampered ? OVERRULED_AFTER : 0);
    if (!s->store.on || !s->healed || r->writer < 0)
        return;
    /* A new copy that the quorum needs must first start, and get its name. */
    if (sim_check_hopeless(s))
        s->check.hopeless_at = s->now;
    if (s->now - since >= within && s->now - s->check.hopeless_at >= COPY_JOINS_WITHIN)
        sim_check_coord_end(s, r->writer);
}

bool sim_check_all_serve(struct sim *s, int primary)
{
    for (int i = 0; s->store.on && i < s->n_daemons; i++)
        if (!serves(s, &s->daemons[i], primary))
            return false;
    return !s->store.on || sim_daemon_leads(sim_leader(s));
}

void sim_check_coord_end(struct sim *s, int primary)
{
    if (!s->store.on)
        return;
    if (!sim_daemon_leads(sim_leader(s)) && s->now - s->sites.led_at > HANDOVER)
        sim_check_fail(s, "I7: in the end somebody decides", "t%d did last", s->decider);
    for (int i = 0; i < s->n_daemons; i++)
        if (!serves(s, &s->daemons[i], primary))
            sim_check_fail(s, "I7: in the end every daemon serves",
                           "t%d has writer %d, last write %lld ms ago", i,
                           s->daemons[i].cluster->topo.writer,
                           (long long)((s->now - s->daemons[i].seen.acked_at) / SIM_MS));
}
