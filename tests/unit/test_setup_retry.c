#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/core/session/pipeline.h"
#include "proxy/core/session/setup_retry.h"

static void retries(void **state)
{
    static const struct {
        const char *sqlstate;
        unsigned earlier;
        bool pipelined, shared, retries;
    } rows[] = {
        {"57014", 0, false, false, true}, {"55P03", 1, false, false, true},
        {"40001", 0, false, false, true}, {"57014", 2, true, true, false},
        {"42501", 0, false, true, true},  {"42501", 0, false, false, false},
        {"22023", 0, false, true, false}, {"42704", 0, false, true, false},
        {"22023", 0, true, false, true},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct setup_failure f = {.sqlstate = slice_of(rows[i].sqlstate),
                                        .earlier = rows[i].earlier,
                                        .pipelined = rows[i].pipelined,
                                        .shared = rows[i].shared};
        if (setup_retries(&f) != rows[i].retries)
            fail_msg("row %zu", i);
    }
}

static void answers_are_swallowed(void **state)
{
    struct pl_entry ring[4], done;
    struct pipeline p;
    (void)state;
    pipeline_init(&p, ring, 4);
    pipeline_push(&p, PL_SETUP, 0, 0);
    pipeline_push(&p, PL_QUERY, 0, 0);
    for (const char *type = "12CZ12DC"; *type; type++) {
        assert_true(pipeline_hidden(&p));
        assert_int_equal(pipeline_reply(&p, (uint8_t)*type, &done), PL_SWALLOW);
        assert_int_equal(done.kind, PL_NONE);
    }
    assert_int_equal(pipeline_reply(&p, '3', &done), PL_SWALLOW);
    assert_int_equal(done.kind, PL_SETUP);
    assert_int_equal(pipeline_reply(&p, 'C', &done), PL_FORWARD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(retries),
                                       cmocka_unit_test(answers_are_swallowed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
