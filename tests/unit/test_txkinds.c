/* Learning and forgetting which kinds of transactions always write. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/txkinds.h"

static void learn_writes(struct txkinds *t, uint32_t kind, int times)
{
    for (int i = 0; i < times; i++)
        txkinds_learn(t, kind, true);
}

static void test_run(void **state)
{
    (void)state;
    struct txkinds t = {0};
    const uint32_t kind = txkinds_of(0);
    learn_writes(&t, kind, TXKINDS_RUN - 1);
    assert_false(txkinds_writes(&t, kind));
    learn_writes(&t, kind, 1);
    assert_true(txkinds_writes(&t, kind));
    learn_writes(&t, kind, 1000);
    assert_true(txkinds_writes(&t, kind));
    txkinds_learn(&t, kind, false);
    learn_writes(&t, kind, TXKINDS_RUN - 1);
    assert_false(txkinds_writes(&t, kind));
}

static void test_shared_slot(void **state)
{
    (void)state;
    struct txkinds t = {0};
    const uint32_t kind = 7, other = kind + TXKINDS_SLOTS;
    learn_writes(&t, kind, TXKINDS_RUN);
    assert_false(txkinds_writes(&t, other));
    txkinds_learn(&t, other, false);
    assert_true(txkinds_writes(&t, kind));
    learn_writes(&t, other, 1);
    assert_false(txkinds_writes(&t, kind));
    assert_false(txkinds_writes(&t, other));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_run),
        cmocka_unit_test(test_shared_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
