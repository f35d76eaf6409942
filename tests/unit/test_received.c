/* When the replicas' positions stand in for the primary's. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/core/decide/received.h"
#include "coreview.h"

enum { BEFORE = 100, ASKED = 200 };

static struct view view;
static struct decide_memory memory;
static struct received received;
static usec_t held_until, now;

static void silence(int node, usec_t since)
{
    coreview_down(&view, node, since);
    view.nodes[node].health.reason = HEALTH_SILENT;
}

static void answers(int node, lsn_t receive, lsn_t replay, usec_t at)
{
    coreview_replica(&view, node, -1, receive, replay);
    coreview_ok(&view, node, at);
}

/* The primary pg1 has fallen silent, and all replicas have since answered with LSN 1000. */
static void make(int n_nodes)
{
    coreview_make(&view, n_nodes, BEFORE);
    memory = coreview_memory();
    received = (struct received){0};
    held_until = 0;
    silence(0, BEFORE + 1);
    for (int i = 1; i < n_nodes; i++)
        answers(i, 1000, 1000, ASKED);
}

static usec_t covers_at(int node, int writer)
{
    static const struct topology none;
    static struct topology t;
    (void)decide_topology(&view, &memory, &none, &(struct decide_publish){.writer = writer}, &t);
    t.held_until = held_until;
    received_follow(&received, &view, &memory, &t, now);
    return t.nodes[node].covers_at;
}

static void the_furthest_position_must_be_replayed(void **state)
{
    (void)state;
    make(3);
    answers(2, 2000, 1000, ASKED + 5);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
    assert_int_equal(covers_at(2, TOPO_NO_WRITER), 0);
    answers(2, 2000, 2000, ASKED + 6);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
    assert_int_equal(covers_at(2, TOPO_NO_WRITER), ASKED);
}

static void a_torn_record_need_not_be(void **state)
{
    (void)state;
    make(3);
    answers(2, 8192, 1000, ASKED);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
    view.nodes[2].obs.torn_lsn = 8192;
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), ASKED);
}

static void a_missing_replica_counts_if_it_may_have_more(void **state)
{
    (void)state;
    make(3);
    silence(2, BEFORE + 1);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
    silence(2, BEFORE - 1);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), ASKED);
    make(3);
    coreview_down(&view, 2, BEFORE + 1);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), ASKED);
    make(3);
    view.nodes[2].obs.unread_wal = true;
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
}

static void a_primary_in_office_must_answer_with_all_replicas(void **state)
{
    (void)state;
    make(3);
    assert_int_equal(covers_at(1, 0), 0);
    coreview_ok(&view, 0, ASKED);
    coreview_primary(&view, 0, 1, 3000);
    assert_int_equal(covers_at(1, 0), 0);
    answers(1, 3000, 3000, ASKED);
    assert_int_equal(covers_at(1, 0), ASKED);
    silence(2, BEFORE - 1);
    coreview_ok(&view, 0, ASKED + 1);
    coreview_ok(&view, 1, ASKED + 1);
    assert_int_equal(covers_at(1, 0), ASKED);
}

static void a_quorum_needs_as_many_as_a_failover(void **state)
{
    (void)state;
    make(5);
    memory.quorum = (struct quorum_record){.n = 1, .c = {{2, 4, {"pg2", "pg3", "pg4", "pg5"}}}};
    coreview_down(&view, 4, BEFORE - 1);
    assert_int_equal(covers_at(1, 0), ASKED);
    answers(1, 1000, 1000, ASKED + 1);
    answers(2, 1000, 1000, ASKED + 2);
    assert_int_equal(covers_at(1, 0), ASKED);
    coreview_down(&view, 3, BEFORE - 1);
    assert_int_equal(covers_at(1, 0), ASKED);
    answers(4, 1000, 1000, ASKED + 3);
    assert_int_equal(covers_at(1, 0), ASKED + 1);
}

static void a_yield_or_a_promotion_leaves_it_unknown(void **state)
{
    (void)state;
    make(3);
    memory.quorum = (struct quorum_record){.n = 1, .c = {{0, 2, {"pg2", "pg3"}}}};
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
    make(3);
    coreview_primary(&view, 2, 2, 1000);
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), 0);
}

static void a_first_start_needs_no_primary(void **state)
{
    (void)state;
    make(3);
    memory = (struct decide_memory){0};
    view.nodes[0].seen = false;
    assert_int_equal(covers_at(1, TOPO_NO_WRITER), ASKED);
}

static bool is_proof(void)
{
    return covers_at(1, TOPO_NO_WRITER) && received.covers_acknowledged;
}

static void only_a_quorum_or_a_hold_gives_proof(void **state)
{
    (void)state;
    make(3);
    assert_false(is_proof());
    memory.quorum = (struct quorum_record){.n = 1, .c = {{1, 2, {"pg2", "pg3"}}}};
    assert_true(is_proof());

    /* The hold begins before or after the primary's last answer, which shows this position. */
    static const struct {
        usec_t began;
        lsn_t flushed;
        bool is_proof;
    } rows[] = {{BEFORE - 1, 1000, true}, {BEFORE - 1, 1008, false}, {BEFORE + 1, 1000, false}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        make(3);
        view.nodes[0].obs.position_at = BEFORE;
        view.nodes[0].obs.flush_lsn = rows[i].flushed;
        held_until = USEC_NEVER;
        now = rows[i].began;
        assert_int_equal(is_proof(), rows[i].is_proof);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_furthest_position_must_be_replayed),
        cmocka_unit_test(a_torn_record_need_not_be),
        cmocka_unit_test(a_missing_replica_counts_if_it_may_have_more),
        cmocka_unit_test(a_primary_in_office_must_answer_with_all_replicas),
        cmocka_unit_test(a_quorum_needs_as_many_as_a_failover),
        cmocka_unit_test(a_yield_or_a_promotion_leaves_it_unknown),
        cmocka_unit_test(a_first_start_needs_no_primary),
        cmocka_unit_test(only_a_quorum_or_a_hold_gives_proof),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
