/* What clusters do that no crash or lost message explains: replay that lags or pauses, a primary with higher limits than its
 * replicas, a disk that hangs, and another manager. The models, and the rules that concern them. */
#include <sys/param.h>

#include "sim.h"

/* ---- replay ---- */

bool sim_cond_paused(const struct sim_node *n)
{
    return n->recovery && (n->paused_at || n->limit_in_wal > n->limit);
}

void sim_cond_replay(struct sim_node *n)
{
    if (!sim_cond_paused(n))
        n->replay = n->replay + n->replay_rate < n->flush ? n->replay + n->replay_rate : n->flush;
    /* A new primary_conninfo takes effect when the stream has ended, or when replay needs more WAL. */
    if (n->leaving && (!n->streaming || (n->replay == n->flush && !sim_cond_paused(n)))) {
        n->leaving = n->streaming = false;
        n->upstream = -1;
        n->confirmed = 0;
    }
}

bool sim_cond_keeps_receiver(struct sim_node *n)
{
    n->leaving = n->recovery && n->streaming && (n->replay < n->flush || sim_cond_paused(n));
    return n->leaving;
}

void sim_cond_end_senders(struct sim *s, int primary)
{
    for (int i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].upstream == primary) {
            s->nodes[i].streaming = false;
            s->nodes[i].confirmed = 0;
        }
}

/* ---- limits ---- */

void sim_cond_raise_limit(struct sim *s, int i)
{
    sim_pg_crash(s, i);
    s->nodes[i].limit++;
    sim_pg_start(s, i);
}

void sim_cond_level_limits(struct sim *s)
{
    uint32_t highest = 0;
    for (int i = 0; i < s->n_nodes; i++)
        highest = MAX(highest, s->nodes[i].limit);
    /* The primary whose WAL has paused a replica may have been rebuilt with a lower limit since. */
    for (int i = 0; s->healed && i < s->n_nodes; i++)
        if (s->nodes[i].recovery)
            highest = MAX(highest, s->nodes[i].limit_in_wal);
    for (int i = 0; i < s->n_nodes; i++) {
        if (s->nodes[i].limit == highest)
            continue;
        const bool ran = s->nodes[i].up;
        sim_pg_crash(s, i);
        s->nodes[i].limit = highest;
        if (ran)
            sim_pg_start(s, i);
    }
}

static void note_awaited(const struct sim *s, struct sim_daemon *d)
{
    const struct failover *f = &d->cluster->failover;
    for (int k = 1; k < f->n_moves; k++) {
        const usec_t took = f->moves[k].at - f->moves[k - 1].at;
        if (f->moves[k].from != FAILOVER_CHOOSING || f->moves[k].at != f->since ||
            took < d->cluster->policy.failover.revoke_timeout)
            continue;
        for (int i = 0; i < s->n_nodes; i++)
            if (d->cluster->view.nodes[i].obs.unread_wal)
                d->process.notes.awaited_in_vain[i] = f->since;
    }
}

void sim_cond_check_chosen(struct sim *s, struct sim_daemon *d)
{
    note_awaited(s, d);
    const struct failover *f = &d->cluster->failover;
    const struct sim_node *n = &s->nodes[f->candidate];
    const struct view_node *seen = &d->cluster->view.nodes[f->candidate];
    const bool known = seen->obs.postmaster_start == (int64_t)n->incarnation &&
                       d->process.notes.limit_seen[f->old_writer] > n->limit &&
                       d->cluster->view.nodes[f->old_writer].obs.role == ROLE_PRIMARY;
    if (known && n->limit_in_wal > n->limit)
        sim_check_fail(s, "a replica that a promotion would end is not chosen", "node %d",
                       f->candidate);
    if (f->kind == FAILOVER_SWITCHOVER && n->paused_at &&
        n->paused_at < d->process.notes.asked_at && n->replay < d->process.notes.asked_lsn)
        sim_check_fail(s, "a switchover holds no writer for replay that is known to stand still",
                       "node %d", f->candidate);
}

/* ---- a disk that hangs ---- */

void sim_cond_beat(struct sim *s, int i, bool beat, struct observation *o)
{
    struct sim_node *n = &s->nodes[i];
    if (n->recovery)
        return;
    o->flush_due = beat || n->disk_hangs;
    if (beat && !n->disk_hangs)
        n->flush += 10;
}

void sim_cond_check_probe(struct sim *s, struct sim_daemon *d, int i, bool answered)
{
    const struct sim_node *n = &s->nodes[i];
    const struct health *h = &d->cluster->view.nodes[i].health;
    struct sim_stall *seen = &d->process.notes.stalls[i];
    if (!answered || !n->disk_hangs || n->disk_hung > seen->since || n->recovery ||
        s->now - seen->at > SIM_SEC || seen->inc != n->incarnation)
        seen->since = s->now;
    seen->at = s->now;
    seen->inc = n->incarnation;
    if (s->now - seen->since > d->cluster->policy.health.stall_timeout + 3 * SIM_SEC &&
        h->verdict != HEALTH_DOWN)
        sim_check_fail(s, "a primary that cannot commit has failed", "node %d", i);
    if (h->reason != HEALTH_STALLED || n->disk_hung)
        return;
    /* A snapshot that no probe has reached is behind the position that was due. */
    if (s->history.tampered &&
        d->cluster->view.nodes[i].obs.postmaster_start != (int64_t)n->incarnation)
        s->excuses.counts[EXCUSE_STALLED_SNAPSHOT]++;
    else
        sim_check_fail(s, "a primary that commits has not stalled", "node %d", i);
}

/* ---- another manager ---- */

static bool descends(const struct sim_node *n, uint32_t branch)
{
    for (int i = 0; i < n->n_forks; i++)
        if (n->forks[i].branch == branch)
            return true;
    return false;
}

void sim_cond_check_decision(struct sim *s, const struct sim_daemon *d,
                             const struct decision *found)
{
    if (s->mode != FAILOVER_FOLLOW || found->writer < 0 || found->verdict == DECIDE_NO_AUTHORITY)
        return;
    const struct sim_node *w = &s->nodes[found->writer];
    for (int i = 0; i < s->n_nodes; i++) {
        const struct view_node *seen = &d->cluster->view.nodes[i];
        if (seen->obs.role == ROLE_PRIMARY && seen->timeline == s->nodes[i].timeline &&
            d->cluster->view.nodes[found->writer].timeline == w->timeline &&
            descends(&s->nodes[i], w->branch))
            sim_check_fail(s, "follow mode: a replaced primary takes no writes",
                           "node %d was seen promoted, node %d is the writer", i, found->writer);
    }
}

void sim_cond_manage(struct sim *s)
{
    int leader = -1;
    for (int i = 0; i < s->n_nodes; i++)
        if (!s->nodes[i].recovery &&
            (leader < 0 || s->nodes[i].timeline > s->nodes[leader].timeline))
            leader = i;
    for (int i = 0; leader >= 0 && i < s->n_nodes; i++) {
        struct sim_node *n = &s->nodes[i];
        if (i == leader)
            continue;
        /* To end the primary that serves is a fault like any other: the time to recover counts from now. */
        if (i == s->check.reign.writer)
            s->heal_at = s->now;
        if (n->recovery && sim_pg_has(&s->nodes[leader], n->branch, n->flush))
            n->upstream = leader;
        else
            sim_pg_rebuild(s, i, leader);
    }
}
