/* The second step of routing alone: which nodes may serve a demand. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "route_steps.h"

enum { PRIMARY = 1, AHEAD = 2, BEHIND = 4, REPLICAS = AHEAD | BEHIND };

static const struct topology cluster = {
    .n_nodes = 4,
    .nodes = {{.role = ROLE_PRIMARY},
              {.role = ROLE_REPLICA, .weight = 1, .replay_lsn = 20},
              {.role = ROLE_REPLICA, .weight = 1, .replay_lsn = 10},
              {.role = ROLE_REPLICA, .weight = 1, .replay_lsn = 10, .unreadable = READ_LAG_TIME}}};

static void test_nodes(void **state)
{
    (void)state;
    static const struct {
        enum route_kind kind;
        enum route_reason reason;
        uint64_t nodes;
        lsn_t lsn;
        struct demand demand;
        struct eligible_in in;
    } rows[] = {
        {ROUTE_TO_NODE, RR_READ, REPLICAS, .lsn = 10},
        {ROUTE_TO_NODE, RR_READ, AHEAD, .lsn = 20},
        {ROUTE_TO_NODE, RR_FLOOR, PRIMARY, .lsn = 21},
        {ROUTE_TO_NODE, RR_FLOOR, PRIMARY, .lsn = 21, .in.scope.when_no_replica = NO_REPLICA_ERROR},
        {ROUTE_WAIT, RR_FLOOR, .lsn = 21, .in.time.for_replica = true},
        {ROUTE_HOLD, RR_FLOOR, .lsn = 21, .demand.replica_only = true},
        {ROUTE_HOLD, RR_NO_WRITE_LEASE, .lsn = 21, .in.barred = true},
        {ROUTE_TO_NODE, RR_READ, PRIMARY | REPLICAS, .in.scope.primary_weight = 1},
        {ROUTE_TO_NODE, RR_READ, BEHIND, .in.scope.only = BEHIND},
        {ROUTE_TO_NODE, RR_READ, BEHIND, .in.avoid = AHEAD},
        {ROUTE_TO_NODE, RR_READ, BEHIND, .in.full = AHEAD},
        {ROUTE_QUEUE, RR_FULL, REPLICAS, .in.full = REPLICAS},
        {ROUTE_TO_NODE, RR_NO_REPLICA, PRIMARY, .in.scope.excluded = PRIMARY | REPLICAS},
        {ROUTE_TO_NODE, RR_LOCKED, PRIMARY, .demand.primary = RR_LOCKED},
        {ROUTE_TO_NODE, RR_READ, REPLICAS, .demand.primary = RR_LOCKED,
         .in.scope.forbidden = PRIMARY},
        {ROUTE_REFUSE, RR_ZONE, .demand.primary = RR_WRITE, .in.scope.forbidden = PRIMARY},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = {.lsn = rows[i].lsn};
        struct demand d = rows[i].demand;
        struct eligible_in in = rows[i].in;
        in.judge_wait = route_judge_wait;
        d.session = &session;
        d.follows_session = true;
        in.topo = &cluster;
        const struct eligible e = eligible_nodes(&d, &in);
        if (e.kind != rows[i].kind || e.reason != rows[i].reason || e.nodes != rows[i].nodes)
            fail_msg("row %zu: %s, nodes %x", i, route_reason_token(e.reason), (unsigned)e.nodes);
        assert_int_equal(eligible_waits(&d, &in, &e), e.kind == ROUTE_WAIT);
    }
}

static void test_fit(void **state)
{
    (void)state;
    static const struct {
        enum route_fit fit;
        int node;
        struct freshness session;
        uint64_t only;
        bool forced;
    } rows[] = {
        {FIT_SERVES, .node = 1, .session.lsn = 20},
        {FIT_BEHIND, .node = 2, .session.lsn = 20},
        {FIT_SERVES, .node = 2, .session = {.lsn = 20, .met = true}},
        {FIT_LAGS, .node = 3},
        {FIT_UNWANTED, .node = 4},
        {FIT_UNWANTED, .node = 1, .only = BEHIND},
        {FIT_NOT_PRIMARY, .node = 1, .forced = true},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = rows[i].session;
        const struct demand d = {.primary = rows[i].forced ? RR_FORCED_PRIMARY : RR_NONE,
                                 .asks_for_primary = rows[i].forced,
                                 .follows_session = true,
                                 .session = &session};
        const struct eligible_in in = {
            .topo = &cluster, .scope.only = rows[i].only, .judge_wait = route_judge_wait};
        assert_int_equal(eligible_fit(&d, &in, rows[i].node), rows[i].fit);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nodes),
        cmocka_unit_test(test_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
