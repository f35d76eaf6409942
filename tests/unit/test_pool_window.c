/* The window of a pool: tables, and a model of a node with clients that always have another request. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/pool_window.h"
#include "replication/base/attrs.h"

enum { POOL_SIZE = 60, PERIOD_US = WINDOW_PERIOD_ROUNDS * WINDOW_ROUND_US };

static void test_verdicts(void **state)
{
    static const struct {
        enum pool_window_state state;
        int size;
        struct pool_window_use use;
        bool admits;
        int logins;
    } rows[] = {
        {WINDOW_OPEN, 2, {0, 0}, true, 2},      {WINDOW_OPEN, 2, {2, 0}, true, 0},
        {WINDOW_OPEN, 2, {9, 5}, true, 0},      {WINDOW_OPEN, 2, {0, 8}, true, 10},
        {WINDOW_LIMITING, 4, {3, 0}, true, 1},  {WINDOW_LIMITING, 4, {4, 0}, false, 0},
        {WINDOW_LIMITING, 4, {0, 9}, true, 13}, {WINDOW_PROBING, 1, {1, 0}, false, 0},
        {WINDOW_PROBING, 1, {0, 0}, true, 1},   {WINDOW_PROBING, 1, {3, 3}, true, 0},
        {WINDOW_LIMITING, 4, {7, 3}, false, 0},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct pool_window w = {.state = rows[i].state, .size = rows[i].size};
        assert_int_equal(pool_window_admits(&w, rows[i].use), rows[i].admits);
        assert_int_equal(pool_window_logins(&w, rows[i].use), rows[i].logins);
    }
}

/* A request takes wait_us on the network or the disk, and cpu_us on one of the cores. */
struct node {
    int cores;
    usec_t cpu_us, wait_us;
};

struct outcome {
    int64_t requests, probes;
    int busy; /* connections in use at the end */
};

static usec_t hold_with(const struct node *n, int busy)
{
    const usec_t alone = n->cpu_us + n->wait_us, queued = busy * n->cpu_us / n->cores;
    return queued > alone ? queued : alone;
}

/* Holds must be shorter than WINDOW_LONG_US. */
static struct outcome run(struct pool_window *w, const struct node *n, int periods)
{
    struct outcome o = {0};
    for (int i = 0; i < periods * WINDOW_PERIOD_ROUNDS; i++) {
        pool_window_advance(w, (w->round_no + 1) * WINDOW_ROUND_US);
        for (o.busy = 0; o.busy < POOL_SIZE; o.busy++)
            if (!pool_window_admits(w, (struct pool_window_use){.recent = o.busy}))
                break;
        const usec_t hold = hold_with(n, o.busy);
        assert_true(hold < WINDOW_LONG_US);
        const int64_t requests = (int64_t)o.busy * WINDOW_ROUND_US / hold;
        for (int k = 0; k < requests; k++)
            pool_window_record(w, hold, WINDOW_LONG_US);
        o.requests += requests;
        o.probes += w->state == WINDOW_PROBING && w->round_no % WINDOW_PERIOD_ROUNDS == 0;
    }
    return o;
}

/* Each row begins with the window that the row before has left. */
static void test_nodes(void **state)
{
    enum { SETTLE = 1 << WINDOW_BACKOFF_OPEN, PERIODS = 4 * SETTLE };
    static const struct {
        struct node node;
        int busy_max, probes_max;
    } rows[] = {
        {{.cores = 2, .cpu_us = 100}, 6, 34},
        /* Longer requests, which still queue. */
        {{.cores = 1, .cpu_us = 900}, 4, 34},
        {{.cores = 64, .cpu_us = 100, .wait_us = 1000}, POOL_SIZE, 5},
        {{.cores = 8, .cpu_us = 400}, 16, 34},
        {{.cores = 64, .cpu_us = 3000, .wait_us = 1000}, POOL_SIZE, 5},
        {{.cores = 64, .cpu_us = 100, .wait_us = 1000}, POOL_SIZE, 5},
        {{.cores = 4, .cpu_us = 200, .wait_us = 1000}, 40, 34},
    };
    struct pool_window w = {.round_no = WINDOW_PERIOD_ROUNDS - 1};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct node *n = &rows[i].node;
        (void)run(&w, n, SETTLE);
        const struct outcome o = run(&w, n, PERIODS);
        const int64_t unlimited =
            (int64_t)PERIODS * PERIOD_US * POOL_SIZE / hold_with(n, POOL_SIZE);
        assert_in_range(o.requests, unlimited * 95 / 100, unlimited);
        assert_in_range(o.probes, 0, rows[i].probes_max);
        assert_in_range(o.busy, 1, rows[i].busy_max);
    }
}

static void test_limit_begins_soon(void **state)
{
    struct pool_window w = {.round_no = 3 * WINDOW_PERIOD_ROUNDS - 1};
    (void)state;
    assert_in_range(run(&w, &(struct node){.cores = 2, .cpu_us = 100}, 2).busy, 1, POOL_SIZE / 3);
}

/* The probe has met short requests, and those behind it take forty times as long. The next regular probe is far. */
static void test_longer_requests(void **state)
{
    struct pool_window w = {.round_no = WINDOW_PERIOD_ROUNDS - 1};
    (void)state;
    (void)run(&w, &(struct node){.cores = 2, .cpu_us = 100}, 2 << WINDOW_BACKOFF_LIMITING);
    assert_int_equal(w.state, WINDOW_LIMITING);
    assert_int_equal(w.backoff, WINDOW_BACKOFF_LIMITING);
    assert_int_equal(run(&w, &(struct node){.cores = 64, .cpu_us = 4000}, 2).busy, POOL_SIZE);
}

/* A probe that meets a stall of the machine does not widen the window. */
static void test_noisy_probe(void **state)
{
    struct pool_window w = {.state = WINDOW_PROBING,
                            .before_probe = WINDOW_LIMITING,
                            .size = 1,
                            .round_no = WINDOW_PROBE_ROUNDS - 1,
                            .usual = 2000,
                            .best = 100};
    (void)state;
    pool_window_record(&w, 250, WINDOW_LONG_US);
    pool_window_advance(&w, (usec_t)WINDOW_PROBE_ROUNDS * WINDOW_ROUND_US);
    assert_int_equal(w.state, WINDOW_LIMITING);
    assert_int_equal(w.best, 100);
}

/* Shared reads that a queue in the node has delayed are no reason for more connections. */
static void test_delayed_shared_reads(void **state)
{
    struct pool_window w = {.state = WINDOW_LIMITING, .size = WINDOW_MIN, .best = 100};
    (void)state;
    for (int i = 0; i < 10; i++)
        pool_window_record(&w, (usec_t)2 * WINDOW_LONG_US, WINDOW_LONG_SHARED_US);
    pool_window_advance(&w, WINDOW_ROUND_US);
    assert_int_equal(w.size, WINDOW_MIN);
}

/* Connections that are never released make the window grow in every round, whatever a probe has found. */
static void test_all_held(void **state)
{
    struct pool_window w = {.state = WINDOW_LIMITING, .size = WINDOW_MIN, .best = 50};
    (void)state;
    while (w.size < POOL_SIZE) {
        const int before = w.size;
        for (int i = 0; i < before * WINDOW_ROUND_US / WINDOW_LONG_US; i++)
            pool_window_record(&w, WINDOW_LONG_US, WINDOW_LONG_US);
        pool_window_advance(&w, (w.round_no + 1) * WINDOW_ROUND_US);
        assert_true(w.size > before * 3 / 2);
    }
}

static void test_rest_forgets(void **state)
{
    struct pool_window w = {.round_no = WINDOW_PERIOD_ROUNDS - 1};
    (void)state;
    (void)run(&w, &(struct node){.cores = 2, .cpu_us = 100}, 3);
    assert_int_equal(w.state, WINDOW_LIMITING);
    pool_window_advance(&w, (usec_t)10 * PERIOD_US);
    assert_int_equal(w.state, WINDOW_OPEN);
    assert_int_equal(w.size, WINDOW_MIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_verdicts),        cmocka_unit_test(test_nodes),
        cmocka_unit_test(test_longer_requests), cmocka_unit_test(test_all_held),
        cmocka_unit_test(test_rest_forgets),    cmocka_unit_test(test_limit_begins_soon),
        cmocka_unit_test(test_noisy_probe),     cmocka_unit_test(test_delayed_shared_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
