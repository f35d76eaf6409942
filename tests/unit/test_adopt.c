/* Adopting a cluster that was made anew: who may be named, and what is forgotten. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/core/decide/adopt.h"
#include "replication/core/decide/history.h"
#include "coreview.h"

#define SEC USEC_PER_SEC

static struct view v;

static void refused(int primary, int node, const char *why)
{
    struct decide_memory m = coreview_memory();
    const struct decide_memory before = m;
    struct err e = {0};
    assert_int_equal(adopt(&v, primary, node, &m, &e), ERR_REFUSED);
    if (!strstr(e.text, why))
        fail_msg("\"%s\" does not say \"%s\"", e.text, why);
    assert_memory_equal(&m, &before, sizeof(m));
}

static void who(void **state)
{
    (void)state;
    coreview_make(&v, 3, 10 * SEC);
    refused(0, 0, "already");
    v.nodes[2].obs.system_identifier = 99;
    refused(0, 2, "is a replica");
    coreview_primary(&v, 2, 1, 500);
    refused(0, 2, "pg1, serves");
    coreview_down(&v, 2, SEC);
    refused(TOPO_NO_WRITER, 2, "refuses connections");
    coreview_ok(&v, 2, 10 * SEC);
    v.nodes[1].obs.system_identifier = 99;
    coreview_primary(&v, 1, 1, 600);
    refused(TOPO_NO_WRITER, 2, "both primaries");
}

static void newcomer(void **state)
{
    (void)state;
    const struct decide_memory m = coreview_memory();
    coreview_make(&v, 3, 10 * SEC);
    assert_int_equal(adopt_newcomer(&v, &m), -1);
    v.nodes[0].obs.system_identifier = v.nodes[1].obs.system_identifier = 99;
    assert_int_equal(adopt_newcomer(&v, &m), -1);
    v.nodes[2].obs.system_identifier = 98;
    assert_int_equal(adopt_newcomer(&v, &m), -1);
    v.nodes[2].health =
        (struct health){.verdict = HEALTH_DOWN, .reason = HEALTH_REFUSED, .since = 10 * SEC};
    assert_int_equal(adopt_newcomer(&v, &m), 0);
    assert_false(adopt_others_are_gone(&v, 14 * SEC));
    assert_true(adopt_others_are_gone(&v, 15 * SEC));
    v.nodes[2].health.reason = HEALTH_SILENT;
    assert_false(adopt_others_are_gone(&v, 3600 * SEC));
    v.nodes[2].leaving = true;
    assert_true(adopt_others_are_gone(&v, 15 * SEC));
}

static void what_is_remembered(void **state)
{
    struct decide_memory m = coreview_memory();
    struct decide_policy p;
    struct topology prev = {0}, next;
    struct decision d;
    struct err e = {0};
    (void)state;
    coreview_make(&v, 3, 10 * SEC);
    const struct decide_publish none = {.writer = TOPO_NO_WRITER, .holding = true, .now = 10 * SEC};
    (void)decide_topology(&v, &m, &prev, &none, &next);
    decide_policy_default(&p);
    m.timeline = 7;
    m.quorum.n = 1;
    m.writer_lsn = 90000;
    for (int i = 0; i < 3; i++)
        v.nodes[i].obs.system_identifier = 99;
    decide(&v, &m, &p, AUTHORITY_HELD, &next, 10 * SEC, &d);
    assert_int_equal(d.writer, TOPO_NO_WRITER);
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 0, &m, &e), 0);
    assert_int_equal(m.epoch, 5); /* epochs never go back */
    assert_true(m.system_identifier == 99 && m.timeline == 1 && m.writer_lsn == 1000);
    assert_int_equal(m.quorum.n, 0);
    decide(&v, &m, &p, AUTHORITY_HELD, &next, 10 * SEC, &d);
    assert_int_equal(d.verdict, DECIDE_STEADY);
    assert_int_equal(d.writer, 0);
}

/* pg1 and pg2 have each begun a timeline 2. pg3 has the one of pg1, which is down, and less WAL than pg2. */
static struct decide_memory make_twins(void)
{
    struct decide_memory m = coreview_memory();
    coreview_make(&v, 3, 10 * SEC);
    coreview_primary(&v, 0, 2, 1500);
    coreview_primary(&v, 1, 2, 9000);
    v.nodes[1].obs.promoted_lsn = 0;
    coreview_replica(&v, 2, 0, 1500, 1500);
    v.nodes[2].timeline = m.timeline = 2;
    coreview_down(&v, 0, SEC);
    return m;
}

static enum node_history mark_of_pg3(const struct decide_memory *m)
{
    const struct history_mark *mark = history_mark_of(m, "pg3");
    return mark ? mark->history : HISTORY_SHARED;
}

static void replica_of_a_twin_is_refused(void **state)
{
    struct err e = {0};
    (void)state;
    struct decide_memory m = make_twins();
    v.nodes[1].history = HISTORY_PROMOTED;
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 1, &m, &e), 0);
    assert_int_equal(mark_of_pg3(&m), HISTORY_DIVERGED);

    m = make_twins();
    v.nodes[1].obs.promoted_lsn = 1100;
    history_refuse_twins(&m, &v, 1);
    assert_int_equal(mark_of_pg3(&m), HISTORY_DIVERGED);

    m = make_twins();
    v.nodes[0].obs.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 1000}}};
    v.nodes[1].obs.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 1100}}};
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 1, &m, &e), 0);
    assert_int_equal(mark_of_pg3(&m), HISTORY_DIVERGED);
}

/* The disk of pg1 may have moved to pg2. */
static void replica_of_a_moved_primary_is_kept(void **state)
{
    struct err e = {0};
    (void)state;
    struct decide_memory m = make_twins();
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 1, &m, &e), 0);
    assert_int_equal(mark_of_pg3(&m), HISTORY_SHARED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(who), cmocka_unit_test(newcomer),
                                       cmocka_unit_test(what_is_remembered),
                                       cmocka_unit_test(replica_of_a_twin_is_refused),
                                       cmocka_unit_test(replica_of_a_moved_primary_is_kept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
