/* The one check, for each verb, mark and state of the record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "coreview.h"
#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/proof.h"

static struct view v;
static struct decide_memory memory, stored;
static struct decide_policy policy;
static const struct proof_facts facts = {&v, &memory, &stored, &policy};

#define CHECK(what, ...) \
    proof_check(&facts, &(struct proof_request){.verb = (what), .node = __VA_ARGS__})

static int start(void **state)
{
    (void)state;
    coreview_make(&v, 3, USEC_PER_SEC);
    memory = coreview_memory();
    memory.writer_start = v.nodes[0].obs.postmaster_start = 7;
    stored = memory;
    decide_policy_default(&policy);
    v.acknowledged =
        (struct acknowledged){.state = ACKNOWLEDGED_CONFIRMED, .timeline = 1, .incarnation = 7};
    return 0;
}

static void each_mark_forbids_its_verbs(void **state)
{
    (void)state;
    static const struct {
        bool leads, follows, overwritten, if_unusable;
    } rows[HISTORY_NR] = {
        [HISTORY_SHARED] = {true, true, true, true},
        [HISTORY_PROMOTED] = {false, true, true, true},
        [HISTORY_DIVERGED] = {false, false, false, false},
        [HISTORY_UNVERIFIED] = {true, true, false, false},
        [HISTORY_UNCOMPARED] = {true, true, false, true},
        [HISTORY_ABANDONED] = {false, false, false, false},
    };
    for (int h = 0; h < HISTORY_NR; h++) {
        history_set_mark(&memory, "pg2", (enum node_history)h, 0);
        history_mark_nodes(&v, &memory);
        stored = memory;
        assert_int_equal(!CHECK(PROOF_SERVE, 1, .decided = true), rows[h].leads);
        assert_int_equal(!CHECK(PROOF_PROMOTE, 1, .accept_loss = true), rows[h].leads);
        assert_int_equal(!CHECK(PROOF_FOLLOW, 2, .source = 1), rows[h].leads);
        assert_int_equal(!CHECK(PROOF_FOLLOW, 1), rows[h].follows);
        assert_int_equal(proof_may_read(&v, 1), rows[h].leads);
        assert_int_equal(view_may(&v.nodes[1], MARK_QUORUM), rows[h].leads);
        assert_int_equal(!CHECK(PROOF_OVERWRITE, 1), rows[h].overwritten);
        assert_int_equal(!CHECK(PROOF_OVERWRITE, 1, .data = PROOF_DATA_UNUSABLE),
                         rows[h].if_unusable);
        assert_int_equal(CHECK(PROOF_OVERWRITE, 1, .data = PROOF_DATA_GIVEN_UP), PROOF_OK);
    }
}

static void the_table_of_marks_is_consistent(void **state)
{
    (void)state;
    /* The first verb of a pair is never permitted without the second. */
    static const enum mark_verb implies[][2] = {
        {MARK_PROMOTE, MARK_SERVE}, {MARK_PROMOTE, MARK_QUORUM},   {MARK_SERVE, MARK_SEND},
        {MARK_SEND, MARK_TESTIFY},  {MARK_READ, MARK_TESTIFY},     {MARK_QUORUM, MARK_TESTIFY},
        {MARK_RELAY, MARK_SEND},    {MARK_CATCH_UP, MARK_PROMOTE}, {MARK_REPOINT, MARK_FOLLOW},
    };
    for (int h = 0; h < HISTORY_NR; h++) {
        const struct mark_row *row = mark_row((enum node_history)h);
        assert_int_equal(row->end == MARK_END_NONE, h == HISTORY_SHARED);
        for (size_t k = 0; k < ARRAY_LEN(implies); k++)
            assert_true(row->may[implies[k][0]] == MARK_NO || row->may[implies[k][1]] == MARK_YES);
    }
    for (int verb = 0; verb < MARK_VERB_NR; verb++)
        assert_int_equal(mark_row(HISTORY_SHARED)->may[verb], MARK_YES);
}

static void an_uncompared_replica_is_not_read_at_a_reused_position(void **state)
{
    (void)state;
    const lsn_t at = v.nodes[1].obs.replay_lsn;
    v.reused = (struct reused_lsns){.timeline = 1, .from = at - 1, .to = at + 1};
    assert_true(proof_may_read(&v, 1));
    v.nodes[1].history = HISTORY_UNCOMPARED;
    assert_false(proof_may_read(&v, 1));
    v.reused.from = at + 1;
    v.reused.to = at + 2;
    assert_true(proof_may_read(&v, 1));
    v.nodes[1].health.verdict = HEALTH_SUSPECT;
    assert_false(proof_may_read(&v, 1));
}

static void a_restarted_primary_is_compared_first(void **state)
{
    (void)state;
    policy.coordinated = true;
    v.nodes[0].obs.postmaster_start = 8;
    v.acknowledged.state = ACKNOWLEDGED_CHECKING;
    assert_int_equal(CHECK(PROOF_SERVE, 0), PROOF_UNCHECKED);
    assert_int_equal(CHECK(PROOF_FOLLOW, 1), PROOF_SOURCE_UNPROVEN);
    v.acknowledged.state = ACKNOWLEDGED_SET_BACK;
    assert_int_equal(CHECK(PROOF_SERVE, 0, .published = true, .decided = true), PROOF_LACKS_WAL);
    assert_int_equal(CHECK(PROOF_OVERWRITE, 1, .data = PROOF_DATA_GIVEN_UP), PROOF_SOURCE_UNPROVEN);
    v.acknowledged.state = ACKNOWLEDGED_CONFIRMED;
    v.acknowledged.incarnation = 8;
    assert_int_equal(CHECK(PROOF_SERVE, 0), PROOF_OK);
    assert_int_equal(CHECK(PROOF_FOLLOW, 1), PROOF_OK);
    memory.quorum.n = memory.quorum.c[0].k = 1;
    assert_int_equal(CHECK(PROOF_SERVE, 0), PROOF_UNCHECKED);
}

static void a_restore_serves_when_it_is_recorded(void **state)
{
    (void)state;
    coreview_primary(&v, 0, 2, 500);
    policy.deliberate = true;
    policy.failover_max_lag = 0;
    assert_int_equal(CHECK(PROOF_SERVE, 0, .decided = true), PROOF_UNRECORDED);
    stored.timeline = 2;
    assert_int_equal(CHECK(PROOF_SERVE, 0, .decided = true), PROOF_OK);
    policy.coordinated = true;
    memory.timeline = stored.timeline--;
    assert_int_equal(CHECK(PROOF_SERVE, 0, .decided = true), PROOF_UNRECORDED);
    v.follows = true;
    assert_int_equal(CHECK(PROOF_SERVE, 0), PROOF_OK);
}

static void a_failover_with_a_full_disk_waives_nothing(void **state)
{
    (void)state;
    assert_int_equal(CHECK(PROOF_PROMOTE, 1), PROOF_OK);
    coreview_primary(&v, 1, 2, 1100);
    decide_remember_primary(&memory, "pg2", 2, 1100);
    assert_int_equal(CHECK(PROOF_SERVE, 1, .decided = true), PROOF_OK);
    assert_int_equal(CHECK(PROOF_FOLLOW, 2, .source = 1), PROOF_OK);
    assert_int_equal(CHECK(PROOF_OVERWRITE, 0, .source = 1), PROOF_UNRECORDED);
    stored = memory;
    assert_int_equal(CHECK(PROOF_OVERWRITE, 0, .source = 1), PROOF_OK);
    history_set_mark(&stored, "pg1", HISTORY_UNVERIFIED, 0);
    assert_int_equal(CHECK(PROOF_OVERWRITE, 0, .source = 1), PROOF_UNRECORDED);
}

static void a_promoted_node_is_repaired_once_its_mark_is_recorded(void **state)
{
    (void)state;
    history_set_mark(&memory, "pg2", HISTORY_PROMOTED, 0);
    history_mark_nodes(&v, &memory);
    assert_int_equal(CHECK(PROOF_OVERWRITE, 1, .source = 0), PROOF_UNRECORDED);
    stored = memory;
    assert_int_equal(CHECK(PROOF_OVERWRITE, 1, .source = 0), PROOF_OK);
}

static void an_uncompared_primary_overwrites_nothing(void **state)
{
    (void)state;
    history_mark_uncompared(&memory, "pg1", 1, 500);
    history_mark_nodes(&v, &memory);
    assert_int_equal(CHECK(PROOF_FOLLOW, 1, .source = 0), PROOF_OK);
    assert_int_equal(CHECK(PROOF_OVERWRITE, 1, .source = 0), PROOF_SOURCE_UNPROVEN);
    assert_int_equal(CHECK(PROOF_OVERWRITE, 1, .source = 0, .data = PROOF_DATA_GIVEN_UP), PROOF_OK);
}

static void a_promotion_needs_the_wal_of_its_mode(void **state)
{
    (void)state;
    policy.failover_max_lag = 100;
    assert_int_equal(CHECK(PROOF_PROMOTE, 1, .old_lsn = 1100), PROOF_OK);
    assert_int_equal(CHECK(PROOF_PROMOTE, 1, .old_lsn = 1101), PROOF_LACKS_WAL);
    assert_int_equal(CHECK(PROOF_PROMOTE, 1, .old_lsn = 1101, .accept_loss = true),
                     PROOF_LACKS_WAL);
    assert_int_equal(CHECK(PROOF_PROMOTE, 1, .old_lsn = 1101, .accept_loss = true, .force = true),
                     PROOF_OK);
    policy.quorum.k = stored.quorum.n = 1;
    assert_int_equal(CHECK(PROOF_PROMOTE, 1), PROOF_UNRECORDED);
    str_copy(stored.target, sizeof(stored.target), "pg2");
    v.minimum = (struct minimum_lsn){.timeline = 1, .incarnation = 7, .lsn = 1000};
    assert_int_equal(CHECK(PROOF_PROMOTE, 1, .old_lsn = 9000), PROOF_OK);
    v.minimum.lsn++;
    assert_int_equal(CHECK(PROOF_PROMOTE, 1), PROOF_LACKS_WAL);
    assert_int_equal(CHECK(PROOF_PROMOTE, 1, .accept_loss = true), PROOF_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(each_mark_forbids_its_verbs, start),
        cmocka_unit_test(the_table_of_marks_is_consistent),
        cmocka_unit_test_setup(an_uncompared_replica_is_not_read_at_a_reused_position, start),
        cmocka_unit_test_setup(a_restarted_primary_is_compared_first, start),
        cmocka_unit_test_setup(a_restore_serves_when_it_is_recorded, start),
        cmocka_unit_test_setup(a_failover_with_a_full_disk_waives_nothing, start),
        cmocka_unit_test_setup(a_promoted_node_is_repaired_once_its_mark_is_recorded, start),
        cmocka_unit_test_setup(an_uncompared_primary_overwrites_nothing, start),
        cmocka_unit_test_setup(a_promotion_needs_the_wal_of_its_mode, start),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
