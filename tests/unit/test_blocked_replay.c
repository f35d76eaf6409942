/* When the readers of a replica are ended, and for which replicas a failover waits. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/bug.h"
#include "replication/core/decide/blocked_replay.h"
#include "replication/core/failover/failover.h"

static const struct view_node replica = {
    .seen = true, .health.verdict = HEALTH_OK, .obs.role = ROLE_REPLICA};

/* Returns after how many milliseconds the node is due, or -1. */
static int due_after(struct blocked_replay *b, const struct view_node *n, usec_t *now)
{
    for (int ms = 0; ms < 10000; ms++, *now += USEC_PER_MS)
        if (blocked_replay_due(b, n, true, *now))
            return ms;
    return -1;
}

static void pauses(void **state)
{
    (void)state;
    struct blocked_replay b = {0};
    usec_t now = USEC_PER_SEC;
    assert_int_equal(due_after(&b, &replica, &now), 500);
    assert_int_equal(due_after(&b, &replica, &now), -1);
    blocked_replay_ended(&b, BLOCKED_REPLAY_ENDED, now);
    assert_int_equal(due_after(&b, &replica, &now), 150);
    blocked_replay_ended(&b, BLOCKED_REPLAY_NOBODY, now);
    assert_int_equal(due_after(&b, &replica, &now), 500);
    blocked_replay_ended(&b, BLOCKED_REPLAY_FAILED, now);
    assert_int_equal(due_after(&b, &replica, &now), 3000);
    blocked_replay_ended(&b, BLOCKED_REPLAY_ENDED, now);
    now += USEC_PER_SEC;
    assert_false(blocked_replay_due(&b, &replica, false, now));
    assert_int_equal(due_after(&b, &replica, &now), 500);
}

static void only_a_configured_replica_that_answers_is_asked(void **state)
{
    (void)state;
    static struct view_node nodes[3];
    nodes[0] = nodes[1] = nodes[2] = replica;
    nodes[0].obs.role = ROLE_PRIMARY;
    nodes[1].found = true;
    nodes[2].health.verdict = HEALTH_DOWN;
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        usec_t now = USEC_PER_SEC;
        assert_int_equal(due_after(&(struct blocked_replay){0}, &nodes[i], &now), -1);
    }
}

static void replicas_that_a_run_awaits(void **state)
{
    (void)state;
    static const struct {
        enum failover_state state;
        uint64_t in_failover, in_switchover;
    } rows[] = {
        {FAILOVER_HOLDING, 0, 0},    {FAILOVER_REVOKING, 7, 0}, {FAILOVER_WAITING, 7, 0},
        {FAILOVER_CHOOSING, 7, 0},   {FAILOVER_CATCHUP, 6, 6},  {FAILOVER_PROMOTING, 6, 6},
        {FAILOVER_REPOINTING, 0, 0}, {FAILOVER_ABORTING, 0, 0},
    };
    static struct failover f = {.candidate = 1, .pending = 4, .remote = 8};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        f.sm.state = (int)rows[i].state;
        f.kind = FAILOVER_UNPLANNED;
        assert_int_equal(failover_awaited_replicas(&f) & 15, rows[i].in_failover);
        f.kind = FAILOVER_SWITCHOVER;
        assert_int_equal(failover_awaited_replicas(&f) & 15, rows[i].in_switchover);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pauses),
        cmocka_unit_test(only_a_configured_replica_that_answers_is_asked),
        cmocka_unit_test(replicas_that_a_run_awaits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
