/* Planned work: how long a failover waits, for every state and what the primary says of itself. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/decide/planned.h"

#define SEC USEC_PER_SEC

static const struct row {
    enum planned_state state;
    enum health_verdict verdict;
    enum health_reason reason;
    usec_t after; /* in this state */
    enum planned_state then;
} rows[] = {
    {PLANNED_NONE, HEALTH_DOWN, HEALTH_REFUSED, 0, PLANNED_NONE},
    {PLANNED_PAUSED, HEALTH_OK, HEALTH_ANSWERS, 0, PLANNED_PAUSED},
    {PLANNED_PAUSED, HEALTH_DOWN, HEALTH_REFUSED, 86400 * SEC, PLANNED_PAUSED},
    {PLANNED_LEFT, HEALTH_UNKNOWN, HEALTH_NOT_ASKED, 0, PLANNED_LEFT},
    {PLANNED_LEFT, HEALTH_DOWN, HEALTH_SILENT, 86400 * SEC, PLANNED_LEFT},
    {PLANNED_LEFT, HEALTH_OK, HEALTH_ANSWERS, 0, PLANNED_NONE},
    {PLANNED_OVER, HEALTH_OK, HEALTH_ANSWERS, 0, PLANNED_NONE},
    {PLANNED_OVER, HEALTH_DOWN, HEALTH_REFUSED, PLANNED_ABSENT_MAX - 1, PLANNED_OVER},
    {PLANNED_OVER, HEALTH_DOWN, HEALTH_REFUSED, PLANNED_ABSENT_MAX, PLANNED_NONE},
    {PLANNED_OVER, HEALTH_SUSPECT, HEALTH_STARTING, PLANNED_ABSENT_MAX, PLANNED_OVER},
    {PLANNED_OVER, HEALTH_DOWN, HEALTH_STARTING_LONG, PLANNED_STARTING_MAX - 1, PLANNED_OVER},
    {PLANNED_OVER, HEALTH_DOWN, HEALTH_STARTING_LONG, PLANNED_STARTING_MAX, PLANNED_NONE},
};

static void checks(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *r = &rows[i];
        struct planned p = {.state = r->state, .since = 5 * SEC};
        const struct health h = {.verdict = r->verdict, .reason = r->reason};
        assert_false(planned_check(&p, &h, true, 5 * SEC + r->after)); /* made anew: it stays */
        const bool changed = planned_check(&p, &h, false, 5 * SEC + r->after);
        if (p.state != r->then || changed != (r->state != r->then))
            fail_msg("row %zu: state %d became %d", i, r->state, p.state);
    }
}

static void commands(void **state)
{
    (void)state;
    struct planned p = {0};
    assert_true(planned_pause(&p, SEC));
    assert_false(planned_pause(&p, 2 * SEC)); /* the first moment stays */
    assert_true(p.since == SEC);
    assert_true(planned_resume(&p, 3 * SEC));
    assert_false(planned_resume(&p, 4 * SEC));
    assert_true(p.state == PLANNED_OVER && p.since == 3 * SEC);
    assert_true(planned_pause(&p, 5 * SEC));
    assert_int_equal(p.state, PLANNED_PAUSED);
    planned_recall(&p, PLANNED_PAUSED, 6 * SEC);
    assert_int_equal(p.state, PLANNED_LEFT);
    assert_true(planned_resume(&p, 7 * SEC));
    planned_recall(&p, PLANNED_OVER, 8 * SEC);
    assert_int_equal(p.state, PLANNED_OVER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(checks), cmocka_unit_test(commands)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
