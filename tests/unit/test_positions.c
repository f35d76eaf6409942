/* The history of a node's WAL positions. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/positions.h"

static void add(struct positions *h, usec_t asked_at, lsn_t lsn)
{
    positions_add(h, (struct position){asked_at, lsn, lsn, {0}, asked_at + 1});
}

static lsn_t bound(const struct positions *h, usec_t moment)
{
    const struct position *p = positions_after(h, moment);
    return p ? p->lsn : 0;
}

static void test_only_a_later_query_counts(void **state)
{
    struct positions h = {0};
    (void)state;
    assert_null(positions_newest(&h));
    assert_int_equal(bound(&h, 0), 0);
    add(&h, 10, 100);
    add(&h, 20, 200);
    assert_int_equal(bound(&h, 9), 100);
    assert_int_equal(bound(&h, 10), 200);
    assert_int_equal(bound(&h, 20), 0);
}

static void test_what_was_reached_by_a_moment(void **state)
{
    struct positions h = {0};
    (void)state;
    add(&h, 10, 100);
    add(&h, 20, 200);
    add(&h, 30, 200);
    assert_int_equal(positions_reached_by(&h, 10), 0);
    assert_int_equal(positions_reached_by(&h, 20), 100);
    assert_int_equal(positions_reached_by(&h, 21), 200);
}

static void test_a_sample_arrives_late_and_repeatedly(void **state)
{
    struct positions h = {0};
    (void)state;
    add(&h, 10, 100);
    add(&h, 30, 300);
    add(&h, 20, 200);
    add(&h, 20, 200);
    add(&h, 25, 400);
    assert_int_equal(h.n, 3);
    assert_int_equal(bound(&h, 15), 200);
    assert_int_equal(bound(&h, 22), 300);
}

static void test_a_position_that_is_no_higher_replaces(void **state)
{
    struct positions h = {0};
    (void)state;
    add(&h, 10, 100);
    add(&h, 20, 200);
    add(&h, 30, 100);
    assert_int_equal(h.n, 1);
    assert_int_equal(bound(&h, 29), 100);
    positions_add(&h, (struct position){40, 100, 150, {0}, 41});
    assert_int_equal(h.n, 2);
}

/* The position equals the time here, so a bound shows how much later it was asked for. */
static void test_bounds_stay_close_for_their_age(void **state)
{
    enum { STEP = 100, END = 10 * USEC_PER_SEC };
    struct positions h = {0};
    (void)state;
    for (usec_t at = STEP; at <= END; at += STEP)
        add(&h, at, (lsn_t)at);
    for (usec_t age = 1; age < END; age += 1 + age / 50) {
        const usec_t later = (usec_t)bound(&h, END - age) - (END - age);
        assert_true(later > 0 && later <= STEP + age / 3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_later_query_counts),
        cmocka_unit_test(test_what_was_reached_by_a_moment),
        cmocka_unit_test(test_a_sample_arrives_late_and_repeatedly),
        cmocka_unit_test(test_a_position_that_is_no_higher_replaces),
        cmocka_unit_test(test_bounds_stay_close_for_their_age),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
