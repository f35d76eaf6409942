/* Which difference of two connections' defaults a request can see. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/session/answer_settings.h"

static const struct {
    const char *a, *b, *own;
    bool lent;
    const char *name;
} rows[] = {
    {"--a=1 --b=1", "--a=1 --b=1", "", true, "none"},
    {"--a=1 --b=1", "--a=1 --b=2", "--a=3", false, "b"},
    {"--a=1 --b=1", "--a=1 --b=2", "--b=3", false, "none"},
    {"--a=1 --b=1", "--a=2 --b=2", "--a=3", false, "b"},
    {"--a=1 --c=1", "--a=1 --b=1 --c=1", "", false, "b"},
    {"--a=1 --c=1", "--a=1 --b=1 --c=1", "--b=3", false, "none"},
    {"--a=1", "", "", false, "a"},
    {"--statement_timeout=1", "--statement_timeout=2", "", false, "none"},
    {"--statement_timeout=1", "--statement_timeout=2", "", true, "statement_timeout"},
};

static void test_rows(void **state)
{
    static struct params sets[3];
    struct err e;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *const texts[] = {rows[i].a, rows[i].b, rows[i].own};
        for (size_t k = 0; k < ARRAY_LEN(sets); k++) {
            params_init(&sets[k]);
            assert_int_equal(params_set_options(&sets[k], texts[k], &e), 0);
        }
        for (int first = 0; first < 2; first++) {
            const char *name = answer_settings_difference(
                &sets[first], &sets[1 - first], (struct answer_request){&sets[2], rows[i].lent});
            assert_string_equal(name ? name : "none", rows[i].name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
