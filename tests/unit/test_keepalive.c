/* Keepalive settings: their spellings, their order, and those that a backend gets. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/keepalive.h"

static const usec_t PAUSE = 16 * USEC_PER_SEC;

static void spellings(void **state)
{
    static const struct {
        enum keepalive_setting setting;
        /* -1: the text is ignored. */
        int32_t value;
        const char *text;
    } rows[] = {
        {KEEPALIVE_IDLE, 0, "0"},           {KEEPALIVE_IDLE, 120, "2 min"},
        {KEEPALIVE_IDLE, 2, "1500ms"},      {KEEPALIVE_IDLE, 16, "0x10"},
        {KEEPALIVE_INTERVAL, 30, "0.5min"}, {KEEPALIVE_USER_TIMEOUT, 5000, "5s"},
        {KEEPALIVE_CHECK, 250, "250"},      {KEEPALIVE_COUNT, -1, "3s"},
        {KEEPALIVE_IDLE, -1, "-4"},         {KEEPALIVE_IDLE, -1, "s"},
        {KEEPALIVE_IDLE, -1, ""},           {KEEPALIVE_IDLE, -1, "1e400"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct keepalive k = {0};
        keepalive_take(&k, slice_of(keepalive_name(rows[i].setting)), slice_of(rows[i].text));
        assert_int_equal(k.given ? k.values[rows[i].setting] : -1, rows[i].value);
    }
    assert_int_equal(keepalive_parse(NULL).given, 0);
    assert_int_equal(keepalive_parse("=,tcp_user_timeout,work_mem=1,,").given, 0);
}

static void order(void **state)
{
    struct keepalive k = keepalive_parse("tcp_keepalives_idle=60,tcp_keepalives_count=3");
    const struct keepalive role = keepalive_parse("tcp_keepalives_count=0"),
                           ours = keepalive_parse("tcp_keepalives_idle=90,tcp_keepalives_count=7"),
                           both = keepalive_parse("tcp_keepalives_idle=60,tcp_keepalives_count=7");
    (void)state;
    keepalive_override(&k, &role);
    keepalive_shorten(&k, &ours);
    assert_true(keepalive_equal(&k, &both));
    keepalive_forget(&k, slice_of("TCP_keepalives_idle"));
    assert_int_equal(k.given, 1U << KEEPALIVE_COUNT);
    keepalive_forget(&k, slice_of(""));
    assert_true(keepalive_equal(&k, &(struct keepalive){0}));
}

static void backend_ends_in_time(void **state)
{
    static const int32_t values[] = {0, 1, 2, 3, 5, 7, 9, 10, 19, 75, 7200, INT32_MAX};
    const size_t n = ARRAY_LEN(values);
    (void)state;
    for (size_t i = 0; i < n * n * n; i++) {
        const struct keepalive own = {
            .given = (1U << KEEPALIVE_CHECK) - 1,
            .values = {values[i % n], values[i / n % n], values[i / n / n], 60000}};
        const struct keepalive k = keepalive_for_backend(&own, PAUSE);
        assert_int_equal(k.given, (1U << KEEPALIVE_USER_TIMEOUT) - 1);
        for (int s = 0; s <= KEEPALIVE_COUNT; s++)
            assert_in_range(k.values[s], 1, own.values[s] ? own.values[s] : 18);
        assert_in_range(k.values[KEEPALIVE_IDLE] +
                            k.values[KEEPALIVE_INTERVAL] * k.values[KEEPALIVE_COUNT],
                        2, 23);
    }
}

static void backend_checks_its_client(void **state)
{
    const struct keepalive off = keepalive_parse("client_connection_check_interval=0"),
                           often = keepalive_parse("client_connection_check_interval=100");
    (void)state;
    assert_int_equal(keepalive_for_backend(&off, PAUSE).values[KEEPALIVE_CHECK],
                     KEEPALIVE_CHECK_MS);
    assert_int_equal(keepalive_for_backend(&often, PAUSE).values[KEEPALIVE_CHECK], 100);
}

static void lock_waits_are_logged_seldom(void **state)
{
    struct keepalive own = keepalive_parse("client_connection_check_interval=0,log_lock_waits=Yes");
    const struct keepalive role = keepalive_parse("log_lock_waits=of"), silent = {0};
    (void)state;
    keepalive_override(&own, &silent);
    assert_int_equal(keepalive_for_backend(&own, PAUSE).values[KEEPALIVE_CHECK], 30000);
    keepalive_override(&own, &role);
    assert_int_equal(keepalive_for_backend(&own, PAUSE).values[KEEPALIVE_CHECK], 2000);
}

static void backend_survives_a_pause(void **state)
{
    const struct keepalive slow = keepalive_parse(
        "tcp_keepalives_idle=7200,tcp_keepalives_interval=900,tcp_keepalives_count=20");
    (void)state;
    for (int pause = 16; pause <= 600; pause++) {
        const struct keepalive k = keepalive_for_backend(&slow, pause * USEC_PER_SEC);
        assert_in_range(k.values[KEEPALIVE_INTERVAL] * (k.values[KEEPALIVE_COUNT] - 1), pause,
                        pause + 7);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(spellings),
                                       cmocka_unit_test(order),
                                       cmocka_unit_test(backend_ends_in_time),
                                       cmocka_unit_test(backend_survives_a_pause),
                                       cmocka_unit_test(lock_waits_are_logged_seldom),
                                       cmocka_unit_test(backend_checks_its_client)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
