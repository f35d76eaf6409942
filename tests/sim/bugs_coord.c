/* Planted bugs of several daemons: what a careless member would do with etcd. */
#include <string.h>

#include "replication/cluster/cluster_failover.h"
#include "sim.h"

WRAP(coord_next);
bool __wrap_coord_next(struct coord *c, usec_t now, uint64_t random, struct kv_txn *t)
{
    const enum sim_bug bug = sim_world->bug;
    if (!__real_coord_next(c, now, random, t))
        return false;
    if (bug == SIM_BUG_BLIND_LEADER_LEASE && c->asked == COORD_TAKE)
        t->n_compares = 0;
    if (bug == SIM_BUG_TIMEOUT_IS_NO && c->asked == COORD_RECORD &&
        sim_current()->process.notes.blind)
        t->n_compares = 0;
    return true;
}

/* The answer shows a state that no watch has reported. */
static void be_deaf(struct sim_notes *a, const struct coord *k, struct kv_answer *r)
{
    for (int i = 0; i < r->n_rows; i++) {
        if (strcmp(r->rows[i].key, "state") != 0)
            continue;
        if (a->notified || !a->state.key || k->leader_until)
            a->state = r->rows[i];
        r->rows[i] = a->state;
        a->notified = false;
    }
}

/* What was concluded from an answer. */
static void spoil_learned(const struct sim *s, struct sim_daemon *d, enum coord_ask asked,
                          bool done)
{
    struct coord *k = d->cluster->coord;
    if (s->bug == SIM_BUG_LATE_WRITE_LEASE && asked == COORD_RENEW && done)
        k->write_lease_until = sim_daemon_now(s, d) + k->policy.lease_ttl;
    if (s->bug == SIM_BUG_UNEQUAL_LEADER)
        k->agreement.differs = false;
    if (s->bug == SIM_BUG_OWN_LEASE)
        k->agreement.lease = (struct coord_lease_rules){k->policy.counted, k->policy.lease_ttl};
    if (s->bug == SIM_BUG_NEWCOMER_LEADS &&
        k->failsafe.roster.mark != k->failsafe.record.roster.mark)
        k->failsafe.released = k->failsafe.roster.mark;
    int n = 0;
    for (int i = 0; s->bug == SIM_BUG_GONE_IS_DRAINED && i < k->n_members; i++)
        if (!k->members[i].vanished)
            k->members[n++] = k->members[i];
    if (s->bug == SIM_BUG_GONE_IS_DRAINED)
        k->n_members = n;
}

/* Only the members that exist when a primary is assigned have to drain it. */
static void list_members(struct sim_notes *a, const struct coord *k)
{
    if (a->listed_generation == k->state.generation || !k->state.primary[0])
        return;
    a->listed_generation = k->state.generation;
    a->n_listed = k->n_members;
    for (int i = 0; i < a->n_listed; i++)
        a->listed[i] = k->members[i].boot;
}

WRAP(coord_learn);
void __wrap_coord_learn(struct coord *c, const struct kv_answer *a, usec_t now)
{
    static struct kv_answer deaf;
    struct sim_daemon *d = sim_current();
    const enum coord_ask asked = c->asked;
    if (asked == COORD_RECORD)
        d->process.notes.blind = a->outcome == KV_UNKNOWN;
    if (sim_world->bug == SIM_BUG_DEAF_WATCH) {
        deaf = *a;
        be_deaf(&d->process.notes, c, &deaf);
        a = &deaf;
    }
    __real_coord_learn(c, a, now);
    spoil_learned(sim_world, d, asked, a->outcome == KV_DONE);
    list_members(&d->process.notes, c);
}

WRAP(failsafe_message);
bool __wrap_failsafe_message(struct coord *c, usec_t now, char out[FAILSAFE_MESSAGE_MAX])
{
    const bool due = __real_failsafe_message(c, now, out);
    if (due && sim_world->bug == SIM_BUG_BROKEN_PROMISE)
        c->failsafe.promised_at = 0;
    return due;
}

WRAP(failsafe_learn);
void __wrap_failsafe_learn(struct coord *c, const struct failsafe_answer *a,
                           const struct decide_memory *m, usec_t now)
{
    const struct sim *s = sim_world;
    struct failsafe *f = &c->failsafe;
    __real_failsafe_learn(c, a, m, now);
    int confirming = 1;
    for (int i = 0; i < f->n_sessions; i++)
        confirming += f->sessions[i].confirms;
    if ((s->bug == SIM_BUG_STALE_POST && confirming == f->record.roster.n) ||
        (s->bug == SIM_BUG_MAJORITY_CONFIRMS && 2 * (1 + f->n_sessions) > f->record.roster.n))
        f->confirmed_at = f->message_at;
    if (s->bug == SIM_BUG_NO_FAILSAFE)
        f->confirmed_at = 0;
}

void sim_bugs_watch(const struct sim *s, struct sim_daemon *d, bool of_state)
{
    struct coord *k = d->cluster->coord;
    d->process.notes.notified = d->process.notes.notified || of_state;
    if (s->bug == SIM_BUG_BELL_WRITE_LEASE && k->write_lease_until)
        k->write_lease_until = sim_daemon_now(s, d) + k->policy.lease_ttl;
}

static bool is_listed(const struct sim_notes *a, uint64_t boot)
{
    for (int i = 0; i < a->n_listed; i++)
        if (a->listed[i] == boot)
            return true;
    return false;
}

WRAP(coord_barrier);
bool __wrap_coord_barrier(const struct coord *c, uint64_t generation, usec_t now, const char **who)
{
    static struct coord trial;
    int n = 0;
    if (sim_world->bug != SIM_BUG_EARLY_LIST)
        return __real_coord_barrier(c, generation, now, who);
    trial = *c;
    for (int i = 0; i < trial.n_members; i++)
        if (is_listed(&sim_current()->process.notes, trial.members[i].boot))
            trial.members[n++] = trial.members[i];
    trial.n_members = n;
    return __real_coord_barrier(&trial, generation, now, who);
}

WRAP(cluster_run_drop);
void __wrap_cluster_run_drop(struct cluster *c)
{
    if (sim_world->bug != SIM_BUG_OLD_LEADER_LEASE || cluster_term(c))
        __real_cluster_run_drop(c);
}
