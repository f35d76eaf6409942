#include "loss_bound.h"

#include "replication/base/bug.h"

static bool may_be_promoted(const struct view_node *n)
{
    return n->promotable && !n->drained &&
           (!n->seen || (n->obs.role == ROLE_REPLICA && !n->obs.delayed));
}

static uint64_t bytes_behind(lsn_t position, lsn_t of)
{
    return of > position ? of - position : 0;
}

enum loss_risk loss_risk_of(const struct loss_facts *f)
{
    const struct view *v = f->view;
    BUG_ON(f->primary >= v->n_nodes);
    if (f->primary < 0)
        return LOSS_RISK_NONE;
    const lsn_t written = view_position(v, f->primary);
    uint64_t best = UINT64_MAX, worst_eligible = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        if (i == f->primary || view_is_remote(v, f->primary, i) || !may_be_promoted(&v->nodes[i]))
            continue;
        const lsn_t received = view_position(v, i);
        const uint64_t lag = bytes_behind(received, written);
        if (lag < best)
            best = lag;
        if (v->nodes[i].seen && bytes_behind(received, f->reported) <= f->max_lag &&
            lag > worst_eligible)
            worst_eligible = lag;
    }
    if (best == UINT64_MAX)
        return LOSS_RISK_NONE;
    const uint64_t lag = best > worst_eligible ? best : worst_eligible, quarter = f->max_lag / 4;
    return lag > 3 * quarter ? LOSS_RISK_HIGH : lag > quarter ? LOSS_RISK_RISING : LOSS_RISK_NONE;
}
