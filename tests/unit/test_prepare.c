/* The wait before a switchover, and the replicas that can become a primary. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/core/decide/prepare.h"
#include "coreview.h"

#define START (100 * USEC_PER_SEC)

static struct view view;
static struct candidate_list list;

static enum candidate_reason reason_of(int i, bool accept_loss)
{
    const struct candidate_rules r = {.timeline = 1,
                                      .writer_lsn = view.nodes[0].obs.flush_lsn,
                                      .named = -1,
                                      .max_lag = 1 << 20,
                                      .accept_loss = accept_loss,
                                      .force = accept_loss};
    (void)candidate_rank(&view, &r, &list);
    return list.reason[i];
}

/* All three nodes answer with these positions. */
static enum prepare_verdict step(struct prepare *p, int ms, lsn_t primary, lsn_t a, lsn_t b)
{
    const usec_t now = START + ms * USEC_PER_MS;
    coreview_primary(&view, 0, 1, primary);
    coreview_replica(&view, 1, 0, primary, a);
    coreview_replica(&view, 2, 0, primary, b);
    for (int i = 0; i < 3; i++)
        view.nodes[i].obs.position_at = now;
    (void)reason_of(1, false);
    return prepare_step(p, &view, 0, &list, now);
}

static void rounds(void **state)
{
    (void)state;
    struct prepare p;
    coreview_make(&view, 3, START);

    prepare_start(&p, START, 10 * USEC_PER_SEC);
    assert_int_equal(step(&p, -1, 1000, 1000, 1000), PREPARE_WAIT);
    assert_int_equal(step(&p, 1, 2000, 1000, 2000), PREPARE_WAIT);
    assert_int_equal(step(&p, 20, 3000, 2000, 2500), PREPARE_READY);
    assert_int_equal(p.level, 6);

    prepare_start(&p, START, 10 * USEC_PER_SEC);
    assert_int_equal(step(&p, 1, 2000, 1000, 2000), PREPARE_WAIT);
    assert_int_equal(step(&p, 2001, 3000, 1000, 3000), PREPARE_READY);
    assert_int_equal(p.level, 4);

    /* After a restart of the primary, a position that meets the goal may be that of another history. */
    prepare_start(&p, START, 10 * USEC_PER_SEC);
    view.nodes[1].history = view.nodes[2].history = HISTORY_UNCOMPARED;
    assert_int_equal(step(&p, 1, 2000, 2000, 2000), PREPARE_WAIT);
    view.nodes[1].history = view.nodes[2].history = HISTORY_SHARED;
    assert_int_equal(step(&p, 20, 2000, 2000, 2000), PREPARE_READY);

    /* Replicas that reach each goal too late never become level. */
    prepare_start(&p, START, 5 * USEC_PER_SEC);
    assert_int_equal(step(&p, 1, 2000, 1000, 1000), PREPARE_WAIT);
    assert_int_equal(step(&p, 2500, 3000, 2000, 2000), PREPARE_WAIT);
    assert_int_equal(step(&p, 2520, 3000, 2000, 2000), PREPARE_WAIT);
    assert_int_equal(step(&p, 5000, 4000, 3000, 3000), PREPARE_LATE);
}

static void replicas_that_cannot_take_over(void **state)
{
    (void)state;
    struct lag_policy lag;
    struct observation *primary = &view.nodes[0].obs, *o = &view.nodes[1].obs;
    lag_policy_default(&lag);
    coreview_make(&view, 2, START);
    for (int k = 0; k < OBSERVE_LIMITS; k++) {
        primary->limits[k] = 1;
        assert_int_equal(reason_of(1, true), CANDIDATE_LIMITS);
        o->limits[k] = 2;
        assert_int_equal(reason_of(1, false), CANDIDATE_OK);
    }
    o->replay_paused = true;
    assert_int_equal(reason_of(1, false), CANDIDATE_OK);
    view.nodes[0].seen = false;
    assert_int_equal(reason_of(1, false), CANDIDATE_PAUSED);
    view.nodes[0].seen = true;

    /* The primary's limit is lowered again, and the record that raised it is still in the replica's way. */
    primary->limits[0] = 3;
    view_refresh(&view, 0, &lag, START);
    primary->limits[0] = 1;
    view_refresh(&view, 0, &lag, START);
    assert_int_equal(reason_of(1, false), CANDIDATE_LIMITS);

    coreview_make(&view, 2, START);
    o->no_alter_system = true;
    assert_int_equal(reason_of(1, false), CANDIDATE_NO_ALTER_SYSTEM);
    assert_int_equal(reason_of(1, true), CANDIDATE_OK);
    assert_int_equal(view_ready(&view, 0), 0);
    o->no_promote = true;
    assert_int_equal(reason_of(1, true), CANDIDATE_NO_PROMOTE);

    coreview_make(&view, 2, START);
    coreview_unfollow(&view, 1);
    primary->flush_lsn += 8;
    assert_int_equal(reason_of(1, false), CANDIDATE_NOT_STREAMING);
    coreview_down(&view, 0, START);
    assert_int_equal(reason_of(1, false), CANDIDATE_OK);
}

/* Received WAL decides first, because only it can be lost. */
static void prompt_replay_comes_before_priority(void **state)
{
    (void)state;
    coreview_make(&view, 3, START);
    view.nodes[1].priority = 10;
    coreview_replica(&view, 1, 0, 1000, 100);
    view.nodes[1].lag = (struct lag){.known = true, .time = 20 * USEC_PER_SEC};
    assert_true(candidate_compare(&view, 2, 1) < 0);
    coreview_replica(&view, 1, 0, 1008, 100);
    assert_true(candidate_compare(&view, 1, 2) < 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rounds),
        cmocka_unit_test(replicas_that_cannot_take_over),
        cmocka_unit_test(prompt_replay_comes_before_priority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
