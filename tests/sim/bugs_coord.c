/* Planted bugs of several daemons: what a careless member status would do with the store. */
#include <string.h>

#include "manager.h"

/* A question on its way to the store. */
void sim_bugs_ask(struct sim *s, struct sim_daemon *d, struct register_txn *t)
{
    struct sim_member_shell *a = &d->m.member_status;
    if (s->bug == SIM_BUG_BLIND_LEADER_LEASE && a->k.asked == COORD_TAKE)
        t->n_compares = 0;
    if (s->bug == SIM_BUG_TIMEOUT_IS_NO && a->k.asked == COORD_RECORD && a->blind)
        t->n_compares = 0;
}

/* The answer shows a state that no bell has told of. */
static void be_deaf(struct sim_member_shell *a, struct register_answer *r)
{
    for (int i = 0; i < r->n_rows; i++) {
        if (strcmp(r->rows[i].key, "state") != 0)
            continue;
        if (a->told || !a->state.key || a->k.leader_until)
            a->state = r->rows[i];
        r->rows[i] = a->state;
        a->told = false;
    }
}

void sim_bugs_answer(struct sim *s, struct sim_daemon *d, struct register_answer *r)
{
    struct sim_member_shell *a = &d->m.member_status;
    if (a->k.asked == COORD_RECORD)
        a->blind = r->outcome == REGISTER_UNKNOWN;
    if (s->bug == SIM_BUG_DEAF_WATCH)
        be_deaf(a, r);
}

/* What was concluded from it. */
void sim_bugs_learned(struct sim *s, struct sim_daemon *d, enum coord_ask asked, bool done)
{
    struct coord *k = &d->m.member_status.k;
    if (s->bug == SIM_BUG_LATE_WRITE_LEASE && asked == COORD_RENEW && done)
        k->write_lease_until = sim_manager_now(s, d) + k->policy.patience;
    if (s->bug == SIM_BUG_UNEQUAL_LEADER)
        k->agreement.differs = false;
    if (s->bug == SIM_BUG_OWN_LEASE)
        k->agreement.lease = (struct coord_lease_rules){k->policy.counted, k->policy.patience};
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

void sim_bugs_promised(struct sim *s, struct sim_daemon *d)
{
    if (s->bug == SIM_BUG_BROKEN_PROMISE)
        d->m.member_status.k.failsafe.promised_at = 0;
}

void sim_bugs_confirmed(struct sim *s, struct sim_daemon *d)
{
    struct failsafe *f = &d->m.member_status.k.failsafe;
    int confirming = 1;
    for (int i = 0; i < f->n_sessions; i++)
        confirming += f->sessions[i].confirms;
    if ((s->bug == SIM_BUG_STALE_POST && confirming == f->record.roster.n) ||
        (s->bug == SIM_BUG_MAJORITY_CONFIRMS && 2 * (1 + f->n_sessions) > f->record.roster.n))
        f->confirmed_at = f->message_at;
    if (s->bug == SIM_BUG_NO_FAILSAFE)
        f->confirmed_at = 0;
}

void sim_bugs_bell(struct sim *s, struct sim_daemon *d, bool of_state)
{
    struct coord *k = &d->m.member_status.k;
    d->m.member_status.told = d->m.member_status.told || of_state;
    if (s->bug == SIM_BUG_BELL_WRITE_LEASE && k->write_lease_until)
        k->write_lease_until = sim_manager_now(s, d) + k->policy.patience;
}

/* Who is there when a writer is assigned is who must let go of it. */
void sim_bugs_list(struct sim_daemon *d)
{
    struct sim_member_shell *a = &d->m.member_status;
    a->n_listed = a->k.n_members;
    for (int i = 0; i < a->n_listed; i++)
        a->listed[i] = a->k.members[i].boot;
}

static bool is_listed(const struct sim_member_shell *a, uint64_t boot)
{
    for (int i = 0; i < a->n_listed; i++)
        if (a->listed[i] == boot)
            return true;
    return false;
}

bool sim_bugs_barrier(const struct sim *s, const struct sim_daemon *d)
{
    static struct coord trial;
    const struct sim_member_shell *a = &d->m.member_status;
    int n = 0;
    trial = a->k;
    for (int i = 0; i < trial.n_members; i++)
        if (is_listed(a, trial.members[i].boot))
            trial.members[n++] = trial.members[i];
    trial.n_members = n;
    return coord_barrier(&trial, trial.state.reign, sim_manager_now(s, d), NULL);
}
