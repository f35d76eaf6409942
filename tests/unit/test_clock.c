#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <time.h>

#include "replication/base/clock.h"

static void real_goes_forward(void **state)
{
    (void)state;
    usec_t before = clock_now(clock_real());
    assert_true(before > 0);
    for (int i = 0; i < 1000; i++) {
        const usec_t now = clock_now(clock_real());
        assert_true(now >= before);
        before = now;
    }
}

/* What others count while this machine is suspended counts here as well. */
static void real_counts_suspension(void **state)
{
    (void)state;
    struct timespec ts;
    const usec_t before = clock_now(clock_real());
    assert_int_equal(clock_gettime(CLOCK_BOOTTIME, &ts), 0);
    const usec_t boot = (usec_t)ts.tv_sec * USEC_PER_SEC + ts.tv_nsec / 1000;
    assert_in_range(boot, before, clock_now(clock_real()));
}

static void wall_is_wall(void **state)
{
    (void)state;
    const time_t before = time(NULL);
    const usec_t now = clock_wall() / USEC_PER_SEC;
    assert_true(now >= before - 1 && now <= time(NULL) + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(real_goes_forward),
        cmocka_unit_test(real_counts_suspension),
        cmocka_unit_test(wall_is_wall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
