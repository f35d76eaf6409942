/* When the watch of roles may do without a scan. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "proxy/core/role_scan.h"

static const struct role_scan scan = {
    .at = {.timeline = 1, .incarnation = 7, .now = 1000, .reloaded_at = 900},
    .visible = 50,
    .valid_until = 2000};

static void the_stream_must_prove_that_no_role_has_changed(void **state)
{
    static const struct {
        const char *name;
        struct shared_commits shared;
        lsn_t shown;
        enum role_scan_verdict verdict;
    } cases[] = {
        {"only tables have changed", {1, 7, .seen = 80, .last = 50}, 80, ROLE_SCAN_HOLDS},
        {"a role has changed", {1, 7, .seen = 80, .last = 70}, 80, ROLE_SCAN_OUTDATED},
        {"a commit waited for its quorum", {1, 7, .seen = 80, .last = 51}, 50, ROLE_SCAN_OUTDATED},
        {"a weak commit is shown", {1, 7, .seen = 80, .last = 50}, 81, ROLE_SCAN_AWAITS_STREAM},
        {"no position is known", {1, 7, .seen = 80, .last = 50}, 0, ROLE_SCAN_OUTDATED},
        {"there is no stream", {1, 7, .seen = 0, .last = 0}, 80, ROLE_SCAN_OUTDATED},
        {"another timeline", {2, 7, .seen = 80, .last = 50}, 80, ROLE_SCAN_OUTDATED},
        {"another incarnation", {1, 8, .seen = 80, .last = 50}, 80, ROLE_SCAN_OUTDATED},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (role_scan_judge(&scan, &cases[i].shared, &scan.at, cases[i].shown) != cases[i].verdict)
            fail_msg("%s", cases[i].name);
    assert_false(role_scan_covers(&(struct role_scan){0}, &(struct shared_commits){0}));
    assert_false(role_scan_covers(&(struct role_scan){0}, &cases[0].shared));
}

static void some_changes_leave_no_wal(void **state)
{
    static const struct shared_commits shared = {1, 7, .seen = 80, .last = 50};
    static const struct {
        const char *name;
        struct role_moment later;
        enum role_scan_verdict verdict;
    } cases[] = {
        {"time has passed", {1, 7, .now = 1999, .reloaded_at = 900}, ROLE_SCAN_HOLDS},
        {"a password expires", {1, 7, .now = 2000, .reloaded_at = 900}, ROLE_SCAN_OUTDATED},
        {"the clock was set back", {1, 7, .now = 999, .reloaded_at = 900}, ROLE_SCAN_OUTDATED},
        {"a reload", {1, 7, .now = 1500, .reloaded_at = 1400}, ROLE_SCAN_OUTDATED},
        {"a promotion", {2, 7, .now = 1500, .reloaded_at = 900}, ROLE_SCAN_OUTDATED},
        {"a crash", {1, 8, .now = 1500, .reloaded_at = 900}, ROLE_SCAN_OUTDATED},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (role_scan_judge(&scan, &shared, &cases[i].later, 80) != cases[i].verdict)
            fail_msg("%s", cases[i].name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_stream_must_prove_that_no_role_has_changed),
        cmocka_unit_test(some_changes_leave_no_wal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
