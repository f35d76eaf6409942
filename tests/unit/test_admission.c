#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/core/admission.h"
#include "replication/base/attrs.h"

#define ANY         ADMISSION_UNLIMITED
#define SPARE_MB(n) (ADMISSION_RESERVE_BYTES + (int64_t)(n)*1024 * 1024)

static void sessions(void **state)
{
    static const struct {
        int64_t sessions, measured, memory_bytes;
        enum admission_verdict verdict;
    } rows[] = {
        {0, 0, ANY, ADMISSION_OK},
        {99, 0, ANY, ADMISSION_OK},
        {100, 0, ANY, ADMISSION_FULL},
        {100, 100, 0, ADMISSION_FULL},
        {17, 10, SPARE_MB(1), ADMISSION_OK},
        {18, 10, SPARE_MB(1), ADMISSION_NO_MEMORY},
        {0, 10, SPARE_MB(0), ADMISSION_NO_MEMORY},
        {0, 10, -1, ADMISSION_NO_MEMORY},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct admission a = {.max_client_conn = 100,
                                    .logins = 5000,
                                    .sessions = rows[i].sessions,
                                    .sessions_measured = rows[i].measured,
                                    .memory_bytes = rows[i].memory_bytes};
        if (admission_of_session(&a) != rows[i].verdict)
            fail_msg("row %zu", i);
    }
}

static void logins(void **state)
{
    static const struct {
        int64_t sessions, logins, own, descriptors, memory_bytes;
        bool drops;
    } rows[] = {
        /* max_client_conn */
        {0, 356, 356, ANY, ANY, false},
        {0, 357, 357, ANY, ANY, true},
        {100, 256, 256, ANY, ANY, false},
        {100, 257, 257, ANY, ANY, true},
        /* The worker's share. */
        {100, 300, 128, ANY, ANY, false},
        {100, 300, 129, ANY, ANY, true},
        /* Descriptors. */
        {56, 100, 100, 256, ANY, false},
        {56, 101, 101, 256, ANY, true},
        /* Memory. */
        {0, 40, 40, ANY, SPARE_MB(20), false},
        {0, 41, 41, ANY, SPARE_MB(20), true},
        /* The minimum, also with more sessions than max_client_conn after a takeover. */
        {900, 99, ADMISSION_LOGINS_MIN, 0, 0, false},
        {900, 99, ADMISSION_LOGINS_MIN + 1, 0, 0, true},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct admission a = {.max_client_conn = 100,
                                    .workers = 2,
                                    .sessions = rows[i].sessions,
                                    .logins = rows[i].logins,
                                    .descriptors = rows[i].descriptors,
                                    .memory_bytes = rows[i].memory_bytes};
        if (admission_drops_login(&a, rows[i].own) != rows[i].drops)
            fail_msg("row %zu", i);
    }
}

static void open_workers(void **state)
{
    (void)state;
    assert_int_equal(admission_open_workers(1, 1000), 1);
    assert_int_equal(admission_open_workers(3, 1), 3);
    assert_int_equal(admission_open_workers(16, 1), 4);
    assert_int_equal(admission_open_workers(16, 79), 4);
    assert_int_equal(admission_open_workers(16, 80), 5);
    assert_int_equal(admission_open_workers(16, 1000), 16);
}

static void small_container(void **state)
{
    const int64_t limit = ADMISSION_RESERVE_BYTES, waived = admission_reserve_waived(limit);
    struct admission a = {.max_client_conn = 1, .memory_bytes = limit / 2 + waived};
    (void)state;
    assert_int_equal(admission_of_session(&a), ADMISSION_OK);
    a.memory_bytes = limit / 8 + waived;
    assert_int_equal(admission_of_session(&a), ADMISSION_NO_MEMORY);
    assert_int_equal(admission_reserve_waived(INT64_MAX), 0);
}

static void descriptors(void **state)
{
    static const struct {
        int64_t limit;
        int nodes;
        int64_t clients, replicas, primary;
    } rows[] = {
        {64, 1, 44, 46, 48},
        {256, 3, 176, 184, 192},
        {1024, 3, 872, 904, 936},
        {65536, 20, 65056, 65184, 65312},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const int64_t ends[] = {rows[i].clients, rows[i].replicas, rows[i].primary};
        for (enum descriptor_user u = DESCRIPTORS_OF_CLIENTS; u <= DESCRIPTORS_OF_PRIMARY; u++)
            assert_int_equal(admission_descriptors(rows[i].limit, rows[i].nodes, u), ends[u]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sessions), cmocka_unit_test(logins), cmocka_unit_test(open_workers),
        cmocka_unit_test(descriptors), cmocka_unit_test(small_container)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
