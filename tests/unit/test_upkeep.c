/* Left-over recovery targets, copies of the monitor's password, and restartpoints: what is due on a node, and when. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/decide/password_copy.h"
#include "replication/core/decide/recovery_target.h"
#include "replication/core/decide/restartpoint.h"
#include "replication/core/decide/weak_stream.h"
#include "coreview.h"

enum { NODES = 2 };
static struct view v;
static struct observe_slots lists[NODES];
static struct slots_look look;

static void make(void)
{
    coreview_make(&v, NODES, USEC_PER_SEC);
    look = (struct slots_look){.now = USEC_PER_SEC};
    slots_look_init(&look, &v);
    for (int i = 0; i < NODES; i++) {
        lists[i].server = (struct observe_slot_server){.role = v.nodes[i].obs.role};
        lists[i].asked_at = look.now;
        look.of[i] = &lists[i];
    }
}

/* The step after another probe. */
static enum recovery_target_step probed(struct recovery_target_work *w, int node)
{
    lists[node].asked_at = look.now += USEC_PER_SEC;
    return recovery_target_next(w, &look, node);
}

static void which_targets_are_cleared(void **state)
{
    (void)state;
    static const struct {
        int node;
        bool target, timeline, drained, paused, behind, cleared;
    } t[] = {
        {.node = 0},
        {.node = 0, .target = true, .cleared = true},
        {.node = 0, .timeline = true, .drained = true, .cleared = true},
        {.node = 1},
        {.node = 1, .target = true, .cleared = true},
        {.node = 1, .target = true, .drained = true},
        {.node = 1, .target = true, .paused = true},
        {.node = 1, .target = true, .timeline = true, .behind = true},
        {.node = 1, .timeline = true, .behind = true, .cleared = true},
    };
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        struct recovery_target_work w = {0};
        const int node = t[i].node;
        make();
        lists[node].server.recovery_target = t[i].target;
        lists[node].server.fixed_timeline = t[i].timeline;
        v.nodes[node].drained = t[i].drained;
        v.nodes[node].obs.replay_paused = t[i].paused;
        v.nodes[node].obs.replay_lsn -= t[i].behind;
        assert_int_equal(probed(&w, node), RECOVERY_TARGET_NOTHING);
        if ((probed(&w, node) == RECOVERY_TARGET_CLEAR) != t[i].cleared)
            fail_msg("row %zu", i);
    }
}

static void a_replica_is_restarted_for_a_new_timeline(void **state)
{
    (void)state;
    struct recovery_target_work w = {0};
    make();
    lists[1].server.fixed_timeline = true;
    (void)probed(&w, 1);
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_CLEAR);
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_NOTHING);
    recovery_target_ended(&w, false, look.now);
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_NOTHING);
    look.now += 60 * USEC_PER_SEC;
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_CLEAR);
    recovery_target_ended(&w, true, look.now);
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_NOTHING);
    coreview_primary(&v, 0, 2, 2000);
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_RESTART);
    recovery_target_ended(&w, true, look.now);

    /* The list of the postmaster before is no reason for anything. */
    v.nodes[1].obs.postmaster_start++;
    look.now++;
    assert_int_equal(recovery_target_next(&w, &look, 1), RECOVERY_TARGET_NOTHING);
    lists[1].server.fixed_timeline = false;
    assert_int_equal(probed(&w, 1), RECOVERY_TARGET_NOTHING);
}

static void which_nodes_have_a_copy(void **state)
{
    (void)state;
    make();
    assert_false(password_copy_concerns(&look, 1));
    lists[0].server.copied_password = lists[1].server.copied_password = true;
    assert_false(password_copy_concerns(&look, 0));
    assert_true(password_copy_concerns(&look, 1));
    coreview_down(&v, 1, look.now);
    assert_false(password_copy_concerns(&look, 1));
    lists[1].server.copied_password = false;
    v.nodes[1].health.reason = HEALTH_AUTH;
    assert_true(password_copy_concerns(&look, 1));
}

/* Returns whether the action runs after that time. It ends with `result`. */
static bool runs(struct password_copy *p, int seconds, uint64_t stamp, enum node_result result)
{
    look.now += seconds * USEC_PER_SEC;
    if (!password_copy_next(p, &look, 1, stamp))
        return false;
    assert_false(password_copy_next(p, &look, 1, stamp + 1));
    password_copy_ended(p, result, look.now);
    return true;
}

static void retries_of_a_refused_replica_renew_nothing(void **state)
{
    (void)state;
    struct password_copy p = {0};
    int count = 0;
    make();
    v.nodes[1].history = HISTORY_ABANDONED;
    for (int second = 0; second < 60; second++) {
        v.nodes[1].obs.streaming = second % 5 == 0;
        count += runs(&p, 1, 1, NODE_RESULT_DONE);
    }
    /* The action runs at first, and when the replica counts as cut off. */
    assert_int_equal(count, 2);
    assert_true(runs(&p, 1, 2, NODE_RESULT_DONE));
}

static void when_a_copy_is_renewed(void **state)
{
    (void)state;
    struct password_copy p = {0};
    make();
    assert_true(runs(&p, 0, 1, NODE_RESULT_DONE));
    assert_false(runs(&p, 100, 1, NODE_RESULT_DONE));

    /* The file was changed before the role. */
    assert_true(runs(&p, 0, 2, NODE_RESULT_AGAIN));
    assert_false(runs(&p, 0, 2, NODE_RESULT_AGAIN));
    for (int i = 0; i < 100; i++)
        assert_true(runs(&p, 32, 2, NODE_RESULT_AGAIN));
    assert_true(runs(&p, 32, 2, NODE_RESULT_DONE));

    v.nodes[1].obs.postmaster_start++;
    assert_true(runs(&p, 0, 2, NODE_RESULT_REFUSED));
    assert_false(runs(&p, 100, 2, NODE_RESULT_DONE));

    v.nodes[1].obs.streaming = false;
    assert_false(runs(&p, 0, 2, NODE_RESULT_DONE));
    assert_true(runs(&p, 2, 2, NODE_RESULT_DONE));
    assert_false(runs(&p, 100, 2, NODE_RESULT_DONE));
}

static void a_restartpoint_follows_a_diverged_primary(void **state)
{
    (void)state;
    struct restartpoint r[2] = {0};
    make();
    coreview_make(&v, 3, look.now);
    coreview_primary(&v, 0, 2, 1000);
    v.nodes[0].obs.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 900}}};
    v.nodes[1].timeline = 2;
    lists[0].server.redo_lsn = lists[0].server.checkpoint_lsn = 950;
    lists[1].server.redo_lsn = 500;
    assert_false(restartpoint_due(&r[0], &look, 1));

    v.nodes[2].history = HISTORY_DIVERGED;
    v.nodes[1].obs.replay_lsn = 950;
    assert_false(restartpoint_due(&r[0], &look, 1));
    v.nodes[2].history = HISTORY_SHARED;
    v.nodes[1].obs.replay_lsn = 1000;
    r[1] = r[0];
    assert_true(restartpoint_due(&r[0], &look, 1));
    assert_false(restartpoint_due(&r[0], &look, 1));
    lists[1].server.redo_lsn = 950;
    assert_false(restartpoint_due(&r[1], &look, 1));
}

static void only_a_login_that_has_worked_is_written(void **state)
{
    (void)state;
    const struct protection floor = {.mode = SSLMODE_VERIFY_FULL};
    struct weak_stream w = {0};
    make();
    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_NOTHING);
    lists[1].server.stream.mode = SSLMODE_DISABLE;
    assert_int_equal(weak_stream_next(&w, &look, 1, (struct protection){.mode = SSLMODE_PREFER}),
                     WEAK_STREAM_NOTHING);
    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_TRY);
    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_NOTHING);
    weak_stream_ended(&w, false, "sslmode=require", look.now);
    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_NOTHING);
    look.now = w.not_before;
    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_TRY);
    weak_stream_ended(&w, true, "sslmode=verify-full", look.now);

    /* A replica that has stopped streaming may follow another server afterwards. */
    struct weak_stream interrupted = w;
    v.nodes[1].obs.streaming = false;
    assert_int_equal(weak_stream_next(&interrupted, &look, 1, floor), WEAK_STREAM_NOTHING);
    v.nodes[1].obs.streaming = true;
    assert_int_equal(weak_stream_next(&interrupted, &look, 1, floor), WEAK_STREAM_TRY);

    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_WRITE);
    weak_stream_ended(&w, true, "", look.now);
    assert_int_equal(weak_stream_next(&w, &look, 1, floor), WEAK_STREAM_NOTHING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(which_targets_are_cleared),
        cmocka_unit_test(a_replica_is_restarted_for_a_new_timeline),
        cmocka_unit_test(which_nodes_have_a_copy),
        cmocka_unit_test(retries_of_a_refused_replica_renew_nothing),
        cmocka_unit_test(when_a_copy_is_renewed),
        cmocka_unit_test(a_restartpoint_follows_a_diverged_primary),
        cmocka_unit_test(only_a_login_that_has_worked_is_written),
    };
    return cmocka_run_group_tests_name("upkeep", tests, NULL, NULL);
}
