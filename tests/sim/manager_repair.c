/* What is put right outside of runs: replicas that stray, slots, a forgotten fence, the cohort of quorum mode. */
#include <string.h>

#include "manager.h"

#define STRAY_EVERY (2 * SIM_SEC)

static void repoint_strays(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    uint64_t strays =
        decide_strays(&m->view, &m->topology, m->kept) | m->unnamed | sim_slots_keep(s, d);
    if (m->kept < 0)
        return;
    usec_t now = sim_manager_now(s, d);
    for (int i = 0; i < s->n_nodes; i++) {
        if (!(strays & (UINT64_C(1) << i)) || m->stray_at[i] > now)
            continue;
        m->stray_at[i] = now + STRAY_EVERY;
        struct failover_effect fx = {
            .kind = FX_CREATE_SLOT, .node = i, .to = m->kept, .deadline = now + SIM_SEC};
        sim_action_send(s, d, &fx, false);
    }
}

static void repair_fence(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    usec_t now = sim_manager_now(s, d);
    if (!decide_unfence(&m->view, sim_memory(s, d), &m->topology) || m->unfence_at > now)
        return;
    m->unfence_at = now + STRAY_EVERY;
    struct failover_effect fx = {
        .kind = FX_UNFENCE, .node = m->topology.writer, .to = -1, .deadline = now + SIM_SEC};
    sim_action_send(s, d, &fx, false);
}

/* Its record is where it must be. False: the daemon crashed. */
static bool cohort_taken(struct sim *s, struct sim_daemon *d)
{
    if (!d->m.taken)
        return true;
    d->m.taken = false;
    sim_check_quorum(s);
    sim_faults_quorum(s);
    return d->m.alive;
}

/* The cohort's next steps: intent first, as cluster_quorum.c does. */
static void cohort(struct sim *s, struct sim_daemon *d)
{
    static struct quorum_step next;
    struct sim_manager *m = &d->m;
    const usec_t now = sim_manager_now(s, d);
    struct quorum_policy policy = s->quorum;
    policy.other_zone = policy.other_zone && s->bug != SIM_BUG_SAME_ZONE;
    const struct quorum_look l = {.view = &m->view,
                                  .writer = m->kept,
                                  .policy = &policy,
                                  .random = sim_id(s),
                                  .term = m->member_status.term,
                                  .now = now};
    m->unnamed = 0;
    if (!cohort_taken(s, d))
        return;
    if (s->bug == SIM_BUG_STALE_WATCH)
        m->watch.secret = sim_memory(s, d)->quorum.secret;
    for (int i = 0; s->quorum.k && i < 4; i++) {
        quorum_next(&sim_memory(s, d)->quorum, &m->watch, &l, &next);
        m->unnamed = next.unnamed;
        if (next.what != QUORUM_JOURNAL)
            break;
        if (sim_chance(s, (uint32_t)s->journal_fail_percent) || sim_bugs_yield(s, d, &next))
            return;
        if (s->bug == SIM_BUG_FORGET_OLD && next.record.n > 1) {
            next.record.c[0] = next.record.c[next.record.n - 1];
            next.record.n = 1;
        }
        sim_trace(s, "quorum: %d configurations, newest any %d of %d", next.record.n,
                  next.record.c[next.record.n - 1].k, next.record.c[next.record.n - 1].n);
        sim_memory(s, d)->quorum = next.record;
        if (s->bug != SIM_BUG_NO_INTENT || next.record.n == 1)
            d->durable = *sim_memory(s, d);
        m->taken = true;
        if (!sim_member_recorded(s, d, sim_memory(s, d)) || !cohort_taken(s, d))
            return;
    }
    if (s->quorum.k && next.what == QUORUM_CONFIRM && now >= m->confirm_at) {
        m->confirm_at = now + 6 * SIM_SEC; /* and a little more than its deadline */
        sim_action_send(
            s, d,
            &(struct failover_effect){
                .kind = FX_CHECKPOINT, .node = m->kept, .to = -1, .deadline = now + 5 * SIM_SEC},
            false);
    }
    if (!s->quorum.k || next.what != QUORUM_APPLY || now < m->apply_at)
        return;
    m->apply_at = now + 500 * SIM_MS;
    sim_action_send(s, d,
                    &(struct failover_effect){
                        .kind = FX_SET_SYNC, .node = m->kept, .to = -1, .deadline = now + SIM_SEC},
                    false);
}

void sim_manager_repair(struct sim *s, struct sim_daemon *d)
{
    cohort(s, d);
    repoint_strays(s, d);
    repair_fence(s, d);
}
