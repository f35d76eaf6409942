/* What becomes of a switchover, failover or roll that has lost its leader. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/str.h"
#include "replication/core/decide/interrupted.h"
#include "coreview.h"

static struct view v;

static void result_decides(void **state)
{
    /* Node 0 was the primary. `restarted` and `down` are sets of nodes. */
    static const struct {
        enum interrupted_kind kind;
        int named, primary;
        unsigned restarted, down;
        enum interrupted_verdict verdict;
    } rows[] = {
        {INTERRUPTED_SWITCHOVER, -1, 0, 0, 0, INTERRUPTED_REPEAT},
        {INTERRUPTED_SWITCHOVER, -1, 0, 0, 1, INTERRUPTED_WAIT},
        {INTERRUPTED_SWITCHOVER, -1, 1, 0, 0, INTERRUPTED_DONE},
        {INTERRUPTED_SWITCHOVER, 1, 1, 0, 0, INTERRUPTED_DONE},
        {INTERRUPTED_SWITCHOVER, 2, 1, 0, 0, INTERRUPTED_OVERTAKEN},
        {INTERRUPTED_FAILOVER, -1, 0, 0, 1, INTERRUPTED_REPEAT},
        {INTERRUPTED_FAILOVER, -1, 0, 1, 0, INTERRUPTED_OVERTAKEN},
        {INTERRUPTED_FAILOVER, -1, 1, 0, 1, INTERRUPTED_DONE},
        {INTERRUPTED_FAILOVER, -1, 1, 0, 3, INTERRUPTED_WAIT},
        {INTERRUPTED_ROLL, -1, 0, 6, 0, INTERRUPTED_REPEAT},
        {INTERRUPTED_ROLL, -1, 1, 6, 1, INTERRUPTED_WAIT},
        {INTERRUPTED_ROLL, -1, 1, 7, 4, INTERRUPTED_WAIT},
        {INTERRUPTED_ROLL, -1, 1, 7, 0, INTERRUPTED_DONE},
        {INTERRUPTED_ROLL, -1, 0, 7, 0, INTERRUPTED_DONE},
        {INTERRUPTED_ROLL, -1, 1, 3, 0, INTERRUPTED_OVERTAKEN},
        {INTERRUPTED_ROLL, -1, 0, 1, 0, INTERRUPTED_OVERTAKEN},
    };
    (void)state;
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        struct interrupted cmd = {.kind = rows[k].kind};
        struct decide_memory m = {0};
        coreview_make(&v, 3, USEC_PER_SEC);
        if (rows[k].named >= 0)
            (void)str_copy(cmd.named, sizeof(cmd.named), v.nodes[rows[k].named].name);
        decide_remember_primary(&m, v.nodes[0].name, 1, 0);
        interrupted_note(&cmd, &v, &m);
        decide_remember_primary(&m, v.nodes[rows[k].primary].name, rows[k].primary ? 2 : 1, 0);
        for (int i = 0; i < v.n_nodes; i++) {
            v.nodes[i].obs.postmaster_start += (rows[k].restarted & BIT(i)) != 0;
            v.nodes[i].obs.streaming = i != rows[k].primary;
            v.nodes[i].health.verdict = rows[k].down & BIT(i) ? HEALTH_DOWN : HEALTH_OK;
        }
        if (interrupted_judge(&cmd, &v, &m, true) != rows[k].verdict)
            fail_msg("row %zu", k);
    }
}

static void leader_repeats_only_on_that_timeline(void **state)
{
    const struct decide_memory m = {.timeline = 2};
    (void)state;
    assert_true(interrupted_may_repeat(false, 2, &m, DECIDE_STEADY));
    assert_false(interrupted_may_repeat(false, 1, &m, DECIDE_STEADY));
    assert_true(interrupted_may_repeat(true, 2, &m, DECIDE_DOWN_MANUAL));
    assert_false(interrupted_may_repeat(true, 1, &m, DECIDE_DOWN_MANUAL));
    assert_false(interrupted_may_repeat(true, 2, &m, DECIDE_STEADY));
    assert_false(interrupted_may_repeat(true, 2, &m, DECIDE_SUCCEEDED));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(result_decides),
        cmocka_unit_test(leader_repeats_only_on_that_timeline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
