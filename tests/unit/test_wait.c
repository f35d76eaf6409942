/* The deadline heap, and the queues and clocks of waits. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/prng.h"
#include "proxy/context/wait.h"

static void test_heap_agrees_with_a_search(void **state)
{
    enum { OBJECTS = 50 };
    struct deadline_entry entries[OBJECTS + 1] = {{0}};
    struct deadline_heap heap = {.entries = entries, .room = OBJECTS};
    uint32_t positions[OBJECTS] = {0};
    usec_t deadlines[OBJECTS];
    struct prng random;
    (void)state;
    prng_init(&random, 1);
    for (int i = 0; i < OBJECTS; i++)
        deadlines[i] = USEC_NEVER;
    for (int round = 0; round < 20000; round++) {
        const size_t i = prng_next(&random) % OBJECTS;
        const usec_t at = (usec_t)(prng_next(&random) % 1000);
        if (at % 3 == 0) {
            deadline_heap_remove(&heap, &positions[i]);
            deadlines[i] = USEC_NEVER;
        } else {
            deadline_heap_lower(&heap, &positions[i], at);
            deadlines[i] = at < deadlines[i] ? at : deadlines[i];
        }
        usec_t first = USEC_NEVER;
        for (int k = 0; k < OBJECTS; k++) {
            assert_int_equal(positions[k] ? entries[positions[k]].at : USEC_NEVER, deadlines[k]);
            first = deadlines[k] < first ? deadlines[k] : first;
        }
        assert_int_equal(deadline_heap_first(&heap).at, first);
    }
}

static void ignore(struct wait *w)
{
    (void)w;
}

static const struct wait_ops ops = {.begun = ignore, .ended = ignore};
static struct waits all = {.ops = &ops};
static struct wait waits[3];
static struct list queue;

static void join(struct wait *w)
{
    wait_begin(w, WAIT_CONNECTION, &queue);
}

static int fill_queue(void **state)
{
    (void)state;
    list_init(&queue);
    for (size_t i = 0; i < ARRAY_LEN(waits); i++) {
        waits[i] = (struct wait){0};
        wait_init(&waits[i], &all);
        join(&waits[i]);
    }
    return 0;
}

/* Returns the queue as a number, with the digits 1 to 3 for its waits. */
static long order(void)
{
    long digits = 0;
    LIST_FOR_EACH (n, &queue)
        digits = 10 * digits + (LIST_ENTRY(n, struct wait, node) - waits) + 1;
    return digits;
}

static void test_retry_keeps_place_and_time(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(waits); i++) {
        waits[i].since = 7;
        wait_retry(&waits[i], join);
        assert_int_equal(order(), 123);
        assert_int_equal(waits[i].since, 7);
    }
    wait_retry(&waits[1], ignore);
    wait_go_first(&waits[2]);
    assert_int_equal(order(), 31);
}

static void end_second_and_join(struct wait *w, const void *arg)
{
    (void)arg;
    wait_end(&waits[1]);
    join(w);
}

static void test_end_all_takes_each_once(void **state)
{
    (void)state;
    wait_end_all(&queue, end_second_and_join, NULL);
    assert_int_equal(order(), 13);
}

static void test_clocks_span_a_request(void **state)
{
    static const struct {
        enum wait_reason next;
        usec_t queued_at;
    } rows[] = {{WAIT_CONNECTION, 7}, {WAIT_FRESH, 7},    {WAIT_NODE_CAP, 7},   {WAIT_NODE, 0},
                {WAIT_REPLICA, 0},    {WAIT_RULE_CAP, 0}, {WAIT_LOGIN_RULES, 0}};
    struct wait *w = &waits[0];
    (void)state;
    w->held_at = 5;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        w->queued_at = 7;
        wait_end(w);
        wait_begin(w, rows[i].next, &queue);
        assert_int_equal(w->queued_at, rows[i].queued_at);
        assert_int_equal(wait_request_since(w), 5);
    }
    wait_end(w);
    wait_reset(w);
    assert_int_equal(wait_request_since(w), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_heap_agrees_with_a_search),
        cmocka_unit_test_setup(test_retry_keeps_place_and_time, fill_queue),
        cmocka_unit_test_setup(test_end_all_takes_each_once, fill_queue),
        cmocka_unit_test_setup(test_clocks_span_a_request, fill_queue)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
