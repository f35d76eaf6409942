/* The numbers in journals of earlier releases keep their meaning. tests/t/011_stored_state.t gives the same files to the daemon. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>

#include "replication/core/failover/failover.h"
#include "replication/cluster/journal.h"

static void interrupted_switchover(void **state)
{
    static char text[JOURNAL_TEXT_MAX];
    static struct journal_record r;
    struct err e = {0};
    FILE *f = fopen(*state, "r");
    assert_non_null(f);
    const size_t n = fread(text, 1, sizeof text, f);
    assert_int_equal(fclose(f), 0);

    assert_int_equal(journal_decode(text, n, &r, &e), 0);
    assert_int_equal(r.memory.step, FAILOVER_PROMOTING);
    assert_int_equal(r.memory.kind, FAILOVER_SWITCHOVER);
    assert_string_equal(r.memory.writer, "pg1");
    assert_string_equal(r.memory.target, "pg2");
    assert_string_equal(r.memory.fenced, "pg1");
}

/* A journal stores these as numbers, so a new state goes behind the others. */
static void stored_numbers(void **state)
{
    static const int steps[] = {FAILOVER_STEADY,     FAILOVER_HOLDING,    FAILOVER_REVOKING,
                                FAILOVER_CHOOSING,   FAILOVER_CATCHUP,    FAILOVER_PROMOTING,
                                FAILOVER_ANNOUNCING, FAILOVER_REPOINTING, FAILOVER_WAITING,
                                FAILOVER_ABORTING};
    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        assert_int_equal(steps[i], i + 1);
    assert_int_equal(FAILOVER_UNPLANNED, 1);
}

int main(void)
{
    static char first[] = "tests/release/data/54a7ba3/promoting.journal";
    static char second[] = "tests/release/data/3bbccb7/promoting.journal";
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(interrupted_switchover, first),
        cmocka_unit_test_prestate(interrupted_switchover, second),
        cmocka_unit_test(stored_numbers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
