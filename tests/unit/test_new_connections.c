/* A node that takes no new connections: when that is an outage, and the steps of a smart shutdown. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/core/observe/login_outage.h"
#include "replication/core/observe/shutdown.h"

#define SEC USEC_PER_SEC

static void only_unjudged_logins_count(void **state)
{
    (void)state;
    assert_true(login_outage_counts(""));
    assert_true(login_outage_counts("08001"));
    assert_true(login_outage_counts("57P03"));
    assert_false(login_outage_counts("28P01"));
    assert_false(login_outage_counts("53300"));
    assert_false(login_outage_counts("3D000"));
}

static void logins_are_rare(void **state)
{
    (void)state;
    struct login_outage o = {.checked_at = 100 * SEC};
    assert_false(login_outage_is_due(&o, true, 159 * SEC));
    assert_true(login_outage_is_due(&o, true, 160 * SEC));
    assert_false(login_outage_is_due(&o, false, 999 * SEC));
    o.hinted = true;
    assert_false(login_outage_is_due(&o, false, 104 * SEC));
    assert_true(login_outage_is_due(&o, false, 105 * SEC));
    login_outage_take(&o, false, 105 * SEC);
    assert_false(login_outage_is_due(&o, false, 999 * SEC));
}

static void two_failures_are_an_outage(void **state)
{
    (void)state;
    struct login_outage o = {0};
    login_outage_take(&o, true, 100 * SEC);
    assert_int_equal(login_outage_of(&o), LOGIN_OUTAGE_NONE);
    assert_true(login_outage_is_due(&o, false, 101 * SEC));
    login_outage_take(&o, true, 101 * SEC);
    assert_int_equal(login_outage_of(&o), LOGIN_OUTAGE_OF_LOGINS);
    assert_true(login_outage_is_due(&o, false, 106 * SEC));
    login_outage_take(&o, false, 106 * SEC);
    assert_int_equal(login_outage_of(&o), LOGIN_OUTAGE_NONE);
}

static void pooled_connections_hide_an_outage(void **)
{
    struct login_outage o = {};
    assert_false(login_outage_stops_clients(&o, false, SEC));
    login_outage_take(&o, true, SEC);
    login_outage_take(&o, true, 2 * SEC);
    assert_true(login_outage_stops_clients(&o, false, 2 * SEC));
    o.pooled_at = 10 * SEC;
    assert_false(login_outage_stops_clients(&o, false, 13 * SEC));
    assert_true(login_outage_stops_clients(&o, false, 14 * SEC));
}

static void only_a_pool_ends_its_outage(void **state)
{
    (void)state;
    struct login_outage o = {0};
    login_outage_take_pools(&o, true, false, 100 * SEC);
    assert_int_equal(login_outage_of(&o), LOGIN_OUTAGE_NONE);
    login_outage_take_pools(&o, true, false, 101 * SEC);
    login_outage_take(&o, false, 102 * SEC);
    assert_int_equal(login_outage_of(&o), LOGIN_OUTAGE_OF_POOL_TLS);
    struct login_outage silent = o;
    login_outage_take_pools(&o, true, true, 103 * SEC);
    assert_int_equal(login_outage_of(&o), LOGIN_OUTAGE_NONE);
    login_outage_take_pools(&silent, false, false, 162 * SEC);
    assert_int_equal(login_outage_of(&silent), LOGIN_OUTAGE_NONE);
}

static enum topo_shutdown step(struct shutdown *s, bool is_primary, struct shutdown_sessions seen)
{
    shutdown_step(s, true, is_primary, &seen, seen.asked_at ? seen.asked_at : 100 * SEC);
    return s->state;
}

static void a_primary_waits_for_others(void **state)
{
    static const struct {
        const char *story;
        struct shutdown_sessions seen;
        enum topo_shutdown state;
        enum shutdown_task task;
    } steps[] = {
        {"nothing is counted", {0}, SHUTDOWN_WAITING, SHUTDOWN_COUNT},
        {"an early count", {.asked_at = 101 * SEC}, SHUTDOWN_WAITING, SHUTDOWN_COUNT},
        {"a job runs", {110 * SEC, .all = 3, .others = 1}, SHUTDOWN_WAITING, SHUTDOWN_COUNT},
        {"it begins again", {112 * SEC, .all = 3}, SHUTDOWN_WAITING, SHUTDOWN_COUNT},
        {"and counts again", {114 * SEC, .all = 3, .others = 1}, SHUTDOWN_WAITING, SHUTDOWN_COUNT},
        {"it has ended", {118 * SEC, .all = 3}, SHUTDOWN_DRAINING, SHUTDOWN_COUNT},
        {"a session stays", {122 * SEC, .all = 1, .others = 1}, SHUTDOWN_DRAINING, SHUTDOWN_COUNT},
        {"too long", {123 * SEC, .all = 1, .others = 1}, SHUTDOWN_DRAINING, SHUTDOWN_END_CLIENTS},
        {"none is left", {.asked_at = 124 * SEC}, SHUTDOWN_DRAINING, SHUTDOWN_END_CONTROL},
    };
    struct shutdown s = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        if (step(&s, true, steps[i].seen) != steps[i].state ||
            shutdown_next_task(&s, true, &steps[i].seen) != steps[i].task)
            fail_msg("%s", steps[i].story);
    shutdown_step(&s, false, true, &steps[0].seen, 125 * SEC);
    assert_int_equal(s.state, SHUTDOWN_NONE);
}

static void all_tanists_drain_together(void **state)
{
    (void)state;
    struct shutdown s = {0};
    const struct shutdown_sessions seen = {101 * SEC, .all = 1, .others = 1, .drains = true};
    assert_int_equal(step(&s, true, seen), SHUTDOWN_DRAINING);
}

static void a_replica_drains_at_once(void **state)
{
    (void)state;
    struct shutdown s = {0};
    const struct shutdown_sessions unknown = {0}, report = {900 * SEC, .all = 1, .others = 1};
    assert_int_equal(step(&s, false, unknown), SHUTDOWN_DRAINING);
    assert_int_equal(shutdown_next_task(&s, false, &unknown), SHUTDOWN_COUNT);
    assert_int_equal(shutdown_next_task(&s, false, &report), SHUTDOWN_COUNT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_unjudged_logins_count),
        cmocka_unit_test(logins_are_rare),
        cmocka_unit_test(two_failures_are_an_outage),
        cmocka_unit_test(only_a_pool_ends_its_outage),
        cmocka_unit_test(pooled_connections_hide_an_outage),
        cmocka_unit_test(a_primary_waits_for_others),
        cmocka_unit_test(a_replica_drains_at_once),
        cmocka_unit_test(all_tanists_drain_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
