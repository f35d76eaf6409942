/* Which connection holds which stand-in lock. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/standin_plan.h"

enum { RELATIONS = 8, ALL = (1 << STANDIN_CONNECTIONS) - 1 };

static struct standin_plan plan;
/* The relations that were without a lock for a moment while they had readers. */
static unsigned gaps;

static unsigned held(void)
{
    unsigned bits = 0;
    for (int i = 0; i < plan.n; i++)
        bits |= plan.relations[i].held_by ? 1U << plan.relations[i].oid : 0;
    return bits;
}

/* Runs a round. Bit i stands for the relation with OID i, and each has a reader of its own. */
static unsigned run_round(unsigned read, unsigned contended, unsigned usable)
{
    standin_plan_begin(&plan);
    for (uint32_t oid = 0; oid < RELATIONS; oid++) {
        if (!(read >> oid & 1))
            continue;
        assert_true(standin_plan_read(&plan, oid, oid + 1, 1));
        standin_plan_find(&plan, oid)->state =
            contended >> oid & 1 ? STANDIN_CONTENDED : STANDIN_LOCKABLE;
    }
    const unsigned kept = held() & read;
    gaps = 0;
    for (int steps = 0;; steps++) {
        const struct standin_step step = standin_plan_next(&plan, usable);
        assert_in_range(steps, 0, 3 * STANDIN_CONNECTIONS);
        if (step.kind == STANDIN_DONE)
            return held();
        if (step.kind == STANDIN_RELEASE)
            standin_plan_released(&plan, step.connection);
        for (int i = 0; i < plan.n; i++)
            if (plan.relations[i].state == STANDIN_CHOSEN)
                plan.relations[i].held_by |= 1U << step.connection;
        gaps |= kept & ~held();
    }
}

static void test_locks_follow_readers(void **state)
{
    (void)state;
    for (unsigned pair = 0; pair < 1U << 2 * RELATIONS; pair++) {
        const unsigned first = pair >> RELATIONS, second = pair % (1U << RELATIONS);
        plan.n = 0;
        assert_int_equal(run_round(first, 0, ALL), first);
        assert_int_equal(run_round(second, 0, ALL), second);
        assert_int_equal(gaps, 0);

        plan.n = 0;
        assert_int_equal(run_round(first, 0, 1), first);
        assert_int_equal(run_round(second, 0, 1), second);
        (void)run_round(first, first, 1);
        assert_int_equal(gaps, 0);
    }
}

static void test_waiters_are_independent(void **state)
{
    (void)state;
    plan.n = 0;
    assert_int_equal(run_round(7, 0, ALL), 7);
    assert_int_equal(run_round(5, 7, ALL), 5);
    assert_int_equal(run_round(4, 7, ALL), 4);
}

static void test_late_readers_and_bound(void **state)
{
    (void)state;
    plan.n = 0;
    assert_int_equal(run_round(1, 0, ALL), 1);
    plan.relations[0].awaited_at = 2;
    assert_int_equal(run_round(1, 1, ALL), 1);
    plan.relations[0].awaited_at = 1;
    assert_int_equal(run_round(1, 1, ALL), 0);
    for (uint32_t oid = 0; oid <= STANDIN_RELATIONS_MAX; oid++)
        assert_int_equal(standin_plan_read(&plan, oid, 1, 1), oid < STANDIN_RELATIONS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_locks_follow_readers),
                                       cmocka_unit_test(test_waiters_are_independent),
                                       cmocka_unit_test(test_late_readers_and_bound)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
