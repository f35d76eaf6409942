/* The first step of routing alone: what a batch must see. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/demand.h"

static void test_needs_primary(void **state)
{
    (void)state;
    static const struct {
        struct demand_in in;
        enum route_reason reason;
    } rows[] = {
        {{.split = true, .read = true}, RR_NONE},
        {{.split = true, .read = true, .locked = true}, RR_LOCKED},
        {{.split = true, .locked = true}, RR_WRITE},
        {{.read = true}, RR_SPLIT_OFF},
        {{.force_primary = true}, RR_FORCED_PRIMARY},
        {{.force_primary = true, .force_replica = true}, RR_NONE},
        {{.force_replica = true, .retry = true}, RR_RETRY},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = {0};
        struct demand_in in = rows[i].in;
        in.session = &session;
        assert_int_equal(demand_of(&in).primary, rows[i].reason);
    }
}

/* The read arrives at 1000. The replica has replayed LSN 50 and all that was flushed at 900. */
static void test_what_a_replica_lacks(void **state)
{
    (void)state;
    static const struct topology t = {
        .n_nodes = 2,
        .covers_acknowledged = true,
        .nodes[1] = {.replay_lsn = 50, .fresh_at = 900, .covers_at = 800}};
    static const struct {
        struct demand_in in;
        struct freshness session;
        enum route_reason lacks;
    } rows[] = {
        {.session.lsn = 50},
        {.session.lsn = 51, .lacks = RR_FLOOR},
        {.session = {.dirty = true, .dirty_since = 950}, .lacks = RR_DIRTY},
        {.session.open = true, .lacks = RR_OPEN},
        {.session = {.dirty = true, .lsn = 51}, .in.level = CONSISTENCY_EVENTUAL},
        {.in.max_lag = 100},
        {.in.hinted_max_lag = 99, .lacks = RR_BOUND},
        {.in = {.max_lag = 99, .hinted_max_lag = 100}, .lacks = RR_BOUND},
        {.in = {.max_lag = 100, .hinted_max_lag = 99}, .lacks = RR_BOUND},
        {.in.cutoffs = {.shown_at = 899, .shown_proof = SHOWN_BY_ANY}},
        {.in.cutoffs = {.shown_at = 900, .shown_proof = SHOWN_BY_ANY}, .lacks = RR_RECENT},
        {.in.cutoffs = {.shown_at = 799, .shown_proof = SHOWN_BY_REPLICAS}},
        {.in.cutoffs = {.shown_at = 800, .shown_proof = SHOWN_BY_REPLICAS}, .lacks = RR_RECENT},
        {.in.cutoffs.tables = {899, 0}},
        {.in.cutoffs.tables = {899, 899}, .lacks = RR_RECENT},
        {.in.cutoffs.tables = {900, 0}, .session.dirty = true, .lacks = RR_RECENT},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = rows[i].session;
        struct demand_in in = rows[i].in;
        in.session = &session;
        in.began = 1000;
        in.level = in.level ? in.level : CONSISTENCY_SESSION;
        const struct demand d = demand_of(&in);
        const struct progress at = demand_progress(&t, NULL, 1, 1000);
        const enum route_reason lacks =
            demand_of_replica(&d, &t, 1, &at, &(struct wal_facts){0}).reason;
        if (lacks != rows[i].lacks)
            fail_msg("row %zu: %s", i, route_reason_token(lacks));
    }
}

static void test_received_positions_need_proof(void **state)
{
    (void)state;
    static const struct topology t = {.n_nodes = 2, .nodes[1].covers_at = 800};
    struct freshness session = {0};
    struct demand d = {.session = &session,
                       .cutoffs = {.shown_at = 799, .shown_proof = SHOWN_BY_ANY}};
    const struct progress at = demand_progress(&t, NULL, 1, 1000);
    assert_int_equal(demand_of_replica(&d, &t, 1, &at, &(struct wal_facts){0}).reason, RR_RECENT);
    d.replica_only = true;
    assert_int_equal(demand_of_replica(&d, &t, 1, &at, &(struct wal_facts){0}).reason, RR_NONE);
}

/* The primary had LSN 40 at the moment 500, and LSN 50 at 990. The session has written LSN 50, the
 * replica has replayed it, and the read arrives at 1000. */
static void test_a_clock_that_is_behind(void **state)
{
    (void)state;
    static struct topology t = {.n_nodes = 2, .nodes[1].replay_lsn = 50};
    static const struct positions primary = {
        .n = 2, .all = {{490, 40, 40, {0}, 500}, {980, 50, 50, {0}, 990}}};
    static const struct {
        usec_t behind, now;
        /* The last commit to the read's tables, or 0 without a stream. */
        lsn_t last;
        enum time_use time;
        usec_t ready_at;
    } rows[] = {
        {0, 1000, 50, TIME_USED, 0},      {10, 1000, 50, TIME_USED, 0},
        {11, 1000, 50, TIME_USED, 1011},  {11, 1000, 50, TIME_POSSIBLE, 1011},
        {11, 1000, 50, TIME_UNUSED, 0},   {11, 1001, 50, TIME_USED, 0},
        {500, 1000, 40, TIME_USED, 0},    {500, 1000, 0, TIME_USED, 1500},
        {501, 1000, 40, TIME_USED, 1501}, {5000, 6000, 50, TIME_USED, 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = {.lsn = 50};
        const struct demand d = demand_of(&(struct demand_in){.level = CONSISTENCY_SESSION,
                                                              .time = rows[i].time,
                                                              .session = &session,
                                                              .began = 1000});
        const struct wal_facts wal = {
            .primary = &primary,
            .commits = {.seen = rows[i].last ? 50 : 0, .last = rows[i].last},
            .now = rows[i].now};
        t.nodes[1].skew.least = -rows[i].behind;
        const struct progress at = demand_progress(&t, NULL, 1, rows[i].now);
        const struct shortfall s = demand_of_replica(&d, &t, 1, &at, &wal);
        if (s.ready_at != rows[i].ready_at || s.reason != (s.ready_at ? RR_CLOCK : RR_NONE))
            fail_msg("row %zu: %s", i, route_reason_token(s.reason));
    }
}

static void test_clocks_that_rule_a_read_out(void **state)
{
    (void)state;
    enum { MS = USEC_PER_MS };
    static const struct {
        struct topo_skew skew;
        struct demand demand;
        bool rejects;
    } rows[] = {
        {{-900 * MS, 900 * MS}, {.time = TIME_USED}, false},
        {{-99 * MS, -98 * MS}, {.time = TIME_USED}, false},
        {{-102 * MS, -101 * MS}, {.time = TIME_POSSIBLE}, true},
        {{2 * MS, 3 * MS}, {.time = TIME_USED}, true},
        {{2 * MS, 3 * MS}, {.time = TIME_POSSIBLE}, false},
        {{101 * MS, 102 * MS}, {.time = TIME_POSSIBLE}, true},
        {{101 * MS, 102 * MS}, {.time = TIME_UNUSED}, false},
        {{101 * MS, 102 * MS}, {.time = TIME_USED, .replica_only = true}, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (demand_rejects_clock(&rows[i].demand, &(struct topo_node){.skew = rows[i].skew}) !=
            rows[i].rejects)
            fail_msg("row %zu", i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_needs_primary),
        cmocka_unit_test(test_what_a_replica_lacks),
        cmocka_unit_test(test_received_positions_need_proof),
        cmocka_unit_test(test_a_clock_that_is_behind),
        cmocka_unit_test(test_clocks_that_rule_a_read_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
