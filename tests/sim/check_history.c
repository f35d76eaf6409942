/* I10: tanist never removes, by a rewind or a rebuild, the last copy of an acknowledged commit that it
 * has not reported as lost. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/cluster/cluster_history.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/minimum_lsn.h"
#include "replication/core/decide/slots_withheld.h"
#include "sim.h"

/* Beside the run's state: too large to be wiped for each. */
static struct acknowledged_commit {
    uint32_t branch;
    /* It was reported as lost. */
    bool given_up;
    lsn_t lsn;
} acks[SIM_COMMITS_MAX];

/* A replica knows the forks of its primary before it has the WAL up to them. */
static bool has_commit(const struct sim_node *n, const struct acknowledged_commit *c)
{
    return c->lsn <= n->flush && sim_pg_has(n, c->branch, c->lsn);
}

/* A report covers only its own side of a takeover, so the takeover's own gives up nothing. */
static bool is_on_side_of(const struct sim *s, const struct sim_node *primary,
                          const struct acknowledged_commit *c)
{
    const uint64_t abandoned = s->sites.abandoned;
    const uint64_t side = abandoned & BIT(primary - s->nodes) ? abandoned : ~abandoned;
    for (int i = 0; i < s->n_nodes && abandoned; i++)
        if ((side & BIT(i)) && has_commit(&s->nodes[i], c))
            return true;
    return !abandoned;
}

static void give_up_after(struct sim *s, const struct sim_node *primary, lsn_t from)
{
    struct sim_history *h = &s->history;
    h->taken_reported |=
        from <= h->taken_after && !sim_pg_has(primary, h->taken_branch, h->taken_after + 1);
    for (int k = 0; k < h->n_acks; k++)
        if (acks[k].lsn > from && !has_commit(primary, &acks[k]) &&
            is_on_side_of(s, primary, &acks[k]))
            acks[k].given_up = true;
}

/* Returns the node that a command has promoted out of this branch, announced or not, or else the newest writer. */
static int successor_of(const struct sim *s, uint32_t branch)
{
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        if ((s->check.forced & BIT(i)) && !n->recovery && n->branch > branch)
            return i;
    }
    return s->check.newest_writer;
}

void sim_history_acknowledged(struct sim *s, uint32_t branch, lsn_t lsn)
{
    struct sim_history *h = &s->history;
    BUG_ON(h->n_acks == SIM_COMMITS_MAX);
    h->snapshot_served |= branch < SIM_BRANCHES_MAX && h->snapshot_branches[branch];
    /* A daemon that stood still passes on the answer to a commit from before the restore. */
    bool given_up = h->taken_reported && sim_history_was_taken(s, branch, lsn);
    /* A command has given up all that the new primary lacks, also a commit whose answer was under way. */
    const int successor = successor_of(s, branch);
    if (!given_up && branch < SIM_BRANCHES_MAX && s->check.unrevoked[branch] && successor >= 0 &&
        !sim_pg_has(&s->nodes[successor], branch, lsn)) {
        given_up = true;
        s->excuses.counts[EXCUSE_LATE_ANSWER]++;
    }
    acks[h->n_acks++] =
        (struct acknowledged_commit){.branch = branch, .lsn = lsn, .given_up = given_up};
}

void sim_history_give_up(struct sim *s, int node)
{
    give_up_after(s, &s->nodes[node], 0);
}

static const char *value_of(const struct log_kv *kv, int n, const char *key)
{
    for (int i = 0; i < n; i++)
        if (strcmp(kv[i].key, key) == 0)
            return kv[i].value;
    BUG("a report of a loss lacks a key");
}

/* A report gives the least that is lost, so it has a beginning and no end. It says nothing of commits
 * that a node makes after it. */
void sim_history_logged(struct sim *s, const char *event, const struct log_kv *kv, int n)
{
    lsn_t from;
    if (strcmp(event, "cluster.adopted") == 0) {
        const int chosen = view_find(&s->names, value_of(kv, n, "node"));
        sim_history_give_up(s, chosen);
        sim_check_give_up(s, chosen);
        s->check.forced |= BIT(chosen);
        s->protections.exempt = true;
        if (s->check.newest_writer >= 0 && s->check.newest_writer != chosen)
            s->check.unrevoked[s->nodes[s->check.newest_writer].branch] = true;
    }
    if (strcmp(event, "failover.loss") != 0 && strcmp(event, "history.loss") != 0)
        return;
    const int primary = view_find(&s->names, value_of(kv, n, "node"));
    BUG_ON(primary < 0 || !lsn_parse(value_of(kv, n, "lsn_from"), &from));
    /* "Has every commit" gives nothing up. */
    if (strcmp(event, "failover.loss") == 0 && sim_current()->cluster->failover.has_every_commit)
        return;
    give_up_after(s, &s->nodes[primary], from);
    /* The next switchover does not lose what a snapshot has taken before it. */
    if (!s->quorum.k && primary == s->check.newest_writer && s->check.acked_lsn > from &&
        sim_history_was_taken(s, s->check.acked_branch, s->check.acked_lsn))
        s->check.acked_lsn = 0;
    /* By maintenance the operator accepts the primary's own snapshot, also in quorum mode. */
    if (s->history.tampered && cluster_policy(sim_current()->cluster).deliberate &&
        strcmp(event, "history.loss") == 0 && primary == s->check.newest_writer)
        sim_check_give_up(s, primary);
}

static bool is_elsewhere(const struct sim *s, int but, const struct acknowledged_commit *c)
{
    for (int i = 0; i < s->n_nodes; i++)
        if (i != but && has_commit(&s->nodes[i], c))
            return true;
    return false;
}

/* A rebuild that the operator has ordered is the operator's choice. */
void sim_history_check_removal(struct sim *s, int i)
{
    const struct sim_node *n = &s->nodes[i];
    const bool ordered = (s->history.rebuilds & BIT(i)) != 0;
    bool removes = false;
    s->history.rebuilds &= ~BIT(i);
    for (int k = 0; k < s->history.n_acks && !ordered; k++) {
        const struct acknowledged_commit *c = &acks[k];
        if (!has_commit(n, c) || is_elsewhere(s, i, c))
            continue;
        removes = true;
        if (!c->given_up)
            sim_check_fail(
                s, "I10: the last copy of an acknowledged commit is removed only after a report",
                "node %d has branch %u lsn %llu", i, c->branch, (unsigned long long)c->lsn);
    }
    s->history.removals += removes;
}

void sim_history_check_end(struct sim *s, int primary)
{
    const struct sim_history *h = &s->history;
    if (h->only && h->restored && !sim_pg_has(&s->nodes[primary], h->restored, 0))
        sim_check_fail(s, "a restore under maintenance stays the cluster's history",
                       "node %d is on branch %u, not %u", primary, s->nodes[primary].branch,
                       h->restored);
}

/* ---- The planted bugs are the product as it was before core/decide/history.h. ---- */

static bool trusts_restart(void)
{
    return sim_world->bug == SIM_BUG_TRUSTS_SNAPSHOT || sim_world->bug == SIM_BUG_TRUSTS_RESTART;
}

WRAP(history_suffices);
bool __wrap_history_suffices(const struct view *v, const struct decide_memory *m,
                             const struct decide_policy *p, int i)
{
    return sim_world->bug == SIM_BUG_TRUSTS_COPY || __real_history_suffices(v, m, p, i);
}

WRAP(cluster_history_judge);
void __wrap_cluster_history_judge(struct cluster *c, const struct decide_policy *policy)
{
    for (int i = 0; trusts_restart() && i < c->view.n_nodes; i++)
        c->view.nodes[i].previous_start = c->memory.writer_start;
    if (sim_world->bug != SIM_BUG_TRUSTS_COPY)
        __real_cluster_history_judge(c, policy);
}

WRAP(cluster_history_announce);
void __wrap_cluster_history_announce(struct cluster *c, const struct decide_policy *policy,
                                     int primary)
{
    if (sim_world->bug != SIM_BUG_TRUSTS_COPY)
        __real_cluster_history_announce(c, policy, primary);
}

WRAP(acknowledged_before_start);
lsn_t __wrap_acknowledged_before_start(const struct observation *o)
{
    return trusts_restart() ? UINT64_MAX : __real_acknowledged_before_start(o);
}

/* A replica that could not show its timeline has more WAL than a primary that has been replaced, because it has followed the successor. */
static bool is_passed_by_a_successor(const struct sim *s, const struct acknowledged *a)
{
    for (int i = 0; i < s->n_nodes; i++)
        if (sim_excuses_mistaken(s, i, a->timeline) && a->others > a->kept)
            return true;
    return false;
}

WRAP(acknowledged_watch);
void __wrap_acknowledged_watch(struct acknowledged *a, const struct view *v, int primary,
                               lsn_t reported, usec_t now)
{
    if (sim_world->bug != SIM_BUG_TRUSTS_SNAPSHOT)
        __real_acknowledged_watch(a, v, primary, reported, now);
    else
        *a = (struct acknowledged){.timeline = v->nodes[primary].timeline,
                                   .incarnation = v->nodes[primary].obs.postmaster_start};
    /* A leader that was paused with its clock judges its own target, which the next leader has replaced. */
    const bool replaced = sim_world->clock_stood &&
                          strcmp(v->nodes[primary].name, sim_record(sim_world)->writer) != 0;
    if (a->state != ACKNOWLEDGED_SET_BACK || sim_world->history.tampered || sim_world->by_hand ||
        replaced || sim_sites_is_outdated(sim_world, sim_current()))
        return;
    if (is_passed_by_a_successor(sim_world, a))
        sim_world->excuses.counts[EXCUSE_HIDDEN_SUCCESSOR] += a->set_back_at == now;
    else
        sim_check_fail(sim_world, "a primary that has all its WAL is not taken for a snapshot",
                       "node %d is at %llu, and was known at %llu or %llu", primary,
                       (unsigned long long)a->kept, (unsigned long long)a->lsn,
                       (unsigned long long)a->others);
}

WRAP(minimum_lsn_update);
void __wrap_minimum_lsn_update(struct view *v, const struct decide_memory *m,
                               const struct minimum_lsn *reported)
{
    if (sim_world->bug != SIM_BUG_NO_MINIMUM)
        __real_minimum_lsn_update(v, m, reported);
}

WRAP(slots_withheld_plan);
void __wrap_slots_withheld_plan(const struct slots_look *l, struct slots_plan *out)
{
    if (sim_world->bug != SIM_BUG_NO_WITHHOLDING)
        __real_slots_withheld_plan(l, out);
}
