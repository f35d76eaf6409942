/* The third step of routing: which of the eligible nodes is best? This step can cost time, but it
 * cannot make a read stale. Pure; the caller owns the state of the balance and the randomness. */
#ifndef TANIST_CORE_CHOICE_H
#define TANIST_CORE_CHOICE_H

#include "balance.h"
#include "eligible.h"

/* A session's last read binds it to its replica until the next sample of WAL positions. Reads that
 * come faster than samples would keep it there for ever. So from time to time it rebalances: if
 * other replicas are behind in their shares, a read waits for the sample (rebalance.h). */
enum rebalance { REBALANCE_NOT_DUE = 0, REBALANCE_DUE, REBALANCE_WAITING };

struct choice_in {
    const struct topology *topo;
    usec_t now, slow_start;
    uint32_t primary_weight;
    struct balance_rules rules;
    /* These arrays are indexed by node, and struct balance_load explains them. The last two may be
     * NULL. None is read for ELIGIBLE_PRIMARY. */
    const uint32_t *in_flight;
    const usec_t *latency;
    const uint8_t *tier;
    struct balance_state *state;
    struct prng *prng;
    /* The node that the session keeps under balance_by = session, as a set, or 0. */
    uint64_t sticky;
    enum rebalance rebalance;
    /* The number of the session's reads on its replica since it last had a choice. */
    uint32_t reads;
};

/* Returns the decision, and charges a read to its node. `e` must be a result of eligible_nodes. */
struct route_out choice_make(const struct demand *d, const struct eligible *e,
                             const struct choice_in *in);
/* Returns true if choice_make would have the read wait to rebalance. It charges nothing. */
bool choice_rebalances(const struct demand *d, const struct eligible *e,
                       const struct choice_in *in);

#endif
