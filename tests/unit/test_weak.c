/* Whose commits a failover may lose: defaults of role and database, what the session and its transaction set. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/commit/weak.h"
#include "replication/base/attrs.h"

static void defaults(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum classify_commit want;
    } cases[] = {
        {"", COMMIT_KEPT},
        {"\t\ton\n", COMMIT_RAISED},
        {"\t\tlocal\n", COMMIT_LOWERED},
        {"\t\ton\n\tdb\toff\n", COMMIT_LOWERED},
        {"\t\ton\n\tother\toff\n", COMMIT_RAISED},
        {"\t\ton\nme\t\tremote_write\n", COMMIT_LOWERED},
        {"\t\ton\nyou\t\toff\n", COMMIT_RAISED},
        {"\t\ton\nme\tother\toff\n", COMMIT_RAISED},
        {"\t\toff\nme\tdb\ton\n", COMMIT_RAISED},
        /* role and database, role, database, everybody, server: the first of these that is there */
        {"\t\toff\n\tdb\toff\nme\t\ton\n", COMMIT_RAISED},
        {"\t\ton\nme\tdb\toff\nme\t\ton\n\tdb\ton\n", COMMIT_LOWERED},
        {"\t\ton\n\t\toff\n", COMMIT_LOWERED}, /* ALTER ROLE ALL */
        {"\t\ton\nyou\t\tof", COMMIT_MAYBE},   /* cut */
        {"\t\ton\nme\tdb\ton\nyou\t\tof", COMMIT_RAISED},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const enum classify_commit got = weak_default(cases[i].text, "me", "db");
        if (got != cases[i].want)
            fail_msg("case %d: %d, not %d", (int)i, (int)got, (int)cases[i].want);
    }
}

static void levels(void **state)
{
    (void)state;
    static const struct {
        struct weak_look l;
        bool want;
    } cases[] = {
        {{COMMIT_KEPT, COMMIT_KEPT, COMMIT_KEPT}, false},
        {{COMMIT_KEPT, COMMIT_KEPT, COMMIT_RAISED}, false},
        {{COMMIT_KEPT, COMMIT_KEPT, COMMIT_LOWERED}, true},
        {{COMMIT_KEPT, COMMIT_KEPT, COMMIT_MAYBE}, true},
        {{COMMIT_KEPT, COMMIT_RAISED, COMMIT_LOWERED}, false},
        {{COMMIT_KEPT, COMMIT_LOWERED, COMMIT_RAISED}, true},
        {{COMMIT_RAISED, COMMIT_LOWERED, COMMIT_LOWERED}, false},
        {{COMMIT_LOWERED, COMMIT_RAISED, COMMIT_RAISED}, true},
        {{COMMIT_MAYBE, COMMIT_RAISED, COMMIT_RAISED}, true},
        {{COMMIT_LATER, COMMIT_KEPT, COMMIT_RAISED}, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (weak_is(&cases[i].l) != cases[i].want)
            fail_msg("case %d", (int)i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(defaults),
        cmocka_unit_test(levels),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
