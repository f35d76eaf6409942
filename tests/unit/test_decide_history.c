/* The rule for who may be the primary, and the marks that it leaves. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "coreview.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/cluster/journal.h"
#include "replication/core/decide/adopt.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/history_change.h"

#define SEC USEC_PER_SEC
#define MB  (UINT64_C(1) << 20)

static struct view v;
static struct decide_memory m;
static struct decide_policy p;
static struct decision d;
static struct topology nothing_published;
static usec_t now;

/* One round of probes, and the decision that the shell takes after it. */
static enum decide_verdict round_of_probes(void)
{
    now += SEC;
    for (int i = 0; i < v.n_nodes; i++)
        if (v.nodes[i].health.verdict == HEALTH_OK)
            coreview_ok(&v, i, now);
    if (!view_is_refused(&v.nodes[0]))
        acknowledged_watch(&v.acknowledged, &v, 0, 0, now);
    if (history_judge(&m, &v, &p) == HISTORY_SET_BACK_ACCEPTED)
        acknowledged_reset(&v.acknowledged, COREVIEW_SYSID, 1, m.writer_lsn,
                           v.nodes[0].obs.postmaster_start);
    history_mark_nodes(&v, &m);
    decide(&v, &m, &p, AUTHORITY_HELD, &nothing_published, now, &d);
    return d.verdict;
}

/* Three nodes at 10 MB of timeline 1. The journal knows of 1000 bytes only. */
static int setup(void **state)
{
    (void)state;
    now = 100 * SEC;
    coreview_make(&v, 3, now);
    coreview_primary(&v, 0, 1, 10 * MB);
    v.nodes[0].obs.postmaster_start = 1;
    coreview_replica(&v, 1, 0, 10 * MB, 10 * MB);
    coreview_replica(&v, 2, 0, 10 * MB, 10 * MB);
    m = coreview_memory();
    acknowledged_reset(&v.acknowledged, COREVIEW_SYSID, 1, m.writer_lsn, 0);
    decide_policy_default(&p);
    p.mode = FAILOVER_AUTOMATIC;
    return 0;
}

/* Node i is promoted at `fork`, and writes far past everybody. */
static void promote(int i, lsn_t fork)
{
    coreview_primary(&v, i, 2, 50 * MB);
    v.nodes[i].primary_since = now;
    v.nodes[i].obs.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, fork}}};
}

static void lose_primary(void)
{
    coreview_down(&v, 0, SEC);
    coreview_unfollow(&v, 1);
    coreview_unfollow(&v, 2);
}

static void restart_primary(lsn_t checkpoint, lsn_t flush)
{
    v.nodes[0].previous_start = v.nodes[0].obs.postmaster_start;
    coreview_primary(&v, 0, 1, flush);
    v.nodes[0].obs.postmaster_start++;
    v.nodes[0].obs.start_checkpoint = checkpoint;
    coreview_unfollow(&v, 1);
    coreview_unfollow(&v, 2);
}

static void fork_points_count(void **state)
{
    (void)state;
    lose_primary();
    promote(2, 9 * MB);
    assert_true(history_suffices(&v, &m, &p, 2));
    promote(2, 9 * MB - 1);
    assert_false(history_suffices(&v, &m, &p, 2));
    /* The role may not read the history file. */
    v.nodes[2].obs.lineage.timeline = 0;
    v.nodes[2].obs.promoted_lsn = 5 * MB;
    assert_false(history_suffices(&v, &m, &p, 2));
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
    assert_int_equal(d.candidates.order[0], 1);
    p.mode = FAILOVER_FOLLOW;
    assert_true(history_suffices(&v, &m, &p, 2));
}

static void quorum_mode_before_its_first_quorum(void **state)
{
    (void)state;
    p.quorum.k = 1;
    lose_primary();
    promote(2, 10 * MB - 1);
    assert_false(history_suffices(&v, &m, &p, 2));
    promote(2, 10 * MB);
    assert_int_equal(round_of_probes(), DECIDE_DOWN_QUORUM);
    /* Another manager was found, whatever the configuration says. */
    p.mode = FAILOVER_FOLLOW;
    assert_int_equal(round_of_probes(), DECIDE_SUCCEEDED);
}

static void unknown_history_counts_against(void **state)
{
    (void)state;
    static const struct {
        uint32_t timeline;
        lsn_t recovered, promoted;
        enum decide_verdict verdict;
    } rows[] = {
        {2, 10 * MB, 10 * MB, DECIDE_SUCCEEDED},
        /* It has restarted since its promotion, cleanly or after a crash. */
        {2, 0, 0, DECIDE_FAILOVER},
        {2, 40 * MB, 0, DECIDE_FAILOVER},
        /* It may have been promoted from a copy. */
        {3, 40 * MB, 40 * MB, DECIDE_FAILOVER},
    };
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        assert_int_equal(setup(NULL), 0);
        lose_primary();
        coreview_primary(&v, 2, rows[k].timeline, 50 * MB);
        v.nodes[2].primary_since = now;
        v.nodes[2].obs.lineage.timeline = 0;
        v.nodes[2].obs.recovered_lsn = rows[k].recovered;
        v.nodes[2].obs.promoted_lsn = rows[k].promoted;
        assert_int_equal(round_of_probes(), rows[k].verdict);
        assert_int_equal(history_is_known(&v, 2, 1), rows[k].verdict == DECIDE_SUCCEEDED);
    }
}

static void restore_to_before_the_last_failover(void **state)
{
    (void)state;
    v.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 5 * MB}}};
    coreview_primary(&v, 2, 3, 50 * MB);
    v.nodes[2].obs.lineage =
        (struct timeline_history){.timeline = 3, .n = 2, .forks = {{1, 4 * MB}, {2, 4 * MB}}};
    assert_int_equal(history_shared(&v, 2, 2), 4 * MB);
}

static void twin_timelines_share_nothing(void **state)
{
    (void)state;
    v.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 5 * MB}}};
    coreview_primary(&v, 2, 3, 50 * MB);
    v.nodes[2].obs.lineage =
        (struct timeline_history){.timeline = 3, .n = 2, .forks = {{1, 5 * MB}, {2, 40 * MB}}};
    assert_int_equal(history_shared(&v, 2, 2), 40 * MB);
    v.nodes[2].obs.lineage.forks[0].end = 4 * MB;
    assert_int_equal(history_shared(&v, 2, 2), 0);
}

static void successor_with_everything(void **state)
{
    (void)state;
    lose_primary();
    promote(2, 10 * MB);
    v.nodes[1].health.verdict = HEALTH_UNKNOWN;
    assert_int_equal(round_of_probes(), DECIDE_NONE);
    v.nodes[1].health.verdict = HEALTH_OK;
    assert_int_equal(round_of_probes(), DECIDE_SUCCEEDED);
    v.nodes[2].drained = true;
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
}

static void refusal_is_journaled(void **state)
{
    (void)state;
    static struct journal_record r, back;
    static char text[JOURNAL_TEXT_MAX];
    struct err e = {0};
    promote(2, 10 * MB);
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    assert_int_equal(v.nodes[2].history, HISTORY_PROMOTED);
    history_set_mark(&m, "pg 9", HISTORY_DIVERGED, 77);
    r.memory = m;
    const int n = journal_encode(&r, text, sizeof(text), &e);
    assert_int_equal(journal_decode(text, (size_t)n, &back, &e), 0);
    assert_int_equal(history_mark_of(&back.memory, "pg 9")->lsn, 77);

    assert_int_equal(setup(NULL), 0);
    m = back.memory;
    lose_primary();
    v.nodes[0].seen = false;
    promote(2, 10 * MB);
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
}

static void mark_ends_with_replay(void **state)
{
    (void)state;
    history_set_mark(&m, "pg3", HISTORY_DIVERGED, 11 * MB);
    coreview_primary(&v, 0, 1, 12 * MB);
    coreview_replica(&v, 2, 0, 12 * MB, 11 * MB);
    (void)round_of_probes();
    assert_int_equal(v.nodes[2].history, HISTORY_DIVERGED);
    coreview_replica(&v, 2, 0, 12 * MB, 11 * MB + 1);
    (void)round_of_probes();
    assert_int_equal(v.nodes[2].history, HISTORY_DIVERGED);
    coreview_replica(&v, 2, 0, 12 * MB, 12 * MB);
    (void)round_of_probes();
    assert_int_equal(m.n_marks, 0);
}

static void honest_restart(void **state)
{
    (void)state;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    /* A replica that was asked later is ahead for a moment. */
    restart_primary(10 * MB - 120, 10 * MB);
    coreview_replica(&v, 1, 0, 11 * MB, 11 * MB);
    assert_int_equal(round_of_probes(), DECIDE_NONE);
    coreview_primary(&v, 0, 1, 11 * MB);
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    assert_int_equal(m.n_marks, 0);
}

static void snapshot_that_has_written_on(void **state)
{
    (void)state;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    restart_primary(10 * MB - 1000, 50 * MB);
    p.mode = FAILOVER_MANUAL;
    assert_int_equal(round_of_probes(), DECIDE_CONFLICT);
    assert_true(d.holding && d.writer < 0 && d.kept < 0);
    assert_int_equal(m.writer_lsn, 10 * MB);
    p.mode = FAILOVER_AUTOMATIC;
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
}

/* The checkpoint of the start is gone, and only the end of the crash recovery tells what the server had. */
static void snapshot_that_has_made_a_checkpoint(void **state)
{
    static const struct {
        lsn_t known, recovered;
        bool set_back;
    } rows[] = {
        {10 * MB + 208, 10 * MB + 200, true},
        {10 * MB + 208, 10 * MB + 208, false},
        /* A crash has torn a long record. */
        {10 * MB + 8192, 9 * MB + 200, false},
        /* The server was stopped cleanly. */
        {10 * MB + 208, 0, false},
    };
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        assert_int_equal(setup(state), 0);
        p.mode = FAILOVER_MANUAL;
        v.nodes[0].obs.flush_lsn = rows[k].known;
        coreview_replica(&v, 1, 0, rows[k].known, rows[k].known);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        restart_primary(0, 50 * MB);
        v.nodes[0].obs.recovered_lsn = rows[k].recovered;
        assert_int_equal(round_of_probes(), rows[k].set_back ? DECIDE_CONFLICT : DECIDE_STEADY);
        assert_int_equal(history_set_back_to(&v, &m), rows[k].set_back ? rows[k].recovered : 0);
    }
}

/* The mark of a promoted node outlasts its new copy, and would let a repair remove what the primary may have lost. */
static void new_copy_of_a_promoted_node_is_protected(void **state)
{
    for (int beyond = 0; beyond <= 1; beyond++) {
        assert_int_equal(setup(state), 0);
        m.writer_start = 1;
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        restart_primary(10 * MB, 11 * MB);
        v.nodes[0].obs.recovered_lsn = 10 * MB;
        coreview_replica(&v, 1, -1, 10 * MB + (lsn_t)beyond, 10 * MB + (lsn_t)beyond);
        history_set_mark(&m, "pg2", HISTORY_PROMOTED, MB);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        assert_int_equal(view_is_protected(&v.nodes[1]), beyond);
    }
}

/* A diverged node is never repointed, so the comparison has to take the place of that mark. */
static void new_copy_of_a_promoted_node_is_compared(void **state)
{
    (void)state;
    m.writer_start = 1;
    promote(1, MB);
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    assert_int_equal(v.nodes[1].history, HISTORY_PROMOTED);
    restart_primary(10 * MB, 11 * MB);
    coreview_replica(&v, 1, -1, 0, 10 * MB);
    v.nodes[1].timeline = 1;
    v.nodes[1].obs.unread_wal = true;
    for (int round = 0; round < 2; round++)
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
    assert_int_equal(v.nodes[1].history, HISTORY_DIVERGED);
    v.nodes[1].obs.unread_wal = false;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    assert_int_equal(v.nodes[1].history, HISTORY_UNCOMPARED);
}

/* No probe reaches the primary. pg2 lags, and connects to it anew. */
static void replica_that_may_have_followed_an_unseen_snapshot(void **state)
{
    struct health_policy health;
    health_policy_default(&health);
    for (int catches_up = 0; catches_up <= 1; catches_up++) {
        assert_int_equal(setup(state), 0);
        coreview_replica(&v, 1, 0, 9 * MB, 9 * MB);
        struct observation o = v.nodes[1].obs;
        lose_primary();
        v.nodes[1].probed_lsn = 9 * MB;
        (void)round_of_probes();
        o.sent_at = o.received_at = ++now;
        o.receive_lsn = o.replay_lsn = catches_up ? 10 * MB : 9 * MB + 500;
        (void)view_observe(&v, 1, &health, &o);
        for (int round = 0; round < 2; round++) {
            (void)round_of_probes();
            assert_int_equal(v.nodes[1].history, catches_up ? HISTORY_SHARED : HISTORY_UNCOMPARED);
        }
        coreview_ok(&v, 0, now);
        coreview_replica(&v, 1, 0, 10 * MB, 10 * MB);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        assert_int_equal(v.nodes[1].history, HISTORY_SHARED);
    }
}

static void snapshot_that_only_replicas_know(void **state)
{
    (void)state;
    restart_primary(0, 9 * MB);
    p.mode = FAILOVER_MANUAL;
    p.deliberate = true;
    assert_int_equal(round_of_probes(), DECIDE_NONE);
    assert_int_equal(round_of_probes(), DECIDE_CONFLICT);
    /* The operator sets the replicas back, too. */
    coreview_replica(&v, 1, 0, 9 * MB, 9 * MB);
    assert_int_equal(round_of_probes(), DECIDE_CONFLICT);
    coreview_replica(&v, 2, -1, 8 * MB, 8 * MB);
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    assert_int_equal(m.writer_lsn, 9 * MB);
}

static void replicas_answer_after_the_snapshot(void **state)
{
    for (int advanced = 0; advanced <= 1; advanced++) {
        assert_int_equal(setup(state), 0);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        restart_primary(0, 9 * MB);
        (void)round_of_probes();
        assert_int_equal(m.writer_lsn, 10 * MB);
        coreview_replica(&v, 1, 0, 11 * MB, 11 * MB);
        v.nodes[1].extended_after = advanced ? now : 0;
        assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
        assert_int_equal(v.nodes[1].history, advanced ? HISTORY_DIVERGED : HISTORY_UNCOMPARED);
        assert_int_equal(m.writer_lsn, advanced ? 10 * MB : 11 * MB);
    }
}

static void restore_needs_maintenance(void **state)
{
    (void)state;
    p.mode = FAILOVER_MANUAL;
    promote(0, 5 * MB);
    p.deliberate = true;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    p.deliberate = false;
    assert_int_equal(round_of_probes(), DECIDE_CONFLICT);
    assert_int_equal(history_rival(&v, &m, &d), 0);
}

static void former_primary_from_a_snapshot(void **state)
{
    (void)state;
    promote(1, 10 * MB);
    (void)str_copy(m.writer, sizeof(m.writer), "pg2");
    m.timeline = 2;
    (void)round_of_probes();
    assert_int_equal(v.nodes[0].history, HISTORY_SHARED);
    coreview_primary(&v, 0, 1, 9 * MB);
    (void)round_of_probes();
    assert_int_equal(v.nodes[0].history, HISTORY_DIVERGED);
}

static void followers_share_the_refusal(void **state)
{
    (void)state;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    promote(0, 5 * MB);
    coreview_unfollow(&v, 1);
    coreview_replica(&v, 2, 0, 50 * MB, 50 * MB);
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
    assert_int_equal(d.candidates.n, 1);
    assert_int_equal(d.candidates.order[0], 1);

    assert_int_equal(setup(NULL), 0);
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    restart_primary(0, 9 * MB);
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
    coreview_primary(&v, 0, 1, 12 * MB);
    coreview_replica(&v, 2, 0, 11 * MB, 11 * MB);
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
    assert_int_equal(d.candidates.n, 1);
    assert_int_equal(d.candidates.order[0], 1);
}

static void adopt_marks_those_ahead(void **state)
{
    (void)state;
    struct err e = {0};
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    restart_primary(0, 5 * MB);
    coreview_replica(&v, 2, -1, 4 * MB, 4 * MB);
    p.mode = FAILOVER_MANUAL;
    assert_int_equal(round_of_probes(), DECIDE_CONFLICT);
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 0, &m, &e), 0);
    assert_int_equal(m.n_marks, 1);
    assert_int_equal(history_mark_of(&m, "pg2")->history, HISTORY_DIVERGED);
}

/* A failover would prefer them for their newer timeline. */
static void adopt_marks_replicas_of_a_newer_timeline(void **state)
{
    (void)state;
    struct err e = {0};
    m.timeline = v.nodes[1].timeline = 2;
    v.nodes[2].seen = false;
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 0, &m, &e), 0);
    history_mark_nodes(&v, &m);
    assert_int_equal(v.nodes[1].history, HISTORY_PROMOTED);
    assert_int_equal(v.nodes[2].history, HISTORY_PROMOTED);
}

/* pg3 answers beside pg1 on a newer timeline, and the only replica follows it. */
static enum decide_verdict verdict_beside_marked(enum node_history history, lsn_t lsn)
{
    assert_int_equal(setup(NULL), 0);
    history_set_mark(&m, "pg3", history, lsn);
    promote(2, 10 * MB);
    coreview_unfollow(&v, 2);
    coreview_replica(&v, 1, 2, 50 * MB, 50 * MB);
    v.nodes[1].timeline = 2;
    return round_of_probes();
}

static void given_up_primary_does_not_return(void **state)
{
    (void)state;
    /* These are the marks of tanist adopt. */
    assert_int_equal(verdict_beside_marked(HISTORY_PROMOTED, 0), DECIDE_STEADY);
    assert_int_equal(verdict_beside_marked(HISTORY_DIVERGED, 40 * MB), DECIDE_STEADY);
    /* The operator has promoted the node by hand, and moved the replica. */
    assert_int_equal(verdict_beside_marked(HISTORY_PROMOTED, 10 * MB), DECIDE_SUCCEEDED);
    assert_int_equal(verdict_beside_marked(HISTORY_DIVERGED, 10 * MB), DECIDE_SUCCEEDED);
}

/* The primary hangs in a WAL switch. The replicas have received its flushed part, and replayed the switch record. */
static void stall_in_switch(uint32_t segment_size)
{
    const lsn_t end = 4 * (lsn_t)segment_size, flush = end - 8192;
    coreview_primary(&v, 0, 1, flush);
    v.nodes[0].obs.segment_size = segment_size;
    v.nodes[0].obs.insert_lsn = end + 40;
    for (int i = 1; i < 3; i++) {
        coreview_replica(&v, i, 0, flush, end);
        v.nodes[i].obs.latest_end_lsn = flush;
        v.nodes[i].obs.segment_size = segment_size;
    }
}

/* Returns the number of marks after the primary was asked later than the replicas. */
static int marks_after_later_probe(void)
{
    coreview_ok(&v, 0, now += SEC);
    acknowledged_watch(&v.acknowledged, &v, 0, 0, now);
    (void)history_judge(&m, &v, &p);
    return m.n_marks;
}

static void replayed_switch_is_not_ahead(void **state)
{
    for (uint32_t size = 1U << 20; size <= 1U << 30; size *= 2) {
        /* With `restarted`, tanist has started during the stall. */
        for (int restarted = 0; restarted < 2; restarted++) {
            assert_int_equal(setup(state), 0);
            if (!restarted)
                acknowledged_reset(&v.acknowledged, COREVIEW_SYSID, 1, m.writer_lsn, 1);
            stall_in_switch(size);
            assert_int_equal(marks_after_later_probe(), 0);
            assert_int_equal(marks_after_later_probe(), 0);
            lose_primary();
            assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
        }
    }
}

static void only_the_primarys_own_switch_explains_a_lead(void **state)
{
    static const struct {
        const char *name;
        lsn_t flush, insert, receive, replay;
    } rows[] = {
        {"the primary has not switched", 63 * MB, 63 * MB, 0, 64 * MB},
        {"the replica has received more", 63 * MB, 64 * MB + 40, 63 * MB + 8, 64 * MB},
        {"the replica is in the next segment", 63 * MB, 65 * MB, 0, 64 * MB + 48},
        {"the position ends no segment of this size", 62 * MB, 64 * MB + 40, 0, 63 * MB},
        {"the primary has flushed nothing of the segment", 48 * MB, 64 * MB + 40, 0, 64 * MB},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(setup(state), 0);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        coreview_primary(&v, 0, 1, rows[i].flush);
        v.nodes[0].obs.segment_size = 16 * MB;
        v.nodes[0].obs.insert_lsn = rows[i].insert;
        coreview_replica(&v, 2, -1, rows[i].receive, rows[i].replay);
        if (marks_after_later_probe() != 1 ||
            history_mark_of(&m, "pg3")->history != HISTORY_DIVERGED)
            fail_msg("%s", rows[i].name);
    }
}

static void primary_in_a_switch_is_discovered_and_adopted(void **state)
{
    (void)state;
    struct err e = {0};
    m = (struct decide_memory){0};
    stall_in_switch(16 * MB);
    assert_int_equal(round_of_probes(), DECIDE_DISCOVERED);
    coreview_unfollow(&v, 1);
    assert_int_equal(adopt(&v, TOPO_NO_WRITER, 0, &m, &e), 0);
    assert_int_equal(m.n_marks, 0);
}

static void protection(void **state)
{
    (void)state;
    promote(2, 5 * MB);
    coreview_replica(&v, 1, -1, 6 * MB, 6 * MB);
    history_protect(&m, &v, &p, 2);
    assert_int_equal(history_mark_of(&m, "pg1")->history, HISTORY_UNVERIFIED);
    assert_null(history_mark_of(&m, "pg2"));
    v.nodes[1].seen = false;
    history_protect(&m, &v, &p, 2);
    assert_int_equal(history_mark_of(&m, "pg2")->history, HISTORY_UNVERIFIED);
}

/* pg2 and pg3 are away while the primary starts again at 10 MB. */
static void restart_unwatched(void)
{
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    m.writer_start = v.nodes[0].obs.postmaster_start;
    restart_primary(10 * MB, 20 * MB);
    v.nodes[0].incarnation_since = now + SEC;
    coreview_down(&v, 1, SEC);
    coreview_down(&v, 2, SEC);
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    m.writer_start = v.nodes[0].obs.postmaster_start;
    assert_int_equal(m.n_marks, 2);
}

static void replica_is_compared_after_a_restart(void **state)
{
    static const struct {
        lsn_t received, replayed;
        bool unread, extended;
        enum node_history history;
    } rows[] = {
        {10 * MB, 10 * MB, false, false, HISTORY_SHARED},
        {0, 9 * MB, true, false, HISTORY_UNCOMPARED},
        {10 * MB, 9 * MB, false, false, HISTORY_UNCOMPARED},
        {11 * MB, 9 * MB, false, false, HISTORY_UNCOMPARED},
        {20 * MB, 11 * MB, false, false, HISTORY_UNCOMPARED},
        {20 * MB, 11 * MB, false, true, HISTORY_SHARED},
        {20 * MB, 20 * MB, false, false, HISTORY_SHARED},
    };
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        assert_int_equal(setup(state), 0);
        restart_unwatched();
        coreview_replica(&v, 1, 0, rows[k].received, rows[k].replayed);
        coreview_ok(&v, 1, now);
        v.nodes[1].obs.unread_wal = rows[k].unread;
        v.nodes[1].extended_after = rows[k].extended ? now : SEC;
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, rows[k].history);
        assert_int_equal(v.nodes[2].history, HISTORY_UNCOMPARED);
    }
}

/* The restart is not admitted, as during a hold. pg2 is compared, and then shows nothing that would prove it again. */
static void comparison_lasts_until_the_next_restart(void **state)
{
    (void)state;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    m.writer_start = v.nodes[0].obs.postmaster_start;
    restart_primary(10 * MB, 20 * MB);
    coreview_replica(&v, 1, 0, 20 * MB, 20 * MB);
    coreview_down(&v, 2, SEC);
    v.nodes[0].incarnation_since = now + SEC;
    (void)round_of_probes();
    assert_int_equal(v.nodes[1].history, HISTORY_SHARED);
    coreview_replica(&v, 1, -1, 20 * MB, 15 * MB);
    (void)round_of_probes();
    assert_int_equal(v.nodes[1].history, HISTORY_SHARED);
    assert_int_equal(v.nodes[2].history, HISTORY_UNCOMPARED);
    restart_primary(12 * MB, 20 * MB);
    (void)round_of_probes();
    assert_int_equal(v.nodes[1].history, HISTORY_UNCOMPARED);
}

/* pg2 stays away while the primary starts once more, from a snapshot of 8 MB or where it had stopped. */
static void earlier_of_two_restarts_counts(void **state)
{
    for (int snapshot = 0; snapshot <= 1; snapshot++) {
        assert_int_equal(setup(state), 0);
        restart_unwatched();
        m.writer_lsn = 8 * MB;
        v.acknowledged = (struct acknowledged){};
        restart_primary(snapshot ? 8 * MB : 20 * MB, 21 * MB);
        (void)round_of_probes();
        assert_int_equal(v.nodes[0].history, HISTORY_SHARED);
        coreview_replica(&v, 1, -1, 10 * MB, 10 * MB);
        coreview_ok(&v, 1, now);
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, snapshot ? HISTORY_UNCOMPARED : HISTORY_SHARED);
    }
}

/* pg2 shows timeline 1, which the primary has left at 5 MB, and more WAL than the primary has. */
static void restart_takes_no_waiver_back(void **state)
{
    static const struct {
        uint32_t timeline;
        lsn_t start;
        bool identified, waived;
    } rows[] = {
        {2, 10 * MB, true, true}, {2, 10 * MB, false, false}, {1, 10 * MB, true, false},
        {0, 10 * MB, true, true}, {0, 10 * MB, false, false}, {0, 5 * MB, true, false},
    };
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        assert_int_equal(setup(state), 0);
        v.nodes[0].timeline = 2;
        v.nodes[0].obs.lineage =
            (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 5 * MB}}};
        coreview_replica(&v, 1, 0, 30 * MB, 30 * MB);
        v.nodes[1].timeline = 1;
        v.nodes[1].obs.timeline_received = false;
        v.nodes[1].probed_lsn = 30 * MB;
        v.nodes[1].identified_lsn = rows[k].identified ? 30 * MB : 0;
        const struct history_mark due = {.lsn = rows[k].start, .timeline = rows[k].timeline};
        assert_int_equal(history_is_waived(&v, 1, 0, &due), rows[k].waived);
    }
}

static void replay_from_before_a_restart_ends_no_mark(void **state)
{
    for (int since = 0; since <= 1; since++) {
        assert_int_equal(setup(state), 0);
        restart_unwatched();
        history_set_mark(&m, v.nodes[1].name, HISTORY_DIVERGED, 11 * MB);
        m.writer_lsn = 10 * MB;
        coreview_replica(&v, 1, 0, 11 * MB, 11 * MB);
        coreview_ok(&v, 1, now);
        v.nodes[1].upstream_since = SEC;
        v.nodes[1].extended_after = since ? now : SEC;
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, since ? HISTORY_SHARED : HISTORY_DIVERGED);
    }
}

static void missed_start_counts_from_the_record(void **state)
{
    for (int missed = 0; missed <= 1; missed++) {
        assert_int_equal(setup(state), 0);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        m.writer_start = v.nodes[0].obs.postmaster_start;
        m.writer_lsn = 9 * MB;
        if (missed)
            restart_primary(9 * MB, 15 * MB);
        restart_primary(15 * MB, 20 * MB);
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, missed ? HISTORY_UNCOMPARED : HISTORY_SHARED);
    }
}

static void promotion_before_the_comparison(void **state)
{
    for (lsn_t fork = 10 * MB; fork <= 11 * MB; fork += MB) {
        assert_int_equal(setup(state), 0);
        restart_unwatched();
        coreview_down(&v, 0, SEC);
        promote(1, fork);
        coreview_ok(&v, 1, now);
        (void)str_copy(m.writer, sizeof(m.writer), "pg2");
        m.timeline = 2;
        m.writer_start = v.nodes[1].obs.postmaster_start;
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, HISTORY_SHARED);
        assert_int_equal(view_is_protected(&v.nodes[0]), fork > 10 * MB);
    }
}

/* pg3 last answered before the restart, but after the start of pg2's postmaster. */
static void promotion_makes_no_old_answer_count(void **state)
{
    (void)state;
    restart_unwatched();
    coreview_down(&v, 0, SEC);
    coreview_replica(&v, 2, -1, 9 * MB, 9 * MB);
    now += 2 * SEC;
    promote(1, 10 * MB);
    coreview_ok(&v, 1, now);
    (void)str_copy(m.writer, sizeof(m.writer), "pg2");
    m.timeline = 2;
    m.writer_start = v.nodes[1].obs.postmaster_start;
    (void)round_of_probes();
    assert_int_equal(v.nodes[2].history, HISTORY_UNCOMPARED);
    coreview_ok(&v, 2, now);
    (void)round_of_probes();
    assert_int_equal(v.nodes[2].history, HISTORY_SHARED);
}

static void promoted_replica_stays_protected(void **state)
{
    for (lsn_t fork = 10 * MB; fork <= 11 * MB; fork += MB) {
        assert_int_equal(setup(state), 0);
        restart_unwatched();
        promote(1, fork);
        coreview_ok(&v, 1, now);
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, fork > 10 * MB ? HISTORY_DIVERGED : HISTORY_PROMOTED);
    }
}

/* Only the copy has what was written between the start at 10 MB and the fork. */
static void copy_is_protected_after_a_restart(void **state)
{
    for (lsn_t fork = 10 * MB; fork <= 11 * MB; fork += MB) {
        assert_int_equal(setup(state), 0);
        promote(1, fork);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        assert_int_equal(v.nodes[1].history, HISTORY_PROMOTED);
        m.writer_start = v.nodes[0].obs.postmaster_start;
        coreview_down(&v, 1, SEC);
        restart_primary(10 * MB, 20 * MB);
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        assert_int_equal(v.nodes[1].history, fork > 10 * MB ? HISTORY_DIVERGED : HISTORY_PROMOTED);
    }
}

/* The primary restarted at 10 MB, and pg1 was promoted before its comparison. The mark of its twin names no fork point. */
static void twin_of_an_uncompared_successor_is_protected(void **state)
{
    for (lsn_t fork = 10 * MB; fork <= 11 * MB; fork += MB) {
        assert_int_equal(setup(state), 0);
        m.timeline = 2;
        promote(0, 12 * MB);
        promote(1, fork);
        history_mark_uncompared(&m, "pg1", 1, 10 * MB);
        history_set_mark(&m, "pg2", HISTORY_PROMOTED, 0);
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, fork > 10 * MB ? HISTORY_DIVERGED : HISTORY_PROMOTED);
    }
}

/* The target of a failover is away while the primary restarts, and may have more WAL than that. */
static void lost_target_is_compared_when_it_returns(void **state)
{
    for (int promoted = 0; promoted <= 1; promoted++) {
        assert_int_equal(setup(state), 0);
        m.writer_start = 1;
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        restart_primary(10 * MB, 11 * MB);
        v.nodes[0].obs.recovered_lsn = 10 * MB;
        v.nodes[1].obs.unread_wal = true;
        coreview_down(&v, 1, SEC);
        history_mark_lost_target(&m, "pg2");
        assert_int_equal(round_of_probes(), DECIDE_STEADY);
        assert_int_equal(v.nodes[1].history, HISTORY_DIVERGED);
        v.nodes[1].obs.unread_wal = false;
        if (promoted)
            promote(1, 10 * MB);
        coreview_ok(&v, 1, now);
        (void)round_of_probes();
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, promoted ? HISTORY_DIVERGED : HISTORY_UNCOMPARED);
    }
}

/* The leader has ordered the promotion of pg2, and its successor finds the old primary at work. */
static void abandoned_target_may_have_been_promoted(void **state)
{
    for (int away = 0; away <= 1; away++) {
        assert_int_equal(setup(state), 0);
        m.quorum.n = 1;
        (void)str_copy(m.target, sizeof(m.target), "pg2");
        if (away)
            coreview_down(&v, 1, SEC);
        assert_true(decide_abandon(&m, &v, &(struct decision){.kept = 0}));
        (void)history_mark_nodes(&v, &m);
        assert_int_equal(v.nodes[1].history, away ? HISTORY_PROMOTED : HISTORY_SHARED);
    }
}

/* pg1 was promoted in the place of the lost target pg2, and before its own comparison. */
static void lost_target_is_compared_after_its_timeline_has_ended(void **state)
{
    for (int proven = 0; proven <= 1; proven++) {
        assert_int_equal(setup(state), 0);
        history_mark_lost_target(&m, "pg2");
        history_mark_uncompared(&m, "pg1", 1, 5 * MB);
        m.timeline = 2;
        promote(0, 10 * MB);
        coreview_replica(&v, 1, -1, 11 * MB, 11 * MB);
        v.nodes[1].timeline = 1;
        v.nodes[1].probed_lsn = 11 * MB;
        v.nodes[1].obs.timeline_received = proven;
        for (int round = 0; round < 2; round++)
            (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, proven ? HISTORY_UNCOMPARED : HISTORY_DIVERGED);
    }
}

static void twin_of_the_primary_is_refused(void **state)
{
    for (lsn_t fork = 9 * MB; fork <= 10 * MB; fork += MB) {
        assert_int_equal(setup(state), 0);
        m.timeline = 2;
        promote(0, 10 * MB);
        promote(1, fork);
        (void)round_of_probes();
        /* With the same beginning it may be another address of the primary. */
        assert_int_equal(v.nodes[1].history, fork < 10 * MB ? HISTORY_PROMOTED : HISTORY_SHARED);
    }
}

/* This process has never seen pg1, the primary of timeline 2. pg3 is a primary with that number, and pg2 follows it. */
static void follow_twin_of_an_unseen_primary(void)
{
    m.timeline = 2;
    m.writer_start = 1;
    coreview_down(&v, 0, SEC);
    v.nodes[0].seen = false;
    v.nodes[0].timeline = 0;
    v.nodes[0].obs = (struct observation){0};
    promote(2, 10 * MB);
    v.nodes[2].obs.promoted_lsn = 0;
    v.nodes[2].obs.postmaster_start = 2;
    v.nodes[2].incarnation_since = now;
    coreview_replica(&v, 1, 2, 50 * MB, 50 * MB);
    v.nodes[1].timeline = 2;
}

static void replica_of_a_twin_is_no_candidate(void **state)
{
    for (int has_streamed = 0; has_streamed <= 1; has_streamed++) {
        assert_int_equal(setup(state), 0);
        follow_twin_of_an_unseen_primary();
        if (has_streamed)
            v.nodes[2].obs.promoted_lsn = 10 * MB;
        else
            v.nodes[2].incarnation_since -= SEC;
        assert_int_equal(round_of_probes(), DECIDE_DOWN_NO_CANDIDATE);
        assert_int_equal(v.nodes[2].history, HISTORY_PROMOTED);
        assert_int_equal(v.nodes[1].history, HISTORY_DIVERGED);
    }
}

/* pg2 shows the twin's timeline before a probe has found pg3 promoted. */
static void failover_waits_for_the_source_of_a_replica(void **state)
{
    assert_int_equal(setup(state), 0);
    follow_twin_of_an_unseen_primary();
    coreview_replica(&v, 2, -1, 10 * MB, 10 * MB);
    v.nodes[2].timeline = 1;
    v.nodes[1].upstream_since = now + SEC;
    assert_int_equal(round_of_probes(), DECIDE_NONE);
    assert_false(d.start);
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
}

/* pg3 has restarted, so it may have the disk of pg1. It may also be another address of that server. */
static void target_beside_a_possible_twin_is_uncompared(void **state)
{
    for (int same_server = 0; same_server <= 1; same_server++) {
        assert_int_equal(setup(state), 0);
        follow_twin_of_an_unseen_primary();
        if (same_server)
            m.writer_start = v.nodes[2].obs.postmaster_start;
        assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
        coreview_unfollow(&v, 1);
        history_doubt_target(&m, &v, 1);
        (void)history_mark_nodes(&v, &m);
        assert_int_equal(v.nodes[1].history, same_server ? HISTORY_SHARED : HISTORY_UNCOMPARED);
    }
}

static void lost_target_at_another_site_is_protected_once_promoted(void **state)
{
    for (int on_disk = 0; on_disk <= 1; on_disk++) {
        assert_int_equal(setup(state), 0);
        v.nodes[1].site = v.nodes[0].site + 1;
        coreview_down(&v, 1, SEC);
        history_mark_lost_target(&m, "pg2");
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, HISTORY_PROMOTED);
        if (on_disk) {
            v.nodes[1].disk_timeline = 2;
        } else {
            promote(1, 10 * MB);
            coreview_ok(&v, 1, now);
        }
        (void)round_of_probes();
        assert_int_equal(v.nodes[1].history, HISTORY_DIVERGED);
    }
}

static void snapshot_is_marked_after_its_crash(void **state)
{
    (void)state;
    assert_int_equal(round_of_probes(), DECIDE_STEADY);
    restart_primary(5 * MB, 6 * MB);
    acknowledged_watch(&v.acknowledged, &v, 0, 0, now);
    lose_primary();
    assert_int_equal(round_of_probes(), DECIDE_FAILOVER);
    assert_int_equal(v.nodes[0].history, HISTORY_DIVERGED);
}

static void replica_of_two_possible_origins_is_protected(void **state)
{
    (void)state;
    coreview_make(&v, 4, now);
    promote(1, 1000);
    promote(2, 1000);
    history_set_mark(&m, "pg2", HISTORY_PROMOTED, 1000);
    history_set_mark(&m, "pg3", HISTORY_DIVERGED, 1000);
    coreview_unfollow(&v, 3);
    v.nodes[3].timeline = 2;
    (void)round_of_probes();
    assert_int_equal(v.nodes[3].history, HISTORY_DIVERGED);
}

/* The replica is ahead of the refused primary. That shows lost WAL only if the primary was asked later. */
static void replica_that_was_asked_later_tells_no_position(void **state)
{
    (void)state;
    history_set_mark(&m, "pg1", HISTORY_DIVERGED, 5 * MB);
    history_mark_nodes(&v, &m);
    m.writer_lsn = 11 * MB;
    coreview_replica(&v, 1, 0, 12 * MB, 12 * MB);
    for (int later = 0; later <= 1; later++) {
        struct decide_memory judged = m;
        v.nodes[0].obs.position_at = v.nodes[1].obs.received_at + (later ? 1 : -1);
        (void)history_judge(&judged, &v, &p);
        assert_int_equal(judged.writer_lsn, later ? 12 * MB : 11 * MB);
    }
}

/* The copy has restarted, and its history file cannot be read. It may have what the primary has lost in a restart of its own. */
static void copy_with_an_unknown_fork_is_protected(void **state)
{
    static struct view cluster;
    struct decide_policy policy;
    (void)state;
    decide_policy_default(&policy);
    for (int known = 0; known < 2; known++) {
        struct decide_memory memory = coreview_memory();
        coreview_make(&cluster, 3, 10 * USEC_PER_SEC);
        coreview_primary(&cluster, 1, 2, 1000);
        cluster.nodes[1].obs.promoted_lsn = known ? 900 : 0;
        history_set_mark(&memory, "pg2", HISTORY_PROMOTED, cluster.nodes[1].obs.promoted_lsn);
        history_mark_nodes(&cluster, &memory);
        memory.writer_start = 1;
        cluster.nodes[0].obs.postmaster_start = 2;
        (void)history_judge(&memory, &cluster, &policy);
        assert_int_equal(history_mark_of(&memory, "pg2")->history,
                         known ? HISTORY_PROMOTED : HISTORY_DIVERGED);
    }
}

/* The primary was accepted from a snapshot. The replica may have got the lost WAL after its last answer. */
static void silent_uncompared_replica_is_not_read(void **state)
{
    static struct view cluster;
    static struct topology before, after;
    const struct decide_memory memory = coreview_memory();
    const struct decide_publish what = {.writer = 0, .now = 10 * USEC_PER_SEC};
    (void)state;
    coreview_make(&cluster, 2, what.now);
    cluster.reused = reused_lsns_of(1, 1000, 2000);
    cluster.nodes[1].health.verdict = HEALTH_SUSPECT;
    (void)decide_topology(&cluster, &memory, &before, &what, &after);
    assert_int_equal(after.nodes[1].unreadable, READ_OK);
    cluster.nodes[1].history = HISTORY_UNCOMPARED;
    (void)decide_topology(&cluster, &memory, &before, &what, &after);
    assert_int_equal(after.nodes[1].unreadable, READ_TIMELINE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(replica_that_was_asked_later_tells_no_position, setup),
        cmocka_unit_test_setup(replica_of_two_possible_origins_is_protected, setup),
        cmocka_unit_test_setup(fork_points_count, setup),
        cmocka_unit_test_setup(quorum_mode_before_its_first_quorum, setup),
        cmocka_unit_test_setup(unknown_history_counts_against, setup),
        cmocka_unit_test_setup(restore_to_before_the_last_failover, setup),
        cmocka_unit_test_setup(twin_timelines_share_nothing, setup),
        cmocka_unit_test_setup(successor_with_everything, setup),
        cmocka_unit_test_setup(refusal_is_journaled, setup),
        cmocka_unit_test_setup(mark_ends_with_replay, setup),
        cmocka_unit_test_setup(honest_restart, setup),
        cmocka_unit_test_setup(snapshot_that_has_written_on, setup),
        cmocka_unit_test_setup(new_copy_of_a_promoted_node_is_protected, setup),
        cmocka_unit_test_setup(new_copy_of_a_promoted_node_is_compared, setup),
        cmocka_unit_test_setup(replica_that_may_have_followed_an_unseen_snapshot, setup),
        cmocka_unit_test_setup(snapshot_that_has_made_a_checkpoint, setup),
        cmocka_unit_test_setup(snapshot_that_only_replicas_know, setup),
        cmocka_unit_test_setup(replicas_answer_after_the_snapshot, setup),
        cmocka_unit_test_setup(restore_needs_maintenance, setup),
        cmocka_unit_test_setup(former_primary_from_a_snapshot, setup),
        cmocka_unit_test_setup(followers_share_the_refusal, setup),
        cmocka_unit_test_setup(adopt_marks_those_ahead, setup),
        cmocka_unit_test(given_up_primary_does_not_return),
        cmocka_unit_test_setup(adopt_marks_replicas_of_a_newer_timeline, setup),
        cmocka_unit_test(replayed_switch_is_not_ahead),
        cmocka_unit_test(only_the_primarys_own_switch_explains_a_lead),
        cmocka_unit_test_setup(primary_in_a_switch_is_discovered_and_adopted, setup),
        cmocka_unit_test_setup(protection, setup),
        cmocka_unit_test(replica_is_compared_after_a_restart),
        cmocka_unit_test_setup(comparison_lasts_until_the_next_restart, setup),
        cmocka_unit_test(earlier_of_two_restarts_counts),
        cmocka_unit_test(abandoned_target_may_have_been_promoted),
        cmocka_unit_test(lost_target_is_compared_after_its_timeline_has_ended),
        cmocka_unit_test(restart_takes_no_waiver_back),
        cmocka_unit_test(replay_from_before_a_restart_ends_no_mark),
        cmocka_unit_test(missed_start_counts_from_the_record),
        cmocka_unit_test(promotion_before_the_comparison),
        cmocka_unit_test_setup(promotion_makes_no_old_answer_count, setup),
        cmocka_unit_test(promoted_replica_stays_protected),
        cmocka_unit_test(copy_is_protected_after_a_restart),
        cmocka_unit_test(twin_of_an_uncompared_successor_is_protected),
        cmocka_unit_test(lost_target_is_compared_when_it_returns),
        cmocka_unit_test(twin_of_the_primary_is_refused),
        cmocka_unit_test(replica_of_a_twin_is_no_candidate),
        cmocka_unit_test(failover_waits_for_the_source_of_a_replica),
        cmocka_unit_test(target_beside_a_possible_twin_is_uncompared),
        cmocka_unit_test(lost_target_at_another_site_is_protected_once_promoted),
        cmocka_unit_test_setup(snapshot_is_marked_after_its_crash, setup),
        cmocka_unit_test(copy_with_an_unknown_fork_is_protected),
        cmocka_unit_test(silent_uncompared_replica_is_not_read),
    };
    return cmocka_run_group_tests_name("decide_history", tests, NULL, NULL);
}
