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
        .n_nodes = 2, .nodes[1] = {.replay_lsn = 50, .fresh_at = 900, .covers_at = 800}};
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
        const struct progress at = demand_progress(&t, NULL, 1);
        const enum route_reason lacks =
            demand_of_replica(&d, &t, 1, &at, &(struct wal_facts){0}).reason;
        if (lacks != rows[i].lacks)
            fail_msg("row %zu: %s", i, route_reason_token(lacks));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_needs_primary),
        cmocka_unit_test(test_what_a_replica_lacks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
