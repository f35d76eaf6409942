/* The choice of the candidate, and the detour of one that is named or preferred but lacks WAL: it follows the most advanced
 * replica until it has the same, is detached again, and is chosen anew. It still counts as detached from the old primary
 * meanwhile, because nothing that it tells another replica confirms a commit. */
#include "failover_run.h"

#include "replication/base/bug.h"
#include "replication/core/decide/history_change.h"

/* A detached replica that may not be promoted can have commits that no candidate has. */
static int furthest_detached(const struct failover_ctx *c, int best)
{
    const struct view *v = c->in->view;
    const uint64_t sources =
        c->f->only | (c->f->named < 0 ? failover_run_known(c) & view_remote(v, best) : 0);
    for (int i = 0; i < v->n_nodes; i++)
        if ((sources & BIT(i)) && v->nodes[i].timeline == v->nodes[best].timeline &&
            view_position(v, i) > view_position(v, best))
            best = i;
    return best;
}

void failover_fetch_choose(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct view *v = c->in->view;
    const bool counted = failover_run_strict(c) && f->kind == FAILOVER_UNPLANNED;
    f->only = counted ? failover_run_known(c) : 0;
    const int ahead = failover_run_ahead(c);
    int best = ahead >= 0 ? ahead : failover_run_rank(c);
    if (best >= 0 && f->fetch == FETCH_NOT_TRIED)
        best = furthest_detached(c, best);
    f->candidate = best;
    const bool found = best >= 0 && (!counted || failover_run_proven(c, f->only));
    f->only = 0;
    f->candidate = !found ? -1 : f->named >= 0 ? f->named : f->candidates.preferred;
    /* The candidate of a switchover gets the rest from the old primary. */
    const bool lacks = found && f->kind == FAILOVER_UNPLANNED &&
                       view_position(v, f->candidate) < view_position(v, best);
    f->source = lacks ? best : -1;
}

void failover_fetch_begin(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const usec_t timeout = c->in->policy->catchup_timeout;
    BUG_ON(f->source < 0);
    f->fetch = FETCH_TRIED;
    if (f->named >= 0)
        failover_run_move(c, FAILOVER_CATCHUP, timeout,
                          "the named node lacks what another one has");
    else
        failover_run_move(c, FAILOVER_CATCHUP, timeout / 2,
                          "the preferred node lacks what another one has");
    /* If the source's WAL may have diverged from the primary's, the candidate is marked likewise.
     * The mark is journaled before any of that WAL is fetched. */
    if (history_inherit_mark(&f->memory, failover_run_node(c, f->candidate)->name,
                             failover_run_node(c, f->source)->name))
        failover_run_journal(c, FAILOVER_CATCHUP);
}

static bool is_gone(const struct failover_ctx *c, int i)
{
    return !failover_run_ready(c, i) && failover_run_node(c, i)->health.verdict != HEALTH_SUSPECT;
}

/* The candidate could not fetch its missing WAL, so the failover falls back to the fetch's source,
 * which was checked when it was chosen. A new election would need an answer from the candidate that
 * has just failed. So one is held only if the source is gone or has restarted, perhaps from a disk
 * snapshot. */
static void fall_back(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const int source = f->source;
    f->source = -1;
    failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                      "the preferred node did not get what it lacks");
    if (f->candidates.reason[source] != CANDIDATE_OK || is_gone(c, source) ||
        failover_run_node(c, source)->incarnation_since > f->started_at)
        return;
    f->candidate = source;
    failover_run_move(c, FAILOVER_CATCHUP, c->in->policy->catchup_timeout,
                      "falling back to the most advanced node");
}

/* Returns true if the fetch is given up, and the run has moved. */
static bool end_failed_fetch(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const bool late = failover_run_late(c), gone = is_gone(c, f->candidate);
    if (f->cancel)
        failover_run_abort(c, "canceled");
    else if (f->named < 0 && (late || gone || f->fetch == FETCH_FAILED || is_gone(c, f->source)))
        fall_back(c);
    else if (gone)
        failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                          "the candidate is gone");
    else if (late)
        failover_run_abort(c, "the named node did not get what it lacks");
    else
        return false;
    return true;
}

/* A preferred node must also replay as far as its source: the new choice passes over one whose replay is late. */
static bool has_fetched(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    const struct observation *candidate = &failover_run_node(c, f->candidate)->obs;
    if (candidate->sent_at < f->since ||
        view_position(c->in->view, f->candidate) < view_position(c->in->view, f->source))
        return false;
    return f->named >= 0 ||
           candidate->replay_lsn >= failover_run_node(c, f->source)->obs.replay_lsn;
}

bool failover_fetch_step(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const uint64_t bit = BIT(f->candidate);
    BUG_ON(f->source < 0);
    if (end_failed_fetch(c))
        return true;
    if (f->phase == PHASE_BEGIN && !f->journaling) {
        f->stopped |= bit;
        failover_end_point(c, bit, f->source);
        f->phase = PHASE_FETCH_REPOINT;
    }
    if (f->phase == PHASE_FETCH_REPOINT && failover_end_pointed(c, f->source))
        f->phase = PHASE_FETCH_RECEIVE;
    if (f->phase == PHASE_FETCH_RECEIVE && has_fetched(c)) {
        failover_run_emit(c, FX_STOP_RECEIVER, f->candidate);
        f->pending |= bit;
        f->phase = PHASE_FETCH_DETACH;
    }
    if (f->phase == PHASE_FETCH_DETACH && !f->pending) {
        failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                          f->named >= 0 ? "the named node has the same"
                                        : "the preferred node has the same");
        return true;
    }
    failover_run_ask_again(c, -1);
    return false;
}
