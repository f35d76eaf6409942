/* A primary that answers but cannot commit: when it counts as down, and when it does not. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "coreview.h"

#define SEC USEC_PER_SEC

static struct view view;
static struct health_policy policy;
static usec_t now;

static int set_up(void **state)
{
    (void)state;
    now = 100 * SEC;
    health_policy_default(&policy);
    coreview_make(&view, 3, now);
    return 0;
}

static void probe(enum observe_outcome outcome, bool flush_due, lsn_t progress)
{
    struct observation o = view.nodes[0].obs;
    o.outcome = outcome;
    o.sent_at = o.received_at = now += SEC;
    o.flush_due = flush_due;
    o.flush_lsn += progress;
    (void)view_observe(&view, 0, &policy, &o);
}

static void probes(int n, enum observe_outcome outcome, bool flush_due, lsn_t progress)
{
    for (int i = 0; i < n; i++)
        probe(outcome, flush_due, progress);
}

static void keepalive(lsn_t position)
{
    struct observation *o = &view.nodes[1].obs;
    o->received_at = now;
    o->message_age_known = true;
    o->message_age = 0;
    o->receive_lsn = o->replay_lsn = position;
}

static bool stalled(void)
{
    return view.nodes[0].health.reason == HEALTH_STALLED;
}

static void a_due_flush_that_does_not_come(void **state)
{
    (void)state;
    probes(16, OBSERVE_OK, true, 0);
    assert_false(stalled());
    probe(OBSERVE_OK, true, 0);
    assert_true(stalled());
    assert_int_equal(view.nodes[0].health.verdict, HEALTH_DOWN);
    probe(OBSERVE_OK, true, 8);
    assert_int_equal(view.nodes[0].health.verdict, HEALTH_OK);
}

/* Without heartbeats, which a primary that is down does not get. */
static void the_stall_lasts_while_wal_is_unflushed(void **state)
{
    (void)state;
    probes(20, OBSERVE_OK, true, 0);
    view.nodes[0].obs.insert_lsn = view.nodes[0].obs.flush_lsn + 8;
    probes(5, OBSERVE_OK, false, 0);
    assert_true(stalled());
    view.nodes[0].obs.insert_lsn = view.nodes[0].obs.flush_lsn;
    probe(OBSERVE_OK, false, 0);
    assert_int_equal(view.nodes[0].health.verdict, HEALTH_OK);
}

static void no_false_alarm(void **state)
{
    (void)state;
    /* A write ended between two columns of one probe, and the primary is idle afterwards. */
    probe(OBSERVE_OK, true, 0);
    probes(60, OBSERVE_OK, false, 0);
    assert_false(stalled());
    probes(60, OBSERVE_OK, true, 8);
    assert_false(stalled());
    /* Both machines were paused. */
    now += 600 * SEC;
    probe(OBSERVE_OK, true, 0);
    assert_false(stalled());
    view.nodes[0].obs.wal_writer_delay = 10 * SEC;
    probes(40, OBSERVE_OK, true, 0);
    assert_false(stalled());
    policy.stall_timeout = 0;
    probes(60, OBSERVE_OK, true, 0);
    assert_false(stalled());
}

/* Probes time out. A replica shows whether the last heartbeat was flushed. */
static void replicas_are_evidence(void **state)
{
    static const struct {
        lsn_t position;
        bool stalled;
    } rows[] = {{1000, true}, {1008, false}, {900, false}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        (void)set_up(state);
        probe(OBSERVE_OK, true, 0);
        for (int k = 0; k < 30; k++) {
            keepalive(rows[i].position);
            probe(OBSERVE_TIMEOUT, false, 0);
        }
        assert_int_equal(stalled(), rows[i].stalled);
    }
}

/* A busy primary: the replicas are ahead of the last good probe, and each later probe hangs in its heartbeat. */
static void a_replayed_switch_is_no_progress(void **state)
{
    enum { SEGMENT = 16 << 20 };
    for (int flushed = 0; flushed < 2; flushed++) {
        assert_int_equal(set_up(state), 0);
        view.nodes[0].obs.segment_size = SEGMENT;
        view.nodes[0].obs.insert_lsn = SEGMENT + 40;
        probe(OBSERVE_OK, true, 0);
        for (int i = 0; i < 20; i++) {
            keepalive(flushed ? SEGMENT : view.nodes[0].obs.flush_lsn);
            view.nodes[1].obs.replay_lsn = SEGMENT;
            probe(OBSERVE_TIMEOUT, false, 0);
        }
        assert_int_equal(stalled(), !flushed);
    }
}

static void hanging_heartbeats_are_evidence(void **state)
{
    (void)state;
    probe(OBSERVE_OK, true, 0);
    for (int k = 0; k < 30; k++) {
        keepalive(1008);
        probe(OBSERVE_TIMEOUT, true, 8);
    }
    assert_true(stalled());
    probe(OBSERVE_TIMEOUT, true, 16);
    assert_false(stalled());
}

static void nothing_vetoes_the_failover(void **state)
{
    (void)state;
    static struct topology prev;
    struct decision d;
    struct decide_policy p;
    const struct decide_memory m = coreview_memory();
    decide_policy_default(&p);
    p.mode = FAILOVER_AUTOMATIC;
    probes(20, OBSERVE_OK, true, 0);
    keepalive(1000);
    view.heard_at = now;
    decide(&view, &m, &p, AUTHORITY_HELD, &prev, now, &d);
    assert_int_equal(d.verdict, DECIDE_FAILOVER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_due_flush_that_does_not_come, set_up),
        cmocka_unit_test_setup(the_stall_lasts_while_wal_is_unflushed, set_up),
        cmocka_unit_test_setup(no_false_alarm, set_up),
        cmocka_unit_test_setup(replicas_are_evidence, set_up),
        cmocka_unit_test(a_replayed_switch_is_no_progress),
        cmocka_unit_test_setup(hanging_heartbeats_are_evidence, set_up),
        cmocka_unit_test_setup(nothing_vetoes_the_failover, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
