/* The timeline of a replica without a WAL receiver: when it is in doubt, and what ends the doubt. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/str.h"
#include "replication/core/decide/rejoin.h"
#include "replication/core/observe/replica_timeline.h"
#include "coreview.h"

enum { FORK = 1000, END = 1400 };

static struct view v;
static usec_t now;

static void observe(const struct observation *o)
{
    struct health_policy policy;
    struct observation next = *o;
    health_policy_default(&policy);
    next.sent_at = next.received_at = now += USEC_PER_MS;
    (void)view_observe(&v, 1, &policy, &next);
}

/* pg2 has streamed timeline 2 up to END. Returns its probe after a crash and the replay of all its WAL. */
static struct observation restart(void)
{
    now = USEC_PER_SEC;
    coreview_make(&v, 3, now);
    coreview_primary(&v, 0, 2, END);
    v.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, FORK}}};
    coreview_replica(&v, 1, 0, END, END);
    struct observation o = v.nodes[1].obs;
    o.control_timeline = 1;
    observe(&o);
    coreview_unfollow(&v, 1);
    o = v.nodes[1].obs;
    o.postmaster_start++;
    o.timeline = 1;
    o.receive_lsn = 0;
    return o;
}

static bool identify(struct observation *o, uint32_t timeline, lsn_t lsn)
{
    const struct replica_identity answer = {COREVIEW_SYSID, timeline, lsn};
    return replica_timeline_identify(o, &answer);
}

static void nothing_is_known_during_replay(void **state)
{
    (void)state;
    for (lsn_t replayed = FORK - 100; replayed < END; replayed += 200) {
        struct observation o = restart();
        o.unread_wal = true;
        o.replay_lsn = replayed;
        assert_false(replica_timeline_is_in_doubt(&v, 1, &o));
        observe(&o);
        assert_int_equal(v.nodes[1].timeline, 1);
        assert_false(replica_timeline_precedes(&v, 1, 2));
        assert_int_not_equal(rejoin_need(&v, 1), REJOIN_REWIND);
    }
}

static void the_answer_decides(void **state)
{
    (void)state;
    /* With timeline 1, the node is a snapshot that has left the history: what the view remembers must not hide that. */
    for (uint32_t timeline = 1; timeline <= 2; timeline++) {
        struct observation o = restart();
        const struct observation later = o;
        assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
        assert_true(identify(&o, timeline, END));
        observe(&o);
        assert_false(replica_timeline_is_in_doubt(&v, 1, &later));
        observe(&later);
        assert_int_equal(v.nodes[1].timeline, timeline);
        assert_int_equal(replica_timeline_precedes(&v, 1, 2), timeline == 1);
    }
}

static void an_answer_holds_for_one_position_of_one_postmaster(void **state)
{
    (void)state;
    struct observation o = restart(), later = o;
    assert_true(identify(&o, 1, END));
    observe(&o);
    later.postmaster_start++;
    assert_true(replica_timeline_is_in_doubt(&v, 1, &later));
    later.postmaster_start--;
    later.replay_lsn++;
    assert_true(replica_timeline_is_in_doubt(&v, 1, &later));
    observe(&later);
    assert_false(replica_timeline_precedes(&v, 1, 2));
}

static void other_answers_end_no_doubt(void **state)
{
    (void)state;
    struct observation o = restart();
    assert_false(replica_timeline_identify(&o, &(struct replica_identity){1, 2, END}));
    assert_false(identify(&o, 2, END + 1));
    assert_int_equal(o.timeline, 1);
    /* Replay is paused at the fork, and the receiver has got more of the next timeline. */
    o.receive_lsn = END;
    o.replay_lsn = FORK;
    assert_false(identify(&o, 1, FORK));
    observe(&o);
    assert_false(replica_timeline_precedes(&v, 1, 2));
}

static void a_common_failover_asks_nothing(void **state)
{
    (void)state;
    struct observation o = restart();
    o.postmaster_start--;
    o.receive_lsn = END + 50;
    assert_false(replica_timeline_is_in_doubt(&v, 1, &o));
    observe(&o);
    /* Another replica has been promoted, and the view has not taken its history yet. */
    coreview_primary(&v, 2, 3, END + 60);
    v.nodes[2].obs.lineage =
        (struct timeline_history){.timeline = 3, .n = 2, .forks = {{1, FORK}, {2, END + 50}}};
    assert_false(replica_timeline_is_in_doubt(&v, 1, &o));
    observe(&o);
    assert_true(replica_timeline_precedes(&v, 1, 3));
    /* A replica that moves may follow a twin, also before the fork. */
    v.nodes[2].obs.lineage.forks[1].end += 100;
    o.receive_lsn++;
    assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
}

static void a_source_may_have_been_promoted_unseen(void **state)
{
    (void)state;
    struct observation o = restart();
    o.postmaster_start--;
    o.receive_lsn = END;
    (void)str_copy(o.primary_conninfo_host, sizeof(o.primary_conninfo_host), v.nodes[2].host);
    o.primary_conninfo_port = v.nodes[2].port;
    assert_false(replica_timeline_is_in_doubt(&v, 1, &o));
    o.receive_lsn++;
    assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
    /* The next switchover may have detached the replica from that source again. */
    o.primary_conninfo_host[0] = '\0';
    assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
    /* After a long gap between two probes, it may even be pointed at the known primary again. */
    (void)str_copy(o.primary_conninfo_host, sizeof(o.primary_conninfo_host), v.nodes[0].host);
    assert_false(replica_timeline_is_in_doubt(&v, 1, &o));
    o.sent_at += VIEW_GAP + 1;
    assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
}

static void a_new_process_asks_once_and_after_a_promotion(void **state)
{
    (void)state;
    struct observation o = restart();
    view_init(&v, "new");
    (void)view_add_node(&v, "pg1");
    (void)view_add_node(&v, "pg2");
    assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
    assert_true(identify(&o, 1, END));
    observe(&o);
    o.replay_lsn++;
    (void)str_copy(v.nodes[0].host, sizeof(v.nodes[0].host), o.primary_conninfo_host);
    v.nodes[0].obs.role = ROLE_PRIMARY;
    assert_false(replica_timeline_is_in_doubt(&v, 1, &o));
    acknowledged_reset(&v.acknowledged, COREVIEW_SYSID, 2, FORK, 0);
    assert_true(replica_timeline_is_in_doubt(&v, 1, &o));
}

static void only_a_compared_replica_counts(void **state)
{
    (void)state;
    const uint64_t both = BIT(1) | BIT(2);
    struct observation o = restart();
    o.replay_lsn = END - 100;
    observe(&o);
    coreview_replica(&v, 2, 0, END - 100, END - 200);
    assert_int_equal(replica_timeline_comparable(&v, both, 2), both);
    coreview_replica(&v, 2, 0, END - 101, END - 200);
    assert_int_equal(replica_timeline_comparable(&v, both, 2), BIT(2));
    assert_true(identify(&o, 1, END - 100));
    observe(&o);
    assert_int_equal(replica_timeline_comparable(&v, both, 2), both);
    v.nodes[2].obs.unread_wal = true;
    assert_int_equal(replica_timeline_comparable(&v, both, 2), BIT(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_is_known_during_replay),
        cmocka_unit_test(the_answer_decides),
        cmocka_unit_test(an_answer_holds_for_one_position_of_one_postmaster),
        cmocka_unit_test(other_answers_end_no_doubt),
        cmocka_unit_test(a_common_failover_asks_nothing),
        cmocka_unit_test(a_source_may_have_been_promoted_unseen),
        cmocka_unit_test(a_new_process_asks_once_and_after_a_promotion),
        cmocka_unit_test(only_a_compared_replica_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
