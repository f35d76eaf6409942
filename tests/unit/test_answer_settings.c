/* Which settings are compared, and which difference of two connections' defaults a request can see. */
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

static void test_which_are_compared(void **state)
{
    static const struct {
        const char *name, *may_differ;
        bool compared;
    } names[] = {
        {"timezone", "", true},
        {"client_min_messages", "", true},
        {"default_transaction_isolation", "", true},
        {"a_setting_of_a_later_version", "", true},
        {"plpgsql.variable_conflict", "", true},
        {"work_mem", "", false},
        {"maintenance_work_mem", "", false},
        {"random_page_cost", "", false},
        {"default_transaction_read_only", "", false},
        {"wal_receiver_timeout", "", false},
        {"auto_explain.log_min_duration", "", false},
        {"pg_stat_statements.track", "", false},
        /* A pattern for built-in settings says nothing about those of modules. */
        {"log_search.language", "", true},
        {"shop.shipping_cost", "", true},
        {"timezone", "TimeZone", false},
        {"timezone_abbreviations", "timezone", true},
        {"timezone", "timezone_abbreviations", true},
        {"hnsw.ef_search", "lc_time , hnsw.*", false},
        {"hnsw.ef_search", "*_search", false},
        {"hnsw.ef_search", ",, hnsw,", true},
        {"timezone", "*", false},
        {"database", "*, database", true},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (answer_settings_include(slice_of(names[i].name), names[i].may_differ) !=
            names[i].compared)
            fail_msg("%s with the list \"%s\"", names[i].name, names[i].may_differ);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows),
                                       cmocka_unit_test(test_which_are_compared)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
