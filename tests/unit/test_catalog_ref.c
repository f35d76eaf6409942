/* When a catalog counts as verified. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/metadata/catalog_ref.h"

static void test_is_verified(void **state)
{
    (void)state;
    static struct catalog_ref r = {.verified_since = 10, .verified_until = 20};
    assert_false(catalog_is_verified(NULL, USEC_NEVER, 15));
    assert_true(catalog_is_verified(&r, USEC_NEVER, 19));
    assert_false(catalog_is_verified(&r, USEC_NEVER, 20));
    assert_true(catalog_is_verified(&r, 10, 15));
    assert_false(catalog_is_verified(&r, 9, 15));
    assert_int_equal(r.demand, 0);
    r.outdated = true;
    assert_false(catalog_is_verified(&r, USEC_NEVER, 15));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_is_verified)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
