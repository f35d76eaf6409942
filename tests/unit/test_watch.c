/* The watch service against a fake query service, and the pauses of the real table. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/metadata/metadata.h"
#include "tests/fuzz/wrap.h"

#define S USEC_PER_SEC

static struct config conf = {.repl.n_clusters = 1};
static struct proxy proxy = {.conf = &conf};
static struct watch_set set;
static struct watch *watches[3];
static struct calls {
    query_cb callback;
    void *sent[8];
    int n_sent, n_done, follow_ups;
    bool refuses;
} calls;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
WRAP(manager_query);
int __wrap_manager_query(struct manager *m, const struct query_spec *spec, query_cb cb, void *arg,
                         struct err *e)
{
    (void)m;
    assert_int_equal(spec->timeout, S);
    assert_string_equal(spec->dbname, "app");
    if (calls.refuses)
        return err_set(e, ERR_LIMIT, "full");
    calls.callback = cb;
    calls.sent[calls.n_sent++] = arg;
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void answer_query(int i)
{
    calls.callback(calls.sent[i], NULL, &(struct err){0});
}

static enum watch_step parse_nothing(struct watch *k, const struct query_result *r, struct err *e)
{
    (void)r;
    (void)e;
    return calls.follow_ups-- > 0 ? watch_follow(k, (struct query_spec){.sql = ""}, parse_nothing)
                                  : WATCH_ENDS;
}

static void count_done(struct watch *k, const struct err *e, enum check_verdict verdict)
{
    (void)verdict;
    assert_int_equal(k->state, WATCH_IDLE);
    assert_int_equal(e->code, calls.refuses ? ERR_LIMIT : 0);
    calls.n_done++;
}

static bool last_goes_first(const struct watch *a, const struct watch *b)
{
    return (struct watch **)a->data > (struct watch **)b->data;
}

static const struct watch_row plain = {
    .sql = "", .timeout = S, .parse = parse_nothing, .done = count_done};
static struct watch_row row;

static int set_up(void **state)
{
    struct err e;
    (void)state;
    calls = (struct calls){0};
    set = (struct watch_set){0};
    row = plain;
    assert_int_equal(loop_init(&proxy.loop, "manager", -1, &e), 0);
    watch_set_start(&set, &proxy, &row);
    for (int i = 0; i < 3; i++)
        watches[i] = watch_new(&set, (struct watch){.dbname = "app", .data = &watches[i]});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(set.n_running, 0);
    for (int i = 0; i < 3; i++)
        watch_free(watches[i]);
    watch_set_close(&set);
    loop_fini(&proxy.loop);
    return 0;
}

static void requests_during_a_run_share_the_next(void **state)
{
    (void)state;
    calls.follow_ups = 1;
    for (int i = 0; i < 3; i++)
        watch_request(watches[0]);
    assert_int_equal(calls.n_sent, 1);
    answer_query(0);
    assert_int_equal(calls.n_done, 0);
    answer_query(1);
    answer_query(2);
    assert_int_equal(calls.n_done, 2);
    assert_int_equal(calls.n_sent, 3);
}

static void a_period_keeps_limit_order_and_pause(void **state)
{
    (void)state;
    row.period = row.pause.after_success = 3600 * S;
    row.running_max = 2;
    row.precedes = last_goes_first;
    watch_set_restart(&set, 0);
    uv_run(&proxy.loop.uv, UV_RUN_NOWAIT);
    assert_int_equal(calls.n_sent, 2);
    for (int i = 0; i < 3; i++) {
        assert_ptr_equal(calls.sent[i], watches[2 - i]);
        answer_query(i);
    }
    assert_int_equal(calls.n_sent, 3);
}

static void a_poll_ends_if_queries_fail_at_once(void **state)
{
    (void)state;
    calls.refuses = true;
    row.running_max = 1;
    watch_set_poll(&set);
    assert_int_equal(calls.n_done, 3);
}

static void a_freed_watch_gets_no_answer(void **state)
{
    (void)state;
    watch_request(watches[0]);
    watch_free(watches[0]);
    watches[0] = NULL;
    answer_query(0);
    assert_int_equal(calls.n_done, 0);
}

/* One slow check changes nothing; two do. */
static void slow_checks_run_less_often(void **state)
{
    (void)state;
    const struct watch_pause *pause = &(struct watch_pause){.after_failure = 5 * S, .duty = 16};
    struct watch k = {0};
    assert_true(watch_is_ready(&k, 100 * S));
    k.pace = watch_pace_after(k.pace, pause, 100 * S, 100 * S + S / 2, false);
    assert_true(watch_is_ready(&k, 101 * S));
    k.pace = watch_pace_after(k.pace, pause, 101 * S, 101 * S + S / 2, false);
    assert_false(watch_is_ready(&k, 108 * S));
    assert_true(watch_is_ready(&k, 109 * S));
    k.pace = watch_pace_after(k.pace, pause, 109 * S, 109 * S, true);
    assert_false(watch_is_ready(&k, 113 * S));
    assert_true(watch_is_ready(&k, 114 * S));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(requests_during_a_run_share_the_next, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_period_keeps_limit_order_and_pause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_poll_ends_if_queries_fail_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_freed_watch_gets_no_answer, set_up, tear_down),
        cmocka_unit_test(slow_checks_run_less_often),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
