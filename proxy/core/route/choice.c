#include "choice.h"

#include "replication/base/bug.h"

static void loads_of(const struct choice_in *in, uint64_t among,
                     struct balance_load loads[TOPO_NODES_MAX])
{
    const struct topology *t = in->topo;
    for (int i = 0; i < t->n_nodes; i++) {
        const struct topo_node *n = &t->nodes[i];
        const uint32_t weight = i == t->writer ? in->primary_weight : n->weight;
        if (!(among & route_bit(i))) {
            loads[i].eligible = false;
            continue;
        }
        loads[i] = (struct balance_load){.eligible = true,
                                         .tier = in->tier ? in->tier[i] : 0,
                                         .weight = weight * topo_share(n, in->slow_start, in->now),
                                         .in_flight = in->in_flight[i],
                                         .latency = in->latency ? in->latency[i] : 0,
                                         .since = n->readable_since};
    }
}

static bool has_better(const struct choice_in *in, uint64_t among, int node)
{
    struct balance_load loads[TOPO_NODES_MAX];
    loads_of(in, among, loads);
    return balance_leaves(&in->rules, loads, in->topo->n_nodes, in->state,
                          (struct balance_stay){node, in->reads});
}

bool choice_rebalances(const struct demand *d, const struct eligible *e, const struct choice_in *in)
{
    const int node = d->session->node;
    const uint64_t own = route_bit(node);
    if (in->rebalance == REBALANCE_NOT_DUE || in->sticky || !d->follows_session ||
        !(e->soon & ~own))
        return false;
    if (in->rebalance == REBALANCE_DUE)
        return d->session->open && e->fresh == own && has_better(in, e->soon, node);
    /* The wait ends when a better replica is fresh, or when none is better any more. */
    return has_better(in, e->soon, node) && !has_better(in, e->soon & (e->fresh | own), node);
}

struct route_out choice_make(const struct demand *d, const struct eligible *e,
                             const struct choice_in *in)
{
    if (choice_rebalances(d, e, in))
        return (struct route_out){.kind = ROUTE_WAIT,
                                  .reason = RR_OPEN,
                                  .node = -1,
                                  .want_sample = true,
                                  .rebalances = true};
    struct route_out out = {
        .kind = e->kind, .reason = e->reason, .node = -1, .want_sample = e->want_sample};
    if (e->kind != ROUTE_TO_NODE) {
        out.wanted = e->kind == ROUTE_QUEUE ? e->nodes : 0;
    } else if (e->basis == ELIGIBLE_REPLICAS) {
        struct balance_load loads[TOPO_NODES_MAX];
        loads_of(in, e->nodes & in->sticky ? in->sticky : e->nodes, loads);
        out.node = balance_pick(&in->rules, loads, in->topo->n_nodes, in->state, in->prng);
        BUG_ON(out.node == BALANCE_NONE);
        out.reason = out.node == in->topo->writer ? RR_SHARE : RR_READ;
        out.chose = (e->nodes & (e->nodes - 1)) != 0;
    } else {
        out.node = in->topo->writer;
        /* A read that falls back counts towards the primary's share. */
        if (e->basis == ELIGIBLE_FALLBACK && in->primary_weight > 0)
            balance_charge(in->state, out.node, in->primary_weight * BALANCE_UNIT);
    }
    return out;
}
