/* The spellings of PostgreSQL's time limits. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/session/txlimits.h"

static void test_spellings(void **state)
{
    static const struct {
        const char *text;
        usec_t ms;
    } rows[] = {{"0", 0},     {"250", 250}, {" 2 s ", 2000}, {"1.5min", 90000}, {"1d", 86400000},
                {"0x10", 16}, {"010", 8},   {"1e3", 1000},   {"400us", 0},      {"", 0},
                {"-1", 0},    {"1e99", 0},  {"5 years", 0}};
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct txlimits l = {.idle = 1, .total = 1};
        txlimits_take(&l, slice_of("transaction_timeout"), slice_of(rows[i].text));
        txlimits_take(&l, slice_of("lock_timeout"), slice_of("7"));
        assert_int_equal(l.total, rows[i].ms * USEC_PER_MS);
        assert_int_equal(l.statement, 0);
        txlimits_take(&l, slice_of("Statement_Timeout"), slice_of(rows[i].text));
        assert_int_equal(l.statement, rows[i].ms * USEC_PER_MS);
        assert_int_equal(l.idle, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_spellings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
