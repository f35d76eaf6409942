/* Status must foretell what the death of the primary brings. */
#include "check_forecast.h"

#include "replication/cluster/cluster_readiness.h"
#include "sim.h"
#include "tests/fuzz/wrap.h"

WRAP(decide);

/* Makes the view what it will be once the death is noticed, if nothing else happens. Returns true if a replica streamed. */
static bool notice_death(struct view *v, int primary)
{
    const bool followed = view_followers(v, primary) > 0;
    v->nodes[primary].health = (struct health){.verdict = HEALTH_DOWN};
    for (int i = 0; i < v->n_nodes; i++)
        if (view_upstream(v, i) == primary)
            v->nodes[i].obs.streaming = v->nodes[i].obs.receiver = false;
    return followed;
}

static bool has_reason(const struct view *v, const struct decision *d, enum candidate_reason why)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (d->candidates.reason[i] == why)
            return true;
    return false;
}

static bool is_about_replicas(enum failover_reason r)
{
    return r == FAILOVER_WOULD_WORK || r == FAILOVER_NO_QUORUM || r == FAILOVER_UNPROTECTED ||
           r == FAILOVER_NO_CANDIDATE;
}

void sim_check_forecast(struct sim *s, struct sim_daemon *d, int node)
{
    static struct view after;
    struct cluster *c = d->cluster;
    if (node != c->topo.writer || c->view.nodes[node].health.verdict != HEALTH_OK ||
        failover_running(&c->failover) || cluster_authority(c) != AUTHORITY_HELD)
        return;
    const struct readiness told = cluster_readiness(c, false);
    const int successor = told.can_fail_over ? c->readiness.candidates.preferred : -1;
    struct decide_policy policy = cluster_policy(c);
    struct decision decision;
    policy.mode = FAILOVER_AUTOMATIC;
    after = c->view;
    const bool followed = notice_death(&after, node);
    __real_decide(&after, &c->memory, &policy, AUTHORITY_HELD, &c->topo, clock_now(c->clock),
                  &decision);
    const bool decided = decision.start || decision.verdict == DECIDE_DOWN_QUORUM ||
                         decision.verdict == DECIDE_DOWN_NO_CANDIDATE;
    /* A replica that streamed has got further since its last probe. */
    if (!decided || !is_about_replicas(told.failover) ||
        (followed && has_reason(&after, &decision, CANDIDATE_BELOW_MINIMUM)))
        return;
    const int chosen = decision.start ? decision.candidates.preferred : -1;
    if (chosen != successor)
        sim_check_fail(s, "status foretells who takes over", "node %d was foretold, node %d chosen",
                       successor, chosen);
}
