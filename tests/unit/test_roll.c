/* tanist roll: the order for each kind of change, what is refused, and the steps. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/decide/roll.h"
#include "coreview.h"

static struct view v;
static struct quorum_policy quorum;
static struct roll_limits limits[TOPO_NODES_MAX];
static struct roll_plan plan;
static struct err refusal;
static struct roll r;
static struct roll_input in;

static void cluster_of(int n)
{
    in = (struct roll_input){.view = &v, .serves = true, .published = true, .now = USEC_PER_SEC};
    coreview_make(&v, n, in.now);
    quorum_policy_default(&quorum);
    for (int i = 0; i < n; i++) {
        limits[i].known = true;
        for (int k = 0; k < OBSERVE_LIMITS; k++)
            v.nodes[i].obs.limits[k] = limits[i].next[k] = 100;
    }
}

static void change_all(int k, uint32_t value)
{
    for (int i = 0; i < v.n_nodes; i++)
        limits[i].next[k] = value;
}

/* The nodes in their order, and ">" with the target of the switchover; or the refusal. */
static const char *order(void)
{
    static char text[64];
    struct strbuf b;
    const struct roll_facts facts = {.view = &v, .quorum = &quorum, .limits = limits};
    refusal = (struct err){0};
    if (roll_plan_make(&facts, &plan, &refusal) != 0)
        return refusal.text;
    strbuf_init(&b, text, sizeof(text));
    for (int at = 0; at < plan.n; at++)
        strbuf_addf(&b, "%d", plan.nodes[at] + 1);
    if (plan.order == ROLL_SWITCHOVER)
        strbuf_addf(&b, ">%d", plan.target + 1);
    return text;
}

#define assert_has(text, part) assert_non_null(strstr(text, part))

static void order_follows_the_limits(void **state)
{
    (void)state;
    for (int k = 0; k < OBSERVE_LIMITS; k++) {
        cluster_of(3);
        assert_string_equal(order(), "231>2");
        change_all(k, 200);
        assert_string_equal(order(), "231>2");
        change_all(k, 50);
        assert_string_equal(order(), "123");
        assert_int_equal(plan.pausing, 0);
        change_all((k + 1) % OBSERVE_LIMITS, 200);
        assert_string_equal(order(), "123");
        assert_int_equal(plan.pausing, BIT(1) | BIT(2));
    }
}

static void replicas_that_cannot_pause(void **state)
{
    (void)state;
    cluster_of(2);
    v.nodes[0].obs.server_version_num = v.nodes[1].obs.server_version_num = 130023;
    change_all(0, 200);
    assert_string_equal(order(), "21>2");
    change_all(1, 50);
    assert_has(order(), "pg2 would shut down on PostgreSQL 13, because max_connections rises");
    v.nodes[1].obs.delayed = true;
    assert_has(order(), "pg2 would shut down");
    v.nodes[1].obs.delayed = false;
    change_all(0, 100);
    assert_string_equal(order(), "12");
}

static void limits_that_differ(void **state)
{
    (void)state;
    cluster_of(3);
    limits[0].next[0] = 200;
    assert_has(order(), "max_connections would be 200 on the primary pg1 but 100 on pg2");
    /* The old primary could follow no replica. */
    limits[0].next[0] = 50;
    assert_string_equal(order(), "231");
    limits[0].next[0] = 100;
    limits[1].next[0] = 200;
    assert_string_equal(order(), "231>3");
    limits[2].known = false;
    assert_string_equal(order(), "231>3");
    str_copy(v.nodes[2].obs.pending_restart, OBSERVE_TEXT_MAX, "max_wal_senders, port");
    assert_has(order(), "pg_file_settings");
    limits[2].unanswered = true;
    assert_has(order(), "run the roll again");
    limits[2].unanswered = false;
}

static void any_number_of_nodes(void **state)
{
    (void)state;
    cluster_of(1);
    assert_string_equal(order(), "1");
    cluster_of(2);
    assert_string_equal(order(), "21>2");
    cluster_of(5);
    v.nodes[3].priority = 5;
    v.nodes[4].found = true;
    assert_string_equal(order(), "2341>4");
}

static void special_replicas(void **state)
{
    (void)state;
    cluster_of(4);
    v.nodes[1].drained = true;
    v.nodes[2].obs.delayed = true;
    assert_string_equal(order(), "2341>4");
    v.nodes[3].promotable = false;
    assert_string_equal(order(), "2341");
    coreview_down(&v, 1, in.now);
    change_all(0, 50);
    assert_string_equal(order(), "14");
    v.nodes[3].obs.replay_paused = true;
    assert_has(order(), "pg4 has paused its replay");
    v.nodes[3].outgrown = true;
    assert_string_equal(order(), "14");
    v.nodes[1].drained = false;
    assert_has(order(), "pg2 does not answer");
}

static void commits_keep_their_replicas(void **state)
{
    (void)state;
    cluster_of(3);
    quorum.k = 1;
    assert_string_equal(order(), "231>2");
    v.nodes[2].drained = true;
    assert_has(order(), "commits would wait while pg2 restarts");
    cluster_of(2);
    quorum.k = 1;
    assert_has(order(), "commits would wait");
    v.nodes[1].drained = true;
    assert_has(order(), "commits would wait while pg2 restarts");
    v.nodes[1].drained = false;
    /* After a switchover the only replica would be away. */
    quorum.yield_after = USEC_PER_SEC;
    assert_string_equal(order(), "21");
    assert_int_equal(plan.needed, BIT(1));
}

static void limits_are_parsed(void **state)
{
    (void)state;
    struct roll_limits l;
    roll_plan_parse_limits("100 8 10 0 64", &l);
    assert_true(l.known && l.next[0] == 100 && l.next[4] == 64);
    static const char *const bad[] = {"", "1 2 3 4", "1 2 3 4 5 6", "0x10 2 3 4 5",
                                      "1 2 3 4 9999999999999"};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        roll_plan_parse_limits(bad[i], &l);
        assert_false(l.known);
    }
}

/* A second later, with new answers of all nodes that run. */
static enum roll_task step(void)
{
    in.now += USEC_PER_SEC;
    for (int i = 0; i < v.n_nodes; i++)
        v.nodes[i].obs.sent_at = in.now;
    return roll_step(&r, &in);
}

static void succeeds(enum roll_task task)
{
    assert_int_equal(step(), task);
    roll_task_ended(&r, &v, &(struct err){0});
}

static void start(void)
{
    (void)order();
    assert_int_equal(refusal.code, 0);
    roll_start(&r, &plan, in.now);
}

static void restart_replica(int i)
{
    assert_int_equal(step(), ROLL_TASK_NONE);
    assert_int_equal(roll_drained_node(&r), i);
    succeeds(ROLL_TASK_QUIET);
    succeeds(ROLL_TASK_END_SENDERS);
    succeeds(ROLL_TASK_RESTART);
    assert_int_equal(step(), ROLL_TASK_NONE);
    assert_int_equal(r.state, ROLL_RETURNING);
}

static void comes_back(int i)
{
    v.nodes[i].obs.postmaster_start++;
    (void)step();
    assert_int_equal(r.state, ROLL_SETTLING);
    assert_int_equal(roll_drained_node(&r), -1);
}

static void whole_roll(void **state)
{
    (void)state;
    cluster_of(3);
    start();
    for (int i = 1; i < 3; i++) {
        restart_replica(i);
        comes_back(i);
    }
    succeeds(ROLL_TASK_SWITCHOVER);
    in.primary = 1;
    coreview_primary(&v, 1, 1, 1000);
    coreview_replica(&v, 0, 1, 1000, 1000);
    (void)step();
    comes_back(0);
    (void)step();
    assert_true(r.state == ROLL_OVER && !r.why.code && r.at == 3);
}

static void refused_switchover_becomes_a_restart(void **state)
{
    (void)state;
    cluster_of(2);
    start();
    restart_replica(1);
    comes_back(1);
    assert_int_equal(step(), ROLL_TASK_SWITCHOVER);
    roll_keep_primary(&r, in.now);
    succeeds(ROLL_TASK_CHECKPOINT);
    assert_true(roll_node(&r) == 0 && !r.why.code);
}

static void replica_that_stays_away_stops_the_roll(void **state)
{
    (void)state;
    cluster_of(3);
    start();
    restart_replica(1);
    v.nodes[1].obs.postmaster_start++;
    v.nodes[1].obs.replay_lsn = 900;
    for (int i = 0; i < 400; i++)
        assert_int_equal(step(), ROLL_TASK_NONE);
    assert_int_equal(r.state, ROLL_OVER);
    assert_has(r.why.text, "pg2 has not caught up");
}

static void replica_leaves_the_quorum_first(void **state)
{
    (void)state;
    cluster_of(3);
    quorum.k = 1;
    in.members = BIT(1) | BIT(2);
    start();
    (void)step();
    assert_int_equal(r.state, ROLL_SETTLING);
    in.quorum_safe = true;
    in.members = BIT(1);
    (void)step();
    assert_int_equal(r.state, ROLL_SETTLING);
    in.members = BIT(1) | BIT(2);
    (void)step();
    assert_int_equal(step(), ROLL_TASK_NONE);
    in.members = BIT(2);
    assert_int_equal(step(), ROLL_TASK_QUIET);
}

static void primary_restarts_behind_the_barrier(void **state)
{
    (void)state;
    cluster_of(2);
    change_all(0, 50);
    start();
    succeeds(ROLL_TASK_CHECKPOINT);
    succeeds(ROLL_TASK_STATUS);
    (void)step();
    assert_int_equal(step(), ROLL_TASK_NONE);
    assert_true(roll_holds_writes(&r) && !roll_restarts_primary(&r));
    in.held = true;
    succeeds(ROLL_TASK_END_SENDERS);
    succeeds(ROLL_TASK_RESTART);
    /* A cancel lets no failover start while the primary is on its way. */
    roll_cancel(&r, "canceled");
    (void)step();
    assert_true(roll_holds_writes(&r) && roll_restarts_primary(&r));
    v.nodes[0].obs.postmaster_start++;
    assert_int_equal(step(), ROLL_TASK_WAKE);
    (void)step();
    assert_true(r.state == ROLL_OVER && !roll_holds_writes(&r));
}

static void failover_stops_the_roll(void **state)
{
    (void)state;
    cluster_of(3);
    start();
    (void)step();
    in.primary = -1;
    assert_int_equal(step(), ROLL_TASK_NONE);
    assert_int_equal(r.state, ROLL_OVER);

    cluster_of(3);
    start();
    (void)step();
    v.nodes[roll_drained_node(&r)].obs.role = ROLE_PRIMARY;
    assert_int_equal(step(), ROLL_TASK_NONE);
    assert_has(r.why.text, "promoted outside of tanist");
}

static void lost_primary_ends_the_drain(void **state)
{
    (void)state;
    cluster_of(2);
    start();
    restart_replica(1);
    coreview_down(&v, 0, in.now);
    (void)step();
    assert_int_equal(roll_drained_node(&r), -1);
    assert_has(r.why.text, "the primary is down");
}

static void failover_ends_the_restart_of_the_primary(void **state)
{
    (void)state;
    cluster_of(2);
    change_all(0, 50);
    start();
    succeeds(ROLL_TASK_CHECKPOINT);
    succeeds(ROLL_TASK_STATUS);
    (void)step();
    in.held = true;
    succeeds(ROLL_TASK_END_SENDERS);
    assert_int_equal(step(), ROLL_TASK_RESTART);
    in.primary = -1;
    (void)step();
    assert_true(r.state == ROLL_OVER && !roll_holds_writes(&r));
}

static void operators_drain_stays(void **state)
{
    (void)state;
    cluster_of(3);
    v.nodes[1].drained = true;
    assert_false(roll_drain(&v, 1));
    assert_true(roll_drain(&v, 2));
    assert_true(v.nodes[2].drained);
    assert_true(roll_drain(&v, -1));
    assert_true(v.nodes[1].drained && !v.nodes[2].drained);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(order_follows_the_limits),
        cmocka_unit_test(replicas_that_cannot_pause),
        cmocka_unit_test(limits_that_differ),
        cmocka_unit_test(any_number_of_nodes),
        cmocka_unit_test(special_replicas),
        cmocka_unit_test(commits_keep_their_replicas),
        cmocka_unit_test(limits_are_parsed),
        cmocka_unit_test(whole_roll),
        cmocka_unit_test(refused_switchover_becomes_a_restart),
        cmocka_unit_test(replica_that_stays_away_stops_the_roll),
        cmocka_unit_test(replica_leaves_the_quorum_first),
        cmocka_unit_test(primary_restarts_behind_the_barrier),
        cmocka_unit_test(failover_stops_the_roll),
        cmocka_unit_test(lost_primary_ends_the_drain),
        cmocka_unit_test(failover_ends_the_restart_of_the_primary),
        cmocka_unit_test(operators_drain_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
