/* Snapshots, promotions by hand, restores and restarts of everything: one after the other, beside the
 * other faults. A fault is a few steps, each of which returns the time until the next one. */
#include "history.h"

#include "sim.h"

#define LAST_STEP 0
/* From the end of the faults until the operator looks at what tanist has left to a human. */
#define INSPECT_AFTER (15 * SIM_SEC)
#define INSPECT_EVERY (5 * SIM_SEC)

/* The disk of the fault's node, as it was. */
static struct sim_node snapshot;
static struct sim_node_slots snapshot_slots;
/* The last node that was set back, just before and after that. */
static struct sim_node before_set_back, after_set_back;

static bool chance(struct sim *s, uint32_t percent)
{
    return prng_below(&s->history.prng, 100) < percent;
}

static usec_t some_ms(struct sim *s, uint32_t least, uint32_t most)
{
    return (least + (usec_t)prng_below(&s->history.prng, most - least)) * SIM_MS;
}

/* By a generator of its own. In follow mode the other manager answers for the history. */
void sim_history_init(struct sim *s)
{
    struct sim_history *h = &s->history;
    prng_init(&h->prng, s->seed ^ UINT64_C(0x686973746f7279));
    const uint32_t percent = s->power.step ? 25 : s->aimed.on ? 70 : 45;
    const bool wanted = s->bug ? (sim_bug_needs(s->bug) & NEEDS_HISTORY) != 0 : chance(s, percent);
    h->on = wanted && s->n_nodes > 1 && s->mode != FAILOVER_FOLLOW && !s->layout.zones_only &&
            !s->roll_limit && s->found < 0 && !s->sites.takes_over;
    h->only = h->on && chance(s, 40) && !s->aimed.on && !s->power.step;
    h->step_at = some_ms(s, 4000, 10000);
}

/* ---- faults ---- */

static void note_tampering(struct sim *s)
{
    struct sim_history *h = &s->history;
    s->excuses.snapshot_is_evident &= !h->tampered;
    h->tampered = true;
    h->restored = 0;
}

void sim_history_take_snapshot(struct sim *s, int i)
{
    sim_trace(s, "a snapshot of node %d at %llu", i, (unsigned long long)s->nodes[i].flush);
    snapshot = s->nodes[i];
    snapshot_slots = s->slot_model.on[i];
}

static void put_snapshot_back(struct sim *s, int i)
{
    sim_trace(s, "node %d is set back from %llu", i, (unsigned long long)s->nodes[i].flush);
    sim_excuses_set_back(s, &s->nodes[i], &snapshot);
    note_tampering(s);
    s->history.copies &= ~BIT(i);
    s->history.taken_branch = s->nodes[i].branch;
    s->history.taken_after = snapshot.flush;
    s->history.taken_reported = false;
    if (sim_check_detached(s, sim_leader(s), i))
        s->history.reattached |= BIT(i);
    before_set_back = s->nodes[i];
    after_set_back = snapshot;
    s->excuses.guarded_branch = 0;
    sim_pg_set_back(s, i, &snapshot);
    s->slot_model.on[i] = snapshot_slots;
}

void sim_history_set_back(struct sim *s, int i)
{
    struct sim_history *h = &s->history;
    h->set_back = true;
    put_snapshot_back(s, i);
    if (!snapshot.recovery)
        h->snapshot_branches[s->nodes[i].branch] = true;
    sim_pg_start(s, i);
}

void sim_history_restore(struct sim *s, int i)
{
    const bool was_tampered = s->history.tampered;
    put_snapshot_back(s, i);
    sim_pg_end_restore(s, i);
    sim_check_give_up(s, i);
    s->history.restored = was_tampered ? 0 : s->nodes[i].branch;
}

bool sim_history_was_taken(const struct sim *s, uint32_t branch, lsn_t lsn)
{
    return s->history.taken_branch && sim_pg_has(&before_set_back, branch, lsn) &&
           !sim_pg_has(&after_set_back, branch, lsn);
}

/* The daemons may be on the machines of the nodes, or elsewhere. */
static void restart_everything(struct sim *s)
{
    s->history.faults[HISTORY_FAULT_RESTART]++;
    sim_node_repair_lose_power(s);
    for (int i = 0; i < s->n_daemons; i++)
        sim_faults_crash(s, &s->daemons[i]);
}

static usec_t step_snapshot(struct sim *s, struct sim_history *h)
{
    if (h->step == 0) {
        sim_history_take_snapshot(s, h->node);
        return some_ms(s, 500, 6000);
    }
    if (h->step == 2) {
        sim_pg_crash(s, h->node);
        s->repair.boot_at[h->node] = s->now + some_ms(s, 1000, 10000);
        return LAST_STEP;
    }
    sim_history_set_back(s, h->node);
    /* The primary fails in the same moment as the replica, and returns later. */
    const int primary = s->check.newest_writer;
    if (primary >= 0 && primary != h->node && chance(s, 40)) {
        sim_pg_crash(s, primary);
        s->nodes[primary].dead_host = true;
        s->repair.boot_at[primary] = s->now + some_ms(s, 1000, 12000);
        return LAST_STEP;
    }
    const bool alone = chance(s, s->aimed.on ? 50 : 15) || s->bug == SIM_BUG_TRUSTS_RESTART ||
                       s->bug == SIM_BUG_NO_WITHHOLDING;
    if (alone || chance(s, 30))
        restart_everything(s);
    /* The nodes that know better return only when the snapshot has served for a while. It may then crash. */
    for (int i = 0; alone && i < s->n_nodes; i++)
        s->repair.boot_at[i] = s->now + (i == h->node ? SIM_MS : some_ms(s, 6000, 14000));
    return alone && (!s->aimed.on || chance(s, 30)) ? some_ms(s, 4000, 12000) : LAST_STEP;
}

static usec_t step_promotion(struct sim *s, struct sim_history *h)
{
    const struct failover_effect promote = {.kind = FX_PROMOTE, .node = h->node, .to = -1};
    if (h->step == 0) {
        s->operator.drained |= chance(s, 60) ? BIT(h->node) : 0;
        return some_ms(s, 200, 2000);
    }
    if (h->step == 1) {
        if (!sim_pg_act(s, &promote))
            return LAST_STEP;
        sim_trace(s, "node %d is promoted by hand", h->node);
        note_tampering(s);
        h->copies |= BIT(h->node);
        s->by_hand |= BIT(h->node);
        return some_ms(s, 100, 6000);
    }
    if (chance(s, 30))
        s->operator.drained &= ~BIT(h->node);
    if (chance(s, 70))
        restart_everything(s);
    return LAST_STEP;
}

static usec_t step_restore(struct sim *s, struct sim_history *h)
{
    const struct sim_daemon *leader = sim_operator_leader(s);
    if (h->step == 0) {
        sim_history_take_snapshot(s, h->node);
        return some_ms(s, 500, 4000);
    }
    if (h->step == 1) {
        s->operator.maintenance = true;
        return some_ms(s, 1000, 2000);
    }
    if (h->step == 2 && leader && (leader->cluster->maintenance & MAINTENANCE_ON) &&
        !snapshot.recovery && leader->cluster->topo.writer == h->node &&
        !failover_running(&leader->cluster->failover)) {
        sim_history_restore(s, h->node);
        return some_ms(s, 3200, 6000);
    }
    s->operator.maintenance = false;
    return LAST_STEP;
}

static void begin_fault(struct sim *s, struct sim_history *h)
{
    const int primary = s->check.newest_writer < 0 ? 0 : s->check.newest_writer;
    const int other =
        (primary + 1 + (int)prng_below(&h->prng, (uint32_t)s->n_nodes - 1)) % s->n_nodes;
    h->fault = (enum sim_history_fault)(1 + prng_below(&h->prng, HISTORY_FAULT_NR - 1));
    if (s->aimed.on && chance(s, 30))
        h->fault = HISTORY_FAULT_SNAPSHOT;
    if (s->bug)
        h->fault = s->bug == SIM_BUG_TRUSTS_COPY ? HISTORY_FAULT_PROMOTION : HISTORY_FAULT_SNAPSHOT;
    const bool of_replica = h->fault == HISTORY_FAULT_PROMOTION || s->bug == SIM_BUG_NO_MINIMUM ||
                            (h->fault == HISTORY_FAULT_SNAPSHOT && chance(s, 25));
    h->node = of_replica ? other : primary;
    h->step = 0;
    h->faults[h->fault] += h->fault != HISTORY_FAULT_RESTART;
}

static void take_step(struct sim *s, struct sim_history *h)
{
    usec_t wait = LAST_STEP;
    if (!h->fault)
        begin_fault(s, h);
    if (h->fault == HISTORY_FAULT_SNAPSHOT)
        wait = step_snapshot(s, h);
    else if (h->fault == HISTORY_FAULT_PROMOTION)
        wait = step_promotion(s, h);
    else if (h->fault == HISTORY_FAULT_RESTORE)
        wait = step_restore(s, h);
    else
        restart_everything(s);
    h->step++;
    if (wait == LAST_STEP)
        h->fault = HISTORY_FAULT_NONE;
    h->step_at = s->now + (wait == LAST_STEP ? some_ms(s, 3000, 25000) : wait);
}

/* A copy soon has a higher position than the primary. Its clients do not come through tanist. */
static void write_to_copies(struct sim *s, struct sim_history *h)
{
    for (int i = 0; i < s->n_nodes; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!(h->copies & BIT(i)) || n->promoting)
            continue;
        if (n->recovery || i == s->check.newest_writer)
            h->copies &= ~BIT(i);
        else if (n->up && !n->starting && !n->frozen && !n->read_only && !n->disk_hangs)
            n->flush += 1000;
    }
}

/* ---- the operator ---- */

void sim_history_allow_time(struct sim *s)
{
    s->heal_at = s->now;
    if (s->now < SIM_FAULTS_END + SIM_REST)
        s->end_at = s->now + SIM_REST;
}

/* Returns the running primary with the newest timeline and then the most WAL, or -1. */
static int best_primary(const struct sim *s)
{
    int best = -1;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i], *b = &s->nodes[best < 0 ? i : best];
        if (n->up && !n->recovery &&
            (n->timeline > b->timeline || (n->timeline == b->timeline && n->flush >= b->flush)))
            best = i;
    }
    return best;
}

/* Without a primary that serves, the operator starts the nodes, and then chooses a history. */
static void choose_history(struct sim *s, struct sim_daemon *leader)
{
    bool all_ran = true;
    for (int i = 0; i < s->n_nodes; i++) {
        all_ran = all_ran && s->nodes[i].up;
        sim_pg_start(s, i);
    }
    const int chosen = best_primary(s);
    if (!all_ran)
        return;
    s->history.choices++;
    sim_history_allow_time(s);
    if (chosen < 0) {
        s->by_hand |= BIT(0);
        (void)sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .to = -1});
        return;
    }
    sim_operator_command(s, leader, MANAGER_ADOPT, chosen);
}

/* Status advises that if a restored primary waits for a quorum which needs a repair. */
static void adopt_restored(struct sim *s, struct sim_daemon *leader, int primary)
{
    const struct cluster *c = leader->cluster;
    const struct quorum_config *quorum = quorum_newest(&c->memory.quorum);
    if (c->decision.verdict != DECIDE_REFILLING || !quorum ||
        c->view.nodes[primary].timeline <= c->memory.timeline)
        return;
    const uint64_t members = quorum_members(quorum, &c->view);
    int usable = 0;
    for (int i = 0; i < c->view.n_nodes; i++)
        usable += (members & BIT(i)) && !view_is_refused(&c->view.nodes[i]);
    if (usable >= quorum->k)
        return;
    sim_history_allow_time(s);
    sim_operator_command(s, leader, MANAGER_ADOPT, primary);
}

/* tanist leaves the nodes alone that may have more than the primary. The operator copies over them. */
static void settle(struct sim *s)
{
    struct sim_daemon *leader = sim_operator_leader(s);
    if (!leader || failover_running(&leader->cluster->failover))
        return;
    const struct cluster *c = leader->cluster;
    const int primary = c->decision.kept;
    /* A restore on purpose needs no help. */
    const bool unaided = s->history.only && s->history.restored;
    if (primary < 0) {
        if (!unaided)
            choose_history(s, leader);
        return;
    }
    if (!unaided)
        adopt_restored(s, leader, primary);
    /* A snapshot or a copy may have a fence of which tanist knows nothing any more. */
    if (s->nodes[primary].read_only)
        sim_history_allow_time(s);
    s->nodes[primary].read_only = false;
    for (int i = 0; i < s->n_nodes && !unaided; i++) {
        const struct sim_node *n = &s->nodes[i], *p = &s->nodes[primary];
        if (i == primary || (n->recovery && sim_pg_has(p, n->branch, n->flush)))
            continue;
        sim_history_allow_time(s);
        sim_pg_rebuild(s, i, primary);
    }
}

void sim_history_tick(struct sim *s)
{
    struct sim_history *h = &s->history;
    if (!h->on || s->store_only)
        return;
    if (!s->healed)
        write_to_copies(s, h);
    if (s->now < h->step_at)
        return;
    /* A restore is brought to its end, so that the maintenance covers it. */
    if (!s->healed || s->operator.maintenance) {
        h->step += s->healed && h->step == 2;
        take_step(s, h);
    } else if (h->tampered && s->now >= SIM_FAULTS_END + INSPECT_AFTER) {
        h->step_at = s->now + INSPECT_EVERY;
        settle(s);
    }
}
