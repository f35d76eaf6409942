/* When a process that has reached a primary may acknowledge commits. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/peer_join.h"

enum { START = USEC_PER_SEC };

static const struct peer_answer NOBODY = {0}, CLAIMANT = {.peers = 1, .claimed = true};
static const struct peer_primary FIRST = {.timeline = 1}, PROMOTED = {.timeline = 2};

static void census(struct peer_join *l, struct peer_answer c, usec_t at)
{
    l->sent_at = at;
    peer_join_answer(l, c, at + 1);
}

static void test_known_process_does_not_wait(void **state)
{
    (void)state;
    struct peer_join l = {0};
    peer_join_begin(&l, FIRST, START);
    assert_true(peer_join_holds(&l));
    census(&l, NOBODY, START);
    assert_false(peer_join_holds(&l));

    peer_join_lost(&l);
    peer_join_begin(&l, FIRST, START + PEER_TIMEOUT);
    assert_false(peer_join_holds(&l));
    census(&l, CLAIMANT, START + PEER_TIMEOUT);
    assert_true(peer_join_holds(&l));
}

static void test_every_join_ends(void **state)
{
    (void)state;
    struct peer_join l = {0};
    peer_join_begin(&l, FIRST, START);
    peer_join_lost(&l);
    assert_int_equal(l.state, PEER_JOIN_OVER);

    peer_join_begin(&l, FIRST, START);
    peer_join_tick(&l, START + PEER_TIMEOUT);
    assert_int_equal(l.state, PEER_JOIN_OVER);

    peer_join_begin(&l, FIRST, START);
    census(&l, CLAIMANT, START);
    peer_join_lost(&l);
    census(&l, CLAIMANT, START + PEER_WAIT - 1);
    peer_join_tick(&l, START + PEER_WAIT);
    assert_int_equal(l.state, PEER_JOIN_WAITING);
    peer_join_tick(&l, START + PEER_WAIT + PEER_INTERVAL);
    assert_int_equal(l.state, PEER_JOIN_OVER);
}

/* The process has had two peers, and the primary's shutdown has ended the session of one. */
static struct peer_join after_shutdown(void)
{
    struct peer_join l = {0};
    peer_join_begin(&l, FIRST, START);
    census(&l, (struct peer_answer){.peers = 2}, START);
    census(&l, (struct peer_answer){.peers = 1}, START + PEER_INTERVAL);
    peer_join_lost(&l);
    return l;
}

static void test_restarted_primary_awaits_the_peers(void **state)
{
    (void)state;
    for (usec_t back = START + USEC_PER_SEC; back < 100 * USEC_PER_SEC; back *= 8) {
        struct peer_join l = after_shutdown();
        peer_join_begin(&l, FIRST, back);
        assert_true(peer_join_holds(&l));
        census(&l, NOBODY, back);
        peer_join_lost(&l);
        peer_join_begin(&l, FIRST, back + 10);
        census(&l, (struct peer_answer){.peers = 1}, back + 10);
        assert_true(peer_join_holds(&l));
        census(&l, (struct peer_answer){.peers = 2}, back + 20);
        assert_false(peer_join_holds(&l));
    }
}

static void test_missing_peer_is_awaited_once(void **state)
{
    (void)state;
    const usec_t back = START + USEC_PER_SEC, late = back + PEER_WAIT + PEER_INTERVAL;
    struct peer_join l = after_shutdown();
    peer_join_begin(&l, FIRST, back);
    census(&l, NOBODY, back);
    peer_join_tick(&l, late);
    assert_false(peer_join_holds(&l));
    census(&l, NOBODY, late);
    assert_false(peer_join_holds(&l));
    peer_join_begin(&l, FIRST, late);
    assert_false(peer_join_holds(&l));
}

static void test_promoted_primary_awaits_no_peer(void **state)
{
    (void)state;
    struct peer_join l = after_shutdown();
    peer_join_begin(&l, PROMOTED, START + USEC_PER_SEC);
    assert_false(peer_join_holds(&l));
    census(&l, NOBODY, START + USEC_PER_SEC);
    assert_false(peer_join_holds(&l));
}

static void test_primary_with_a_quorum_awaits_no_peer(void **state)
{
    (void)state;
    const usec_t back = START + 2 * PEER_GRACE;
    struct peer_join l = after_shutdown();
    peer_join_begin(&l, (struct peer_primary){.timeline = 1, .quorum_commits = true}, back);
    assert_true(peer_join_holds(&l));
    census(&l, NOBODY, back);
    assert_false(peer_join_holds(&l));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_known_process_does_not_wait),
        cmocka_unit_test(test_every_join_ends),
        cmocka_unit_test(test_restarted_primary_awaits_the_peers),
        cmocka_unit_test(test_missing_peer_is_awaited_once),
        cmocka_unit_test(test_promoted_primary_awaits_no_peer),
        cmocka_unit_test(test_primary_with_a_quorum_awaits_no_peer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
