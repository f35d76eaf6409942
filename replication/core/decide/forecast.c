#include "forecast.h"

#include "minimum_lsn.h"
#include "objection.h"
#include "replication/core/observe/replica_timeline.h"

/* Returns the newest position that the primary is known to have had. */
static lsn_t last_position(const struct view *v, const struct decide_memory *m, int primary)
{
    lsn_t lsn = m->writer_lsn;
    if (primary < 0 || !view_of_cluster(&v->nodes[primary], m->system_identifier) ||
        !view_may(&v->nodes[primary], MARK_TESTIFY))
        return lsn;
    if (v->acknowledged.timeline == m->timeline && v->acknowledged.lsn > lsn)
        lsn = v->acknowledged.lsn;
    return view_position(v, primary) > lsn ? view_position(v, primary) : lsn;
}

/* The minimum LSN comes from the primary's report of its replicas, which is often newer than their own last probes. A failover would
 * probe them again. */
static uint64_t below_minimum(const struct view *v, const struct decide_memory *m, int primary)
{
    const bool reports = primary >= 0 && v->nodes[primary].health.verdict == HEALTH_OK &&
                         v->nodes[primary].obs.role == ROLE_PRIMARY &&
                         view_may(&v->nodes[primary], MARK_SERVE) && view_followers(v, primary) > 0;
    return reports ? 0 : minimum_lsn_unmet(v, m);
}

struct candidate_rules forecast_rules(const struct view *v, const struct decide_memory *m,
                                      const struct decide_policy *p, int primary)
{
    return (struct candidate_rules){
        .system_identifier =
            m->system_identifier ? m->system_identifier : decide_common_identifier(v),
        .timeline = m->timeline,
        .writer_lsn = last_position(v, m, primary),
        .writer = primary,
        .named = -1,
        /* WAL that the quorum has not confirmed was never acknowledged. */
        .max_lag = p->quorum.k ? UINT64_MAX : p->failover_max_lag,
        .below_minimum = p->quorum.k ? below_minimum(v, m, primary) : 0,
        .as_if_down = true,
    };
}

static uint64_t barred_nodes(const struct view *v)
{
    uint64_t nodes = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].faults & NODE_FAULT_BARRED)
            nodes |= BIT(i);
    return nodes;
}

enum forecast forecast_failover(const struct view *v, const struct decide_memory *m,
                                const struct decide_policy *p, int primary,
                                struct candidate_list *out)
{
    const struct candidate_rules rules = forecast_rules(v, m, p, primary);
    const uint64_t barred = barred_nodes(v);
    (void)candidate_rank(v, &rules, out);
    candidate_bar(out, barred);
    const uint64_t members =
        replica_timeline_comparable(v, view_ready(v, primary) & ~barred, m->timeline);
    if (p->quorum.k && !quorum_revoked(&m->quorum, v, members))
        return FORECAST_NO_QUORUM;
    return out->n > 0 ? FORECAST_PROMOTES : FORECAST_NO_CANDIDATE;
}
