/* A signed request between members works only once. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/once.h"

static void each_stamp_is_taken_once(void **state)
{
    (void)state;
    static struct once o;
    static const struct {
        struct once_stamp stamp;
        bool taken;
    } t[] = {
        {{7, 3}, true},
        {{7, 3}, false},
        {{8, 3}, true},
        /* It was overtaken. */
        {{7, 2}, true},
        {{7, 2}, false},
        /* The window moves past 2, and then past 3. */
        {{7, 2 + ONCE_WINDOW}, true},
        {{7, 2}, false},
        {{7, 3}, false},
        {{7, 4}, true},
        {{7, 3 + ONCE_WINDOW}, true},
        {{7, 3}, false},
        {{7, UINT64_MAX}, true},
        {{7, UINT64_MAX - 1}, true},
        {{7, UINT64_MAX}, false},
        {{7, 5}, false},
        {{8, 3}, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(t); i++)
        if (once_take(&o, t[i].stamp) != t[i].taken)
            fail_msg("row %zu", i);
}

static void no_sender_is_forgotten(void **state)
{
    (void)state;
    static struct once o;
    for (uint64_t sender = 0; sender < ONCE_SENDERS_MAX; sender++)
        assert_true(once_take(&o, (struct once_stamp){sender, 1}));
    assert_false(once_take(&o, (struct once_stamp){ONCE_SENDERS_MAX, 1}));
    assert_false(once_take(&o, (struct once_stamp){0, 1}));
    assert_true(once_take(&o, (struct once_stamp){0, 2}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_stamp_is_taken_once),
        cmocka_unit_test(no_sender_is_forgotten),
    };
    return cmocka_run_group_tests_name("once", tests, NULL, NULL);
}
