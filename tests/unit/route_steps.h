/* The three steps of routing in a row, as proxy/client/route/choose_node.c takes them. */
#ifndef TANIST_TESTS_ROUTE_STEPS_H
#define TANIST_TESTS_ROUTE_STEPS_H

#include "proxy/core/route/choice.h"
#include "proxy/core/route/replica_wait.h"

struct route_steps {
    struct demand_in batch;
    struct eligible_in nodes;
    /* Its snapshot, time and primary_weight are taken from `nodes`. */
    struct choice_in loads;
};

/* The facts are in->arg, or those of idle nodes if that is NULL. */
static inline enum replica_wait route_judge_wait(const struct demand *d,
                                                 const struct eligible_in *in, int node,
                                                 const struct cutoff_result *lacks)
{
    static const struct replica_wait_facts idle;
    return replica_wait_judge(in->arg ? in->arg : &idle, d, in, node, lacks);
}

static inline struct eligible_in route_nodes(const struct route_steps *in)
{
    struct eligible_in nodes = in->nodes;
    nodes.judge_wait = route_judge_wait;
    return nodes;
}

static inline struct choice_in route_loads(const struct route_steps *in)
{
    struct choice_in loads = in->loads;
    loads.topo = in->nodes.topo;
    loads.now = in->nodes.now;
    loads.primary_weight = in->nodes.scope.primary_weight;
    return loads;
}

static inline struct route_out route_decide(const struct route_steps *in)
{
    const struct demand d = demand_of(&in->batch);
    const struct eligible_in nodes = route_nodes(in);
    const struct eligible e = eligible_nodes(&d, &nodes);
    const struct choice_in loads = route_loads(in);
    return choice_make(&d, &e, &loads);
}

static inline bool route_waits(const struct route_steps *in)
{
    const struct demand d = demand_of(&in->batch);
    const struct eligible_in nodes = route_nodes(in);
    const struct eligible e = eligible_nodes(&d, &nodes);
    const struct choice_in loads = route_loads(in);
    return eligible_waits(&d, &nodes, &e) ||
           (loads.rebalance == REBALANCE_WAITING && choice_rebalances(&d, &e, &loads));
}

static inline bool route_stays(const struct route_steps *in, int node)
{
    const struct demand d = demand_of(&in->batch);
    const struct eligible_in nodes = route_nodes(in);
    return eligible_fit(&d, &nodes, node) == FIT_SERVES;
}

#endif
