/* What pools decide, by tables. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/poolpolicy.h"
#include "replication/base/attrs.h"

#define SEC     USEC_PER_SEC
#define MS      USEC_PER_MS

#define AUTO_20 .size = 20, .reserve = POOLPOLICY_RESERVE_AUTO

static void test_stuck(void **state)
{
    (void)state;
    const struct poolpolicy_use reader = {.kind = USE_IDLE, .since = SEC},
                                idle = {.kind = USE_IDLE_WRITER, .since = SEC};
    const struct poolpolicy_use first = {.kind = USE_RUNNING, .since = SEC},
                                next = {.kind = USE_RUNNING, .since = 5 * SEC};
    struct poolpolicy_lock_wait w = {0};
    assert_int_equal(poolpolicy_stuck(reader, &w, SEC + 100 * MS), STUCK_NOT);
    assert_int_equal(poolpolicy_stuck(reader, &w, 2 * SEC), STUCK_IDLE);
    assert_int_equal(poolpolicy_stuck(idle, &w, 2 * SEC), STUCK_WRITER);
    assert_int_equal(
        poolpolicy_stuck((struct poolpolicy_use){.kind = USE_LENDING, .since = SEC}, &w, SEC),
        STUCK_NOT);
    assert_int_equal(
        poolpolicy_stuck((struct poolpolicy_use){.kind = USE_LENDING, .since = SEC / 2}, &w, SEC),
        STUCK_LENDING);
    assert_int_equal(poolpolicy_stuck(first, &w, 2 * SEC), STUCK_NOT);

    /* The queue moves, and then stands still. */
    poolpolicy_note_blockers(&w, first, 7, 2 * SEC);
    poolpolicy_note_blockers(&w, first, 9, 3 * SEC);
    assert_int_equal(poolpolicy_stuck(first, &w, 4 * SEC), STUCK_NOT);
    poolpolicy_note_blockers(&w, first, 9, 4 * SEC);
    assert_int_equal(poolpolicy_stuck(first, &w, 4 * SEC), STUCK_WAITER);

    /* The finding expires, and says nothing about the next request. */
    assert_int_equal(poolpolicy_stuck(first, &w, 60 * SEC), STUCK_NOT);
    assert_int_equal(poolpolicy_stuck(next, &w, 5 * SEC), STUCK_NOT);
    poolpolicy_note_blockers(&w, next, 9, 6 * SEC);
    assert_int_equal(poolpolicy_stuck(next, &w, 6 * SEC), STUCK_NOT);
}

static void test_sleepers(void **state)
{
    (void)state;
    struct poolpolicy_use use = {.kind = USE_RUNNING, .since = SEC};
    struct poolpolicy_lock_wait w = {0};
    poolpolicy_note_blockers(&w, use, POOLPOLICY_ASLEEP, 2 * SEC);
    assert_int_equal(poolpolicy_stuck(use, &w, 2 * SEC), STUCK_NOT);
    poolpolicy_note_blockers(&w, use, POOLPOLICY_ASLEEP, 3 * SEC);
    assert_int_equal(poolpolicy_stuck(use, &w, 3 * SEC), STUCK_SLEEPER);
    use.excuses_sleep = true;
    assert_int_equal(poolpolicy_stuck(use, &w, 3 * SEC), STUCK_EXCUSED_SLEEPER);

    struct poolpolicy_size s = {
        .size = 20, .reserve = POOLPOLICY_RESERVE_AUTO, .stuck[STUCK_SLEEPER] = 20};
    assert_true(poolpolicy_lets_reads_pass(&s));
    assert_int_equal(poolpolicy_places(&s, 0), 20);
    assert_int_equal(poolpolicy_most(&s), 25);
    s.stuck[STUCK_EXCUSED_SLEEPER] = 60;
    s.ceiling = 67;
    assert_int_equal(poolpolicy_places(&s, 0), 67);
    s.reserve = 0;
    assert_false(poolpolicy_lets_reads_pass(&s));
    assert_int_equal(poolpolicy_capacity(&s, 0), 20);
}

static void test_standstill(void **state)
{
    (void)state;
    const struct poolpolicy_lock_wait w = {0};
    struct poolpolicy_queue q = {.waits_since = 2 * SEC, .timeout = 5 * SEC};
    assert_false(poolpolicy_stands_still(q, 6 * SEC));
    assert_true(poolpolicy_stands_still(q, 7 * SEC));
    q.released_at = 3 * SEC;
    assert_false(poolpolicy_stands_still(q, 7 * SEC));
    q.timeout = 0;
    assert_false(poolpolicy_stands_still(q, 60 * SEC));

    struct poolpolicy_use use = {.kind = USE_IDLE_WRITER, .since = SEC, .held_up_queue = true};
    assert_int_equal(poolpolicy_stuck(use, &w, SEC), STUCK_IDLE);
    use.kind = USE_LENDING;
    assert_int_equal(poolpolicy_stuck(use, &w, SEC), STUCK_LENDING);
    use.kind = USE_RUNNING;
    assert_int_equal(poolpolicy_stuck(use, &w, 9 * SEC), STUCK_NOT);
}

static void test_capacity(void **state)
{
    (void)state;
    static const struct {
        struct poolpolicy_size s;
        usec_t waited;
        int capacity, warm;
    } rows[] = {
        {{.size = 20}, 0, 20, 0},
        {{.size = 20}, 100 * SEC, 20, 0},
        {{.size = 20, .reserve = 5, .reserve_timeout = 5 * SEC}, 0, 20, 0},
        {{.size = 20, .reserve = 5, .reserve_timeout = 5 * SEC}, 5 * SEC - 1, 20, 0},
        {{.size = 20, .reserve = 5, .reserve_timeout = 5 * SEC}, 5 * SEC, 25, 0},
        {{.size = 20, .reserve = 5, .reserve_timeout = 0}, 100 * SEC, 20, 0}, /* 0 disables it */
        {{.size = 20, .reserve = 5, .stuck[STUCK_WAITER] = 20}, 0, 25, 0},
        {{.size = 20, .reserve = 5, .stuck[STUCK_IDLE] = 2}, 0, 22, 0},
        {{.size = 20, .reserve = 0, .stuck[STUCK_WAITER] = 20}, 0, 20, 0},
        {{AUTO_20, .stuck[STUCK_IDLE] = 60, .node_servers = 99, .node_max = 100}, 0, 80, 0},
        {{AUTO_20, .stuck[STUCK_WAITER] = 60, .node_servers = 89, .node_max = 100}, 0, 80, 0},
        {{AUTO_20, .stuck[STUCK_WAITER] = 60, .node_servers = 90, .node_max = 100}, 0, 40, 0},
        {{AUTO_20, .stuck[STUCK_WRITER] = 20}, 0, 20, 0},
        {{AUTO_20, .stuck = {[STUCK_WRITER] = 19, [STUCK_WAITER] = 1}}, 0, 40, 0},
        {{.size = 20, .reserve = POOLPOLICY_RESERVE_AUTO, .reserve_timeout = 1}, 9 * SEC, 20, 0},
        {{.size = 20, .reserve = 0, .stuck[STUCK_LENDING] = 30}, 0, 50, 0},
        {{.size = 20, .reserve = 5, .stuck = {[STUCK_LENDING] = 30, [STUCK_IDLE] = 9}}, 0, 55, 0},
        {{AUTO_20, .stuck[STUCK_LENDING] = 60, .node_servers = 99, .node_max = 100}, 0, 80, 0},
        {{AUTO_20, .stuck[STUCK_IDLE] = 60, .ceiling = 90}, 0, 80, 0},
        {{AUTO_20, .stuck[STUCK_IDLE] = 60, .ceiling = 70}, 0, 70, 0},
        {{AUTO_20, .stuck = {[STUCK_IDLE] = 9, [STUCK_WAITER] = 5}, .ceiling = 20}, 0, 25, 0},
        {{.size = 20, .min = 7}, 0, 20, 7},
        {{.size = 5, .min = 7}, 0, 5, 5},
        {{.size = 1, .min = 1, .reserve = 1, .reserve_timeout = 1}, 1, 2, 1},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(poolpolicy_capacity(&rows[i].s, rows[i].waited), rows[i].capacity);
        assert_int_equal(poolpolicy_warm(&rows[i].s), rows[i].warm);
        assert_true(poolpolicy_most(&rows[i].s) >= rows[i].capacity);
    }
}

static void test_node_budget(void **state)
{
    (void)state;
    assert_int_equal(poolpolicy_node_budget(0, 5), 0); /* not known: no limit */
    assert_int_equal(poolpolicy_node_budget(97, 5), 92);
    assert_int_equal(poolpolicy_node_budget(97, 0), 97);
    assert_int_equal(poolpolicy_node_budget(5, 5), 1);
    assert_int_equal(poolpolicy_node_budget(1, 100000), 1);
    assert_int_equal(poolpolicy_node_budget(UINT32_MAX, 0), INT32_MAX);
}

static void test_lifetime(void **state)
{
    (void)state;
    usec_t least = INT64_MAX, most = 0;
    assert_int_equal(poolpolicy_lifetime(0, 12345), 0);
    for (uint32_t r = 0; r < 5000; r++) {
        const usec_t t = poolpolicy_lifetime(3600 * SEC, r);
        least = t < least ? t : least;
        most = t > most ? t : most;
    }
    assert_true(most == 3600 * SEC);
    assert_true(least >= 3240 * SEC && least < 3241 * SEC);
    assert_true(poolpolicy_lifetime(365LL * 86400 * SEC, UINT32_MAX) > 0);
    assert_true(poolpolicy_lifetime(1, 77) == 1);
}

static void test_server(void **state)
{
    (void)state;
    static const struct {
        struct poolpolicy_server s;
        bool idle_over, life_over;
    } rows[] = {
        {{.now = 100 * SEC}, false, false},
        {{.now = 100 * SEC, .lifetime = 100 * SEC}, false, false},
        {{.now = 100 * SEC, .lifetime = 99 * SEC}, true, true},
        {{.now = 100 * SEC, .lifetime = 99 * SEC, .servers = 1, .warm = 5}, true, true},
        {{.now = 100 * SEC, .idle_timeout = 10 * SEC, .servers = 1}, true, false},
        {{.now = 100 * SEC, .last_used = 90 * SEC, .idle_timeout = 10 * SEC, .servers = 1},
         false,
         false},
        {{.now = 100 * SEC, .idle_timeout = 10 * SEC, .servers = 3, .warm = 3}, false, false},
        {{.now = 100 * SEC, .idle_timeout = 10 * SEC, .servers = 4, .warm = 3}, true, false},
        {{.now = 100 * SEC, .connected_at = 50 * SEC, .lifetime = 60 * SEC}, false, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(poolpolicy_idle_over(&rows[i].s), rows[i].idle_over);
        assert_int_equal(poolpolicy_life_over(&rows[i].s), rows[i].life_over);
    }
}

static void test_yields(void **state)
{
    (void)state;
    static const struct {
        struct poolpolicy_claim c;
        bool yields;
    } rows[] = {
        /* Nobody waits here. */
        {{.mine = 1, .theirs = 0, .held_for = SEC}, true},
        {{.mine = 1, .theirs = 0, .held_for = 49 * MS}, false},
        {{.mine = 3, .theirs = 1, .held_for = SEC}, true},
        {{.mine = 2, .theirs = 1, .held_for = SEC}, false},
        {{.mine = 1, .theirs = 9, .held_for = SEC}, false},
        {{.mine = 1, .theirs = 9, .held_for = SEC, .idle_for = SEC - 1}, false},
        {{.mine = 1, .theirs = 9, .held_for = SEC, .idle_for = SEC}, true},
        /* Both wait: older first, after the quantum. */
        {{.mine = 2,
          .theirs = 0,
          .waiting = true,
          .my_since = 9,
          .their_since = 5,
          .held_for = 50 * MS},
         true},
        {{.mine = 2,
          .theirs = 0,
          .waiting = true,
          .my_since = 9,
          .their_since = 5,
          .held_for = 49 * MS},
         false},
        {{.mine = 2,
          .theirs = 0,
          .waiting = true,
          .my_since = 4,
          .their_since = 5,
          .held_for = SEC},
         false},
        {{.mine = 2,
          .theirs = 0,
          .waiting = true,
          .my_since = 5,
          .their_since = 5,
          .held_for = SEC},
         false},
        {{.mine = 1,
          .theirs = 0,
          .waiting = true,
          .my_since = 9,
          .their_since = 5,
          .held_for = SEC},
         true},
        /* Those that have some get more only from those that have two more. */
        {{.mine = 2,
          .theirs = 1,
          .waiting = true,
          .my_since = 9,
          .their_since = 5,
          .held_for = SEC},
         false},
        {{.mine = 3,
          .theirs = 1,
          .waiting = true,
          .my_since = 9,
          .their_since = 5,
          .held_for = SEC},
         true},
        {{.mine = 1,
          .theirs = 3,
          .waiting = true,
          .my_since = 9,
          .their_since = 5,
          .held_for = SEC},
         false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(poolpolicy_yields(&rows[i].c), rows[i].yields);
}

/* Servers pass between pools until nobody would pass any more, whatever the beginning: it ends, and evenly. */
static void test_yields_settle(void **state)
{
    (void)state;
    for (int a = 0; a <= 12; a++)
        for (int b = 0; a + b <= 12; b++) {
            int n[3] = {a, b, 12 - a - b};
            int moves = 0;
            for (bool moved = true; moved; moves++) {
                moved = false;
                assert_true(moves < 100);
                for (int from = 0; from < 3; from++)
                    for (int to = 0; to < 3; to++) {
                        const struct poolpolicy_claim c = {.mine = n[from],
                                                           .theirs = n[to],
                                                           .waiting = true,
                                                           .my_since = 2,
                                                           .their_since = 1,
                                                           .held_for = SEC};
                        if (from == to || n[from] == 0 || !poolpolicy_yields(&c))
                            continue;
                        n[from]--;
                        n[to]++;
                        moved = true;
                    }
            }
            for (int i = 0; i < 3; i++)
                assert_in_range(n[i], 3, 5);
        }
}

static void test_wait_over(void **state)
{
    (void)state;
    /* All times are in seconds. A client that has had its notice has no limit for another. */
    static const struct {
        usec_t since, limit, notify, now;
        enum poolpolicy_over over;
    } rows[] = {
        {0, 30, 5, 4, POOLPOLICY_OVER_NONE},  {0, 30, 5, 5, POOLPOLICY_OVER_NOTIFY},
        {0, 30, 0, 29, POOLPOLICY_OVER_NONE}, {0, 30, 0, 30, POOLPOLICY_OVER_WAIT},
        {0, 30, 5, 30, POOLPOLICY_OVER_WAIT}, {10, 30, 5, 30, POOLPOLICY_OVER_NOTIFY},
        {0, 0, 5, 5, POOLPOLICY_OVER_NOTIFY}, {0, 0, 0, 1000, POOLPOLICY_OVER_NONE},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const usec_t since = rows[i].since * SEC, now = rows[i].now * SEC;
        const usec_t deadline = poolpolicy_deadline(since, rows[i].limit * SEC);
        const usec_t notice_at = poolpolicy_deadline(since, rows[i].notify * SEC);
        const usec_t off = poolpolicy_deadline(since, 0);
        assert_int_equal(poolpolicy_wait_over(deadline, notice_at, now), rows[i].over);
        assert_int_equal(poolpolicy_wait_over(off, off, now), POOLPOLICY_OVER_NONE);
    }
}

static void test_client_over(void **state)
{
    (void)state;
    static const struct poolpolicy_timeouts all = {.query = 10 * SEC,
                                                   .transaction = 60 * SEC,
                                                   .idle_transaction = 20 * SEC,
                                                   .client_idle = 100 * SEC,
                                                   .cancel_grace = 3 * SEC};
    static const struct poolpolicy_timeouts none = {.cancel_grace = 3 * SEC};
    static const struct {
        struct poolpolicy_client c;
        usec_t now; /* seconds */
        enum poolpolicy_over over;
    } rows[] = {
        {{.waiting = true}, 1000, POOLPOLICY_OVER_NONE},
        {{.waiting = true, .transaction_since = 1}, 61, POOLPOLICY_OVER_TRANSACTION},
        {{.running = true}, 9, POOLPOLICY_OVER_NONE},
        {{.running = true}, 10, POOLPOLICY_OVER_QUERY},
        {{.running = true, .canceled_at = 10 * SEC, .cancel_sent_at = 11 * SEC + 1},
         12,
         POOLPOLICY_OVER_NONE},
        {{.running = true, .canceled_at = 10 * SEC, .cancel_sent_at = 11 * SEC},
         12,
         POOLPOLICY_OVER_QUERY_AGAIN},
        {{.running = true, .commits = true, .canceled_at = 10 * SEC}, 12, POOLPOLICY_OVER_NONE},
        {{.running = true, .canceled_at = 10 * SEC}, 13, POOLPOLICY_OVER_CANCEL},
        {{.running = true, .in_transaction = true, .query_since = 55 * SEC, .transaction_since = 1},
         59,
         POOLPOLICY_OVER_NONE},
        {{.running = true, .in_transaction = true, .query_since = 55 * SEC, .transaction_since = 1},
         61,
         POOLPOLICY_OVER_TRANSACTION},
        {{.running = true, .transaction_since = 1 * SEC}, 61, POOLPOLICY_OVER_TRANSACTION},
        {{.in_transaction = true, .transaction_since = 1, .ready_at = 10 * SEC},
         29,
         POOLPOLICY_OVER_NONE},
        {{.in_transaction = true, .transaction_since = 1, .ready_at = 10 * SEC},
         30,
         POOLPOLICY_OVER_IDLE_TRANSACTION},
        {{.in_transaction = true, .transaction_since = 1, .ready_at = 50 * SEC},
         61,
         POOLPOLICY_OVER_TRANSACTION},
        {{.commits = true, .running = true, .transaction_since = 1, .ready_at = 1},
         1000,
         POOLPOLICY_OVER_NONE},
        {{.commits = true, .running = true, .in_transaction = true, .transaction_since = 1},
         1000,
         POOLPOLICY_OVER_NONE},
        {{.ready_at = 1 * SEC}, 100, POOLPOLICY_OVER_NONE},
        {{.ready_at = 1 * SEC}, 101, POOLPOLICY_OVER_IDLE},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const usec_t now = rows[i].now * SEC;
        assert_int_equal(poolpolicy_client_over(&rows[i].c, &all, now), rows[i].over);
        const enum poolpolicy_over without = poolpolicy_client_over(&rows[i].c, &none, now);
        assert_int_equal(without, rows[i].c.canceled_at ? rows[i].over : POOLPOLICY_OVER_NONE);
    }
}

static void test_clean(void **state)
{
    static const struct {
        struct poolpolicy_dirt dirt;
        enum poolpolicy_clean next;
    } rows[] = {
        {{.running = true, .in_transaction = true, .session = true}, CLEAN_ENDS},
        {{.in_transaction = true, .session = true}, CLEAN_ROLLBACK},
        {{.last = CLEAN_ROLLBACK, .session = true}, CLEAN_DISCARD},
        {{.last = CLEAN_DISCARD}, CLEAN_CHECK},
        {{.last = CLEAN_ROLLBACK, .in_transaction = true}, CLEAN_FAILED},
        {{.last = CLEAN_DISCARD, .refused = true}, CLEAN_FAILED},
        {{.running = true, .refused = true}, CLEAN_ENDS},
        {{.refused = true}, CLEAN_FAILED},
        {{.running = true, .copying = true}, CLEAN_FAILED},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(poolpolicy_clean_next(&rows[i].dirt), rows[i].next);
}

static bool hands_over_ms(usec_t mine, usec_t theirs)
{
    return poolpolicy_hands_over(
        (struct poolpolicy_waits){.mine = mine * USEC_PER_MS, .theirs = theirs * USEC_PER_MS});
}

static void test_hands_over(void **state)
{
    (void)state;
    assert_false(hands_over_ms(100, 10));
    assert_false(hands_over_ms(1, 5));
    assert_true(hands_over_ms(1, 6));
    assert_false(hands_over_ms(100, 199));
    assert_true(hands_over_ms(100, 200));
    assert_false(hands_over_ms(9000, 9999));
    assert_true(hands_over_ms(9000, 10000));
}

static void test_places(void **state)
{
    (void)state;
    struct poolpolicy_size s = {.size = 20, .reserve = 5, .reserve_timeout = SEC};
    assert_int_equal(poolpolicy_places(&s, 0), 25);
    s.stuck[STUCK_LENDING] = 30;
    assert_int_equal(poolpolicy_places(&s, 0), 20);
    assert_int_equal(poolpolicy_places(&s, SEC), 25);
    s.stuck[STUCK_IDLE] = 2;
    assert_int_equal(poolpolicy_places(&s, 0), 22);
    s.reserve = 0;
    assert_int_equal(poolpolicy_places(&s, SEC), 20);
}

static void test_stalls(void **state)
{
    (void)state;
    assert_false(poolpolicy_stalls((struct poolpolicy_queue){.timeout = SEC}, SEC));
    assert_true(poolpolicy_stalls((struct poolpolicy_queue){.timeout = SEC}, 2 * SEC));
    assert_false(
        poolpolicy_stalls((struct poolpolicy_queue){.released_at = SEC, .timeout = SEC}, 2 * SEC));
    assert_false(poolpolicy_stalls((struct poolpolicy_queue){0}, 4 * SEC));
    assert_true(poolpolicy_stalls((struct poolpolicy_queue){0}, 5 * SEC));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_places),    cmocka_unit_test(test_stalls),
        cmocka_unit_test(test_stuck),     cmocka_unit_test(test_standstill),
        cmocka_unit_test(test_capacity),  cmocka_unit_test(test_node_budget),
        cmocka_unit_test(test_lifetime),  cmocka_unit_test(test_server),
        cmocka_unit_test(test_yields),    cmocka_unit_test(test_yields_settle),
        cmocka_unit_test(test_wait_over), cmocka_unit_test(test_client_over),
        cmocka_unit_test(test_clean),     cmocka_unit_test(test_hands_over),
        cmocka_unit_test(test_sleepers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
