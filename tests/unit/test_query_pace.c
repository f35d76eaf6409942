/* The pace of position queries. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/query_pace.h"

static void test_overlap_is_bounded_and_ordered(void **state)
{
    (void)state;
    static const usec_t moments[QUERY_PACE_DEPTH] = {0, 1, 101, 301};
    struct query_pace p = {.round_trip = 800};
    for (usec_t now = 0; now < 800; now++)
        if (p.n == 0 || query_pace_overlaps(&p, now))
            query_pace_sent(&p, now);
    for (int i = 0; i < QUERY_PACE_DEPTH; i++)
        assert_int_equal(query_pace_answered(&p, 2000), moments[i]);
    assert_int_equal(p.n, 0);
}

static void test_slow_node_gets_no_more_queries(void **state)
{
    (void)state;
    struct query_pace p = {0};
    query_pace_sent(&p, 0);
    assert_false(query_pace_overlaps(&p, 1));
    query_pace_answered(&p, 500);
    query_pace_sent(&p, 1000);
    query_pace_answered(&p, 9000);
    query_pace_sent(&p, 10000);
    assert_true(query_pace_overlaps(&p, 10400));
    assert_false(query_pace_overlaps(&p, 12000));
}

static void test_polls_are_few_and_timely(void **state)
{
    (void)state;
    static const struct {
        usec_t expected, takes, known_by;
        int polls;
    } rows[] = {{0, 1000, 1500, 4},
                {10000, 1000, 6000, 1},
                {50000, 50000, 54000, 4},
                {0, 200000, 220000, 30}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        usec_t at = 0;
        int polls = 0;
        for (; at < rows[i].takes; polls++)
            at = query_pace_next_poll((struct replay_forecast){rows[i].expected, rows[i].expected},
                                      at);
        assert_in_range(at, rows[i].takes, rows[i].known_by);
        assert_in_range(polls, 1, rows[i].polls);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_overlap_is_bounded_and_ordered),
        cmocka_unit_test(test_slow_node_gets_no_more_queries),
        cmocka_unit_test(test_polls_are_few_and_timely),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
