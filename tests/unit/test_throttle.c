#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proxy/core/throttle.h"

static const usec_t DELAY = 5 * USEC_PER_SEC, TICK = 100 * USEC_PER_MS;

static struct throttle table;
static usec_t now;

static int reset(void **state)
{
    (void)state;
    memset(&table, 0, sizeof(table));
    now = 1000 * USEC_PER_SEC;
    return 0;
}

static struct throttle_keys keys(uint64_t address, uint64_t user)
{
    return (struct throttle_keys){address, address * 1000003 + user};
}

static enum throttle_verdict take(struct throttle_keys k, usec_t waited,
                                  struct throttle_token *token)
{
    const struct throttle_request r = {.keys = k, .delay = DELAY, .waited = waited, .now = now};
    return throttle_take(&table, &r, token);
}

/* These two return whether the password was checked. */
static bool wrong(struct throttle_keys k, usec_t waited)
{
    struct throttle_token token;
    if (take(k, waited, &token) != THROTTLE_GO)
        return false;
    throttle_fail(&table, k, token, now);
    return true;
}

static bool right(struct throttle_keys k, usec_t waited)
{
    struct throttle_token token;
    if (take(k, waited, &token) != THROTTLE_GO)
        return false;
    throttle_refund(&table, k, token);
    throttle_remember(&table, k, now);
    return true;
}

static void typos_are_free_and_forgotten(void **state)
{
    struct throttle_token token;
    (void)state;
    for (int round = 0; round < 3; round++, now += 2 * DELAY) {
        for (int i = 0; i < THROTTLE_USER_BURST; i++)
            assert_true(wrong(keys(1, 1), 0));
        assert_int_equal(take(keys(1, 1), 0, &token), THROTTLE_FAILED);
        assert_true(right(keys(2, 1), 0));
    }
}

/* In each tick many connections try, and a correct client of the same user logs in whenever it can. */
static void parallel_guesses_are_limited(void **state)
{
    int of_one = 0, of_many = 0;
    uint64_t user = 0;
    (void)state;
    for (const usec_t end = now + 20 * DELAY; now < end; now += TICK) {
        for (int i = 0; i < 100; i++) {
            (void)right(keys(1, 1), DELAY - 1);
            of_one += wrong(keys(1, 1), DELAY - 1);
            of_many += wrong(keys(2, user++), DELAY);
        }
    }
    const int tokens = THROTTLE_USER_TOKENS + THROTTLE_SPARE_TOKENS;
    assert_in_range(of_one, 20 * tokens, 22 * tokens);
    assert_in_range(of_many, 20 * THROTTLE_ADDRESS_TOKENS,
                    21 * THROTTLE_ADDRESS_TOKENS + THROTTLE_ADDRESS_BURST);
}

static void running_checks_hold_their_tokens(void **state)
{
    struct throttle_token token = {}, next;
    (void)state;
    for (int i = 0; i < THROTTLE_USER_BURST; i++)
        assert_int_equal(take(keys(1, 1), 0, &token), THROTTLE_GO);
    assert_int_equal(take(keys(1, 1), 0, &next), THROTTLE_BUSY);
    throttle_refund(&table, keys(1, 1), token);
    for (int i = 0; i < 1000; i++)
        assert_true(right(keys(1, 1), 0));
}

static void some_failures_leave_logins_busy(void **state)
{
    struct throttle_token token, next;
    (void)state;
    for (int i = 1; i < THROTTLE_USER_BURST; i++)
        assert_true(wrong(keys(1, 1), 0));
    assert_int_equal(take(keys(1, 1), 0, &token), THROTTLE_GO);
    assert_int_equal(take(keys(1, 1), 0, &next), THROTTLE_BUSY);
    throttle_fail(&table, keys(1, 1), token, now);
    assert_int_equal(take(keys(1, 1), 0, &next), THROTTLE_FAILED);
}

static void known_users_are_checked_after_the_delay(void **state)
{
    (void)state;
    assert_true(right(keys(1, 1), 0));
    for (int i = 0; i < 100; i++) {
        assert_true(wrong(keys(1, 1), DELAY));
        (void)wrong(keys(2, 1), DELAY);
    }
    while (wrong(keys(1, 1), DELAY - 1))
        ;
    assert_false(right(keys(1, 1), DELAY - 1));
    assert_true(right(keys(1, 1), DELAY));
    assert_false(wrong(keys(1, 1), 0));
    assert_false(right(keys(2, 1), DELAY));
}

static void spare_tokens_serve_the_right_password(void **state)
{
    (void)state;
    for (int i = 0; i < THROTTLE_USER_BURST + THROTTLE_SPARE_TOKENS; i++) {
        assert_true(right(keys(1, 1), 0));
        assert_true(wrong(keys(1, 1), 0));
    }
    assert_false(wrong(keys(1, 1), 0));
}

static void one_application_delays_no_other_user(void **state)
{
    (void)state;
    for (uint64_t user = 2; user < 1000; user++, now += TICK) {
        while (wrong(keys(1, 1), DELAY))
            ;
        assert_true(right(keys(1, user), 0));
    }
}

static void known_users_need_no_token_of_the_address(void **state)
{
    (void)state;
    assert_true(right(keys(1, 1), 0));
    for (uint64_t user = 2; wrong(keys(1, user), 0); user++)
        ;
    assert_true(right(keys(1, 1), 0));
    assert_false(right(keys(1, 999), 0));
    assert_false(throttle_knows(&table, keys(2, 1), now));
    assert_false(throttle_knows(&table, keys(1, 1), now + THROTTLE_KNOWN_SEC * USEC_PER_SEC));
}

/* The wrong client of the same user tries again at once, and its worker always asks first. */
static void the_longest_wait_wins(void **state)
{
    for (usec_t offset = 0; offset < 2 * DELAY; offset += TICK) {
        reset(state);
        const usec_t arrives = now + DELAY + offset;
        for (usec_t since = now;; now += TICK) {
            while (wrong(keys(1, 1), now - since))
                since = now;
            assert_true(now - since < DELAY);
            if (now >= arrives && right(keys(1, 1), now - arrives))
                break;
            assert_true(now - arrives < DELAY);
        }
    }
}

static void a_full_table_keeps_the_worst(void **state)
{
    (void)state;
    assert_true(right(keys(2, 1), 0));
    while (wrong(keys(1, 1), 0))
        ;
    for (uint64_t address = 3; address < 200000; address++)
        assert_true(wrong(keys(address, 1), 0));
    assert_false(wrong(keys(1, 1), 0));
    assert_true(throttle_knows(&table, keys(2, 1), now));
}

static void a_shorter_delay_applies_at_once(void **state)
{
    const struct throttle_request r = {.keys = keys(1, 1), .delay = 1000 * DELAY, .now = now};
    struct throttle_token token;
    (void)state;
    while (throttle_take(&table, &r, &token) == THROTTLE_GO)
        throttle_fail(&table, r.keys, token, now);
    assert_false(right(r.keys, 0));
    now += DELAY;
    assert_true(right(r.keys, DELAY));
}

static void waiting_logins_are_bounded(void **state)
{
    (void)state;
    for (uint64_t address = 1; address <= 2; address++) {
        assert_true(throttle_hold(&table, keys(address, 1), 4));
        assert_true(throttle_hold(&table, keys(address, 2), 4));
        assert_false(throttle_hold(&table, keys(address, 3), 4));
    }
    assert_false(throttle_hold(&table, keys(3, 1), 4));
    throttle_release(&table, keys(1, 1));
    assert_true(throttle_hold(&table, keys(3, 1), 4));
}

static void log_lines_are_bounded(void **state)
{
    int lines = 0;
    (void)state;
    for (int i = 0; i < 10000; i++)
        lines += throttle_logs_refusal(&table, 1, now) + throttle_logs_delay(&table, 1, now);
    assert_int_equal(lines, THROTTLE_ADDRESS_LINES + 1);
    for (uint64_t address = 2; address < 10000; address++)
        lines += throttle_logs_refusal(&table, address, now);
    assert_int_equal(lines, THROTTLE_LINES);
    assert_true(throttle_logs_refusal(&table, 1, now + USEC_PER_SEC));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(typos_are_free_and_forgotten, reset),
        cmocka_unit_test_setup(parallel_guesses_are_limited, reset),
        cmocka_unit_test_setup(running_checks_hold_their_tokens, reset),
        cmocka_unit_test_setup(some_failures_leave_logins_busy, reset),
        cmocka_unit_test_setup(known_users_are_checked_after_the_delay, reset),
        cmocka_unit_test_setup(spare_tokens_serve_the_right_password, reset),
        cmocka_unit_test_setup(one_application_delays_no_other_user, reset),
        cmocka_unit_test_setup(known_users_need_no_token_of_the_address, reset),
        cmocka_unit_test_setup(the_longest_wait_wins, reset),
        cmocka_unit_test_setup(a_full_table_keeps_the_worst, reset),
        cmocka_unit_test_setup(a_shorter_delay_applies_at_once, reset),
        cmocka_unit_test_setup(waiting_logins_are_bounded, reset),
        cmocka_unit_test_setup(log_lines_are_bounded, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
