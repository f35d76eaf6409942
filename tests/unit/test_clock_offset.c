/* The bounds of the difference between two clocks. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/prng.h"
#include "replication/core/observe/clock_offset.h"

enum { START = 1000 * USEC_PER_SEC, MS = USEC_PER_MS };

/* A probe at `at` takes `there` to reach a clock that is `offset` ahead, and `back` to return. */
static void probe(struct clock_offset *o, usec_t at, usec_t offset, usec_t there, usec_t back)
{
    clock_offset_measure(o, (struct clock_reading){at + there + offset, at, at + there + back});
}

static void test_a_slow_probe_costs_no_precision(void **state)
{
    struct clock_offset primary = {0}, node = {0};
    (void)state;
    probe(&primary, START, 0, 100, 100);
    assert_int_equal(clock_offset_skew(&node, &primary).least, 0);
    probe(&node, START, -5 * MS, 100, 100);
    probe(&node, START + MS, -5 * MS, 400 * MS, 100 * MS);
    const struct topo_skew s = clock_offset_skew(&node, &primary);
    assert_in_range(-s.least, 5 * MS, 6 * MS);
    assert_in_range(-s.most, 4 * MS, 5 * MS);
}

static void test_only_a_proven_difference_is_far(void **state)
{
    struct clock_offset primary = {0}, node = {0};
    (void)state;
    probe(&primary, START, 0, 100, 100);
    probe(&node, START, 0, 100, 900 * MS);
    assert_int_equal(topo_skew_far(clock_offset_skew(&node, &primary)), 0);
    /* The clock is set. */
    probe(&node, START + USEC_PER_SEC, 200 * MS, 100, 100);
    assert_in_range(topo_skew_far(clock_offset_skew(&node, &primary)), 199 * MS, 200 * MS);
    assert_in_range(-topo_skew_far(clock_offset_skew(&primary, &node)), 199 * MS, 200 * MS);
}

/* One clock drifts by 100 ppm, and each way of a probe takes up to 20 ms. */
static void test_the_bounds_hold(void **state)
{
    struct clock_offset primary = {0}, node = {0};
    struct prng r;
    (void)state;
    prng_init(&r, 1);
    for (usec_t at = START; at < 2 * START; at += 500 * MS) {
        const usec_t offset = (at - START) / 10000 - 30 * MS;
        probe(&primary, at, 0, prng_below(&r, 20 * MS), prng_below(&r, 20 * MS));
        probe(&node, at, offset, prng_below(&r, 20 * MS), prng_below(&r, 20 * MS));
        const struct topo_skew s = clock_offset_skew(&node, &primary);
        assert_true(s.least <= offset && offset <= s.most);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slow_probe_costs_no_precision),
        cmocka_unit_test(test_only_a_proven_difference_is_far),
        cmocka_unit_test(test_the_bounds_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
