#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/map.h"

static void names(void **state)
{
    (void)state;
    struct map *m = NULL;
    char name[32];
    assert_int_equal(map_get(m, "a", 1), MAP_ABSENT);
    for (int i = 0; i < 20000; i++) {
        const int n = snprintf(name, sizeof(name), "tenant_%d", i);
        assert_true(map_put(&m, name, (size_t)n, i));
    }
    for (int i = 0; i < 20000; i++) {
        const int n = snprintf(name, sizeof(name), "tenant_%d", i);
        assert_int_equal(map_get(m, name, (size_t)n), i);
    }
    assert_true(map_put(&m, "tenant_7", 8, 3));
    assert_int_equal(map_get(m, "tenant_7", 8), 3);
    assert_int_equal(map_get(m, "tenant_7", 7), MAP_ABSENT);
    assert_int_equal(map_get(m, "", 0), MAP_ABSENT);
    map_free(&m);
    assert_null(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
