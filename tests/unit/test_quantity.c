#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/quantity.h"

static void test_durations(void **state)
{
    static const struct {
        const char *text;
        usec_t expected;
    } rows[] = {
        {"2s", 2000000},
        {"1.5s", 1500000},
        {"500", 500000},
        {"1 min", 60000000},
        {"0", 0},
        {"010ms", 10000},
        {" 1s ", 1000000},
        {"1d", 86400000000},
        {".5", 500},
        {"", -1},
        {"s", -1},
        {"-1s", -1},
        {"1x", -1},
        {"1s 2", -1},
        {"0x10", -1},
        {"5000000000000s", -1},
        {"99999999999999999999", -1},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        usec_t got = -1;
        const bool is_valid = quantity_duration(slice_of(rows[i].text), USEC_PER_MS, &got);
        if (got != rows[i].expected || is_valid != (got >= 0))
            fail_msg("\"%s\" gives %lld", rows[i].text, (long long)got);
    }
}

static void test_server_settings(void **state)
{
    static const struct {
        const char *text;
        usec_t unit;
        int32_t expected;
    } rows[] = {
        {"010", USEC_PER_MS, 8},
        {"0x10", USEC_PER_MS, 16},
        {"1e3", USEC_PER_MS, 1000},
        {"1.5 s", USEC_PER_MS, 1500},
        {"1500ms", USEC_PER_SEC, 2},
        {"3", 0, 3},
        {"3s", 0, -1},
        {"", USEC_PER_MS, -1},
        {"s", USEC_PER_MS, -1},
        {"-1", USEC_PER_MS, -1},
        {"1S", USEC_PER_MS, -1},
        {"25d", USEC_PER_MS, -1},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const int32_t got = quantity_server_setting(slice_of(rows[i].text), rows[i].unit);
        if (got != rows[i].expected)
            fail_msg("\"%s\" gives %d", rows[i].text, got);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_durations),
                                       cmocka_unit_test(test_server_settings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
