/* The rule for fresh reads, the decisions that follow from it, and the estimate of a wait. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "route_steps.h"

/* The primary was asked at the moments 10 and 20. It has not flushed the WAL from 200 to 250. */
static const struct positions asked = {.n = 2,
                                       .all = {{.asked_at = 10, .lsn = 100, .inserted = 100},
                                               {.asked_at = 20, .lsn = 200, .inserted = 250}}};

static void test_rule(void **state)
{
    (void)state;
    static const struct {
        struct cutoff cutoff;
        lsn_t reached, seen, last;
        struct cutoff_result want;
    } rows[] = {
        {{0}, 0, 0, 0, {.state = CUTOFF_MET}},
        {{.lsn = 100}, 100, 0, 0, {.state = CUTOFF_MET}},
        {{.lsn = 100}, 99, 0, 0, {CUTOFF_BEHIND, .node_at = 100}},
        {{.lsn = 100}, 50, 100, 50, {.state = CUTOFF_MET}},
        {{.lsn = 100}, 49, 100, 50, {CUTOFF_BEHIND, .node_at = 50}},
        {{.lsn = 100}, 50, 99, 50, {CUTOFF_LIKELY, .stream_at = 100}},
        {{.lsn = 100}, 100, 200, 150, {.state = CUTOFF_MET}},
        {{.lsn = 100}, 99, 200, 150, {CUTOFF_BEHIND, .node_at = 100}},
        {{.moment = 9}, 100, 0, 0, {.state = CUTOFF_MET}},
        {{.moment = 10}, 100, 0, 0, {CUTOFF_BEHIND, .node_at = 200}},
        {{.moment = 10}, 50, 200, 50, {.state = CUTOFF_MET}},
        {{.moment = 10, .unflushed = true}, 200, 200, 50, {CUTOFF_UNFLUSHED, .node_at = 250}},
        {{.moment = 10, .unflushed = true}, 50, 250, 50, {.state = CUTOFF_MET}},
        {{.moment = 20}, 50, 200, 50, {CUTOFF_LIKELY, .position_after = 20}},
        {{.moment = 20}, 200, 0, 0, {CUTOFF_LIKELY, .position_after = 20}},
        {{.moment = 20}, 49, 200, 50, {CUTOFF_BEHIND, .position_after = 20, .node_at = 50}},
        {{.moment = 20, .unflushed = true}, 50, 200, 50, {CUTOFF_UNKNOWN, .position_after = 20}},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct wal_facts wal = {
            &asked, {.seen = rows[i].seen, .last = rows[i].last}, 30, false};
        const struct cutoff_result *want = &rows[i].want;
        const struct cutoff_result r =
            cutoff_check(rows[i].cutoff, &(struct progress){.lsn = rows[i].reached}, &wal);
        if (r.state != want->state || r.position_after != want->position_after ||
            r.stream_at != want->stream_at || r.node_at != want->node_at)
            fail_msg("row %zu: state %d", i, (int)r.state);
    }
}

static void test_late_stream_is_not_awaited(void **state)
{
    (void)state;
    const struct wal_facts wal = {&asked, {.seen = 150, .last = 50}, USEC_PER_SEC, false};
    const struct progress at = {.lsn = 50};
    assert_int_equal(cutoff_check((struct cutoff){.moment = 20}, &at, &wal).state, CUTOFF_BEHIND);
    assert_int_equal(cutoff_check((struct cutoff){.lsn = 150}, &at, &wal).state, CUTOFF_MET);
}

/* An open transaction has written the WAL from 200 to 250, and the replica has the read's tables. */
static void test_read_awaits_the_flush_of_what_was_shown(void **state)
{
    (void)state;
    static const struct positions open = {
        .n = 1, .all = {{.asked_at = 20, .lsn = 200, .inserted = 250, .shown.upto = 250}}};
    static const struct topology t = {.n_nodes = 2, .sample.flush_covers = true};
    static const struct {
        bool awaits_flush;
        lsn_t seen, last;
        enum cutoff_state want;
    } rows[] = {
        {true, 200, 50, CUTOFF_LIKELY},  {false, 200, 50, CUTOFF_UNFLUSHED},
        {false, 192, 50, CUTOFF_LIKELY}, {true, 250, 50, CUTOFF_MET},
        {true, 250, 240, CUTOFF_BEHIND},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct demand d = {.cutoffs = {.shown_at = 15, .awaits_flush = rows[i].awaits_flush}};
        const struct wal_facts wal = {
            &open, {.seen = rows[i].seen, .last = rows[i].last}, 30, false};
        const struct shortfall s =
            demand_of_replica(&d, &t, 1, &(struct progress){.lsn = 50}, &wal);
        assert_int_equal(s.commits.state, rows[i].want);
    }
}

/* The replica has replayed 50, the stream has reached 200, and the read may wait for 20 ms. */
static void test_decisions(void **state)
{
    (void)state;
    enum { WAITS = 0, PRIMARY = 1, REPLICA = 2 };
    static const struct topology t = {
        .n_nodes = 2,
        .sample.flush_covers = true,
        .nodes = {{.role = ROLE_PRIMARY}, {.role = ROLE_REPLICA, .weight = 1, .replay_lsn = 50}}};
    static const struct {
        uint64_t nodes;
        enum route_reason reason;
        enum route_fit fit;
        struct read_cutoffs cutoffs;
        lsn_t last;
        usec_t delay_ms, wrote_at;
        bool busy, asks_first, unconfirmed, between_writes;
    } rows[] = {
        {REPLICA, RR_READ, FIT_SERVES, .cutoffs.shown_at = 15},
        {REPLICA, RR_READ, FIT_PENDING, .cutoffs.shown_at = 25, .unconfirmed = true},
        {WAITS, RR_POSITION, FIT_PENDING, .cutoffs.shown_at = 25, .asks_first = true},
        {WAITS, RR_RECENT, FIT_PENDING, .cutoffs.tables.flushed_at = 25},
        {WAITS, RR_RECENT, FIT_PENDING, .cutoffs = {.tables.flushed_at = 25, .shown_at = 25}},
        {WAITS, RR_DIRTY, FIT_PENDING, .cutoffs.shown_at = 25, .wrote_at = 25, .asks_first = true},
        {WAITS, RR_POSITION, FIT_UNWANTED, .cutoffs.streamed = 300, .asks_first = true},
        {REPLICA, RR_READ, FIT_SERVES, .cutoffs.tables.flushed_at = 15},
        {PRIMARY, RR_RECENT, FIT_BEHIND, .cutoffs.tables = {15, 15}},
        {WAITS, RR_RECENT, FIT_BEHIND, .cutoffs.shown_at = 15, .last = 60},
        {REPLICA, RR_READ, FIT_SERVES, .cutoffs.streamed = 50, .last = 60},
        {WAITS, RR_RECENT, FIT_UNWANTED, .cutoffs.streamed = 60, .last = 60, .delay_ms = 1},
        {PRIMARY, RR_RECENT, FIT_UNWANTED, .cutoffs.streamed = 60, .last = 60, .delay_ms = 15},
        {WAITS, RR_RECENT, FIT_UNWANTED, .cutoffs.streamed = 60, .last = 60, .delay_ms = 15,
         .busy = true},
        {PRIMARY, RR_RECENT, FIT_UNWANTED, .cutoffs.streamed = 60, .last = 60, .delay_ms = 21,
         .busy = true},
        {PRIMARY, RR_RECENT, FIT_PENDING, .cutoffs.tables.flushed_at = 25, .between_writes = true},
        {PRIMARY, RR_RECENT, FIT_BEHIND, .cutoffs.shown_at = 15, .last = 60,
         .between_writes = true},
        {REPLICA, RR_READ, FIT_PENDING, .wrote_at = 25, .unconfirmed = true,
         .between_writes = true},
        {WAITS, RR_DIRTY, FIT_PENDING, .wrote_at = 25, .asks_first = true, .between_writes = true},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = {.dirty = rows[i].wrote_at != 0,
                                    .dirty_since = rows[i].wrote_at};
        const struct demand d = {
            .follows_session = true, .session = &session, .cutoffs = rows[i].cutoffs};
        const struct replay_delay delays[2] = {[1].expected = rows[i].delay_ms * USEC_PER_MS};
        const struct replica_wait_facts facts = {.delays = delays,
                                                 .primary_is_busy = rows[i].busy,
                                                 .between_writes = rows[i].between_writes};
        struct eligible_in in = {
            .topo = &t,
            .time = {.for_replica = true,
                     .wait = 20 * USEC_PER_MS,
                     .for_position = true,
                     .for_confirmation = !rows[i].asks_first},
            .wal = {.primary = &asked, .commits = {.seen = 200, .last = rows[i].last}, .now = 30},
            .judge_wait = route_judge_wait,
            .arg = &facts,
            .now = 30};
        const struct eligible e = eligible_nodes(&d, &in);
        in.time.for_confirmation = false;
        if (e.kind != (rows[i].nodes ? ROUTE_TO_NODE : ROUTE_WAIT) || e.nodes != rows[i].nodes ||
            e.reason != rows[i].reason || (e.unconfirmed != 0) != rows[i].unconfirmed ||
            eligible_fit(&d, &in, 1) != rows[i].fit)
            fail_msg("row %zu: %s, nodes %x", i, route_reason_token(e.reason), (unsigned)e.nodes);
    }
}

/* The replica replays the position that is being timed after `took`, and a read misses the next. */
static void replay_after(struct replay_delay *d, usec_t took)
{
    const usec_t end = d->since + took;
    const struct positions h = {
        .n = 2,
        .all = {{.asked_at = end - 1, .lsn = d->target - 1}, {.asked_at = end, .lsn = d->target}}};
    replay_delay_miss(d, &h, d->target + 10, end);
}

static void test_delay_follows_the_replica(void **state)
{
    (void)state;
    struct replay_delay d = {.target = 10};
    replay_after(&d, 60 * USEC_PER_SEC);
    assert_true(d.expected < 10 * USEC_PER_MS);
    for (int i = 0; i < 2; i++)
        replay_after(&d, 50 * USEC_PER_MS);
    assert_in_range(d.expected, 49 * USEC_PER_MS, 50 * USEC_PER_MS);
    replay_after(&d, USEC_PER_MS);
    assert_true(d.expected > 20 * USEC_PER_MS);
    for (int i = 0; i < 5; i++)
        replay_after(&d, USEC_PER_MS);
    assert_int_equal(d.expected, USEC_PER_MS);
}

static void test_busy_primary_prolongs_the_wait(void **state)
{
    (void)state;
    static const struct topology t = {.n_nodes = 2};
    static const struct {
        uint32_t in_flight[2];
        usec_t latency[2], usual, wait;
    } rows[] = {
        {{1, 0}, {30000, 1000}, 20000, 20000}, {{9, 9}, {30000, 1000}, 20000, 20000},
        {{9, 0}, {1100, 1000}, 20000, 20000},  {{9, 0}, {30000, 1000}, 20000, 100000},
        {{9, 0}, {30000, 1000}, 0, 0},         {{9, 0}, {30000, 1000}, 5000, 5000},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const usec_t delay = route_primary_delay(&t, rows[i].in_flight, rows[i].latency);
        assert_int_equal(route_wait_beside(rows[i].usual, delay), rows[i].wait);
    }
}

static void test_short_wait_bounds_the_position(void **state)
{
    (void)state;
    assert_int_equal(route_wait_for_position(0), 0);
    assert_int_equal(route_wait_for_position(5000), 5000);
    assert_int_equal(route_wait_for_position(20000), 250000);
    assert_int_equal(route_wait_for_position(USEC_PER_SEC), USEC_PER_SEC);
}

static void test_session_writes_often(void **state)
{
    (void)state;
    static const struct {
        const char *transactions;
        bool often;
    } rows[] = {{"", false},        {"wrwrw", false},         {"wrwrwrw", true},
                {"wwrrwwrr", true}, {"wrrwrrwrrwrrw", false}, {"wwwwwwwwrrrrr", false}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        uint8_t recent = 0;
        for (const char *p = rows[i].transactions; *p; p++)
            route_note_transaction(&recent, *p == 'w');
        assert_int_equal(route_writes_often(recent), rows[i].often);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rule),
        cmocka_unit_test(test_late_stream_is_not_awaited),
        cmocka_unit_test(test_read_awaits_the_flush_of_what_was_shown),
        cmocka_unit_test(test_decisions),
        cmocka_unit_test(test_session_writes_often),
        cmocka_unit_test(test_short_wait_bounds_the_position),
        cmocka_unit_test(test_busy_primary_prolongs_the_wait),
        cmocka_unit_test(test_delay_follows_the_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
