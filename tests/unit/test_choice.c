/* The third step of routing alone: which eligible node is best. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/choice.h"

enum { PRIMARY = 1, BUSY = 2, IDLE = 4, BOTH = BUSY | IDLE };

/* The session's last read ran on the busy replica, node 1. */
static void test_choice(void **state)
{
    (void)state;
    static const struct topology t = {.n_nodes = 3,
                                      .nodes = {{.weight = 1}, {.weight = 1}, {.weight = 1}}};
    static const uint32_t in_flight[] = {0, 50, 0};
    static const struct {
        int node;
        enum route_reason reason;
        enum eligible_basis basis;
        uint64_t nodes, soon, sticky;
        enum rebalance rebalance;
    } rows[] = {
        {0, RR_WRITE, ELIGIBLE_PRIMARY, .nodes = PRIMARY},
        {0, RR_FLOOR, ELIGIBLE_FALLBACK, .nodes = PRIMARY},
        {0, RR_SHARE, ELIGIBLE_REPLICAS, .nodes = PRIMARY | BUSY},
        {2, RR_READ, ELIGIBLE_REPLICAS, .nodes = BOTH},
        {1, RR_READ, ELIGIBLE_REPLICAS, BOTH, .sticky = BUSY},
        {2, RR_READ, ELIGIBLE_REPLICAS, IDLE, .sticky = BUSY},
        {1, RR_READ, ELIGIBLE_REPLICAS, BUSY, .soon = BOTH},
        {1, RR_READ, ELIGIBLE_REPLICAS, BUSY, .rebalance = REBALANCE_DUE},
        {-1, RR_OPEN, ELIGIBLE_REPLICAS, BUSY, .soon = BOTH, .rebalance = REBALANCE_DUE},
        {-1, RR_OPEN, ELIGIBLE_REPLICAS, BUSY, .soon = BOTH, .rebalance = REBALANCE_WAITING},
        {2, RR_READ, ELIGIBLE_REPLICAS, BOTH, .soon = BOTH, .rebalance = REBALANCE_WAITING},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = {.open = true, .node = 1};
        struct balance_state balance = {0};
        struct prng prng;
        prng_init(&prng, i);
        const struct demand d = {.follows_session = true, .session = &session};
        const struct eligible e = {.basis = rows[i].basis,
                                   .kind = ROUTE_TO_NODE,
                                   .reason = rows[i].basis == ELIGIBLE_REPLICAS ? RR_READ
                                                                                : rows[i].reason,
                                   .nodes = rows[i].nodes,
                                   .fresh = rows[i].nodes & BOTH,
                                   .soon = rows[i].soon};
        const struct choice_in in = {.topo = &t,
                                     .primary_weight = 1,
                                     .rules.policy = BALANCE_LEAST_BUSY,
                                     .in_flight = in_flight,
                                     .state = &balance,
                                     .prng = &prng,
                                     .sticky = rows[i].sticky,
                                     .rebalance = rows[i].rebalance};
        const struct route_out out = choice_make(&d, &e, &in);
        if (out.node != rows[i].node || out.reason != rows[i].reason)
            fail_msg("row %zu: node %d, %s", i, out.node, route_reason_token(out.reason));
        /* Every read that runs is charged, and nothing else is. */
        assert_int_equal(balance.most > 0, out.node >= 0 && e.basis != ELIGIBLE_PRIMARY);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_choice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
