/* When a member steps aside, for how long it uses the primary in quorum mode, and when a leader waits for that. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <string.h>
#include <cmocka.h>

#include "replication/core/coordination/cut_off.h"
#include "replication/core/coordination/quorum_lease.h"
#include "replication/core/decide/fence_list.h"
#include "coreview.h"

#define SEC USEC_PER_SEC

static const usec_t START = 100 * SEC, LEASE = 1500 * USEC_PER_MS;

static struct coord coord;
static struct view view;
static struct decide_memory memory;
static struct health_policy health;
static struct quorum_lease lease;

/* Member a of a, b and c, in quorum mode with ANY 1 (pg2, pg3). */
static void make(int n_nodes)
{
    struct coord_policy policy;
    coord_policy_default(&policy);
    policy.counted = true;
    coord_init(&coord, &(struct coord_self){.name = "a", .boot = 1}, &policy);
    coord.n_members = 2;
    coord.members[0] = (struct coord_member){.name = "b"};
    coord.members[1] = (struct coord_member){.name = "c"};
    coreview_make(&view, n_nodes, START);
    for (int i = 0; i < n_nodes; i++)
        view.nodes[i].clock_asked = START;
    memory = coreview_memory();
    memory.quorum = (struct quorum_record){.n = 1, .c = {{1, 2, {"pg2", "pg3"}}}};
    health_policy_default(&health);
    lease = (struct quorum_lease){0};
}

static void silence(int node)
{
    coreview_down(&view, node, START);
    view.nodes[node].health.reason = HEALTH_SILENT;
}

/* Arms failsafe mode. So many of the other members send messages on the primary. */
static void hear(int others)
{
    struct failsafe *f = &coord.failsafe;
    coord.policy.failsafe = true;
    f->id = 1;
    f->record.roster = (struct roster){.n = 3, .members = {{.id = 1}, {.id = 2}, {.id = 3}}};
    f->record.generation = coord.newest.generation = 1;
    f->record.settings = coord.agreement.digest;
    f->n_sessions = others;
    for (int i = 0; i < others; i++)
        f->sessions[i] =
            (struct failsafe_session){.id = 2 + (uint64_t)i, .moved_at = START + 10 * SEC};
}

static struct cut_off_facts stranded(usec_t now)
{
    return (struct cut_off_facts){
        .coord = &coord, .view = &view, .memory = &memory, .lacks_etcd = true, .now = now};
}

/* Returns the verdict on facts that have not changed for ten seconds. */
static bool lasting(struct cut_off_facts f)
{
    struct cut_off w = {0};
    assert_false(cut_off_watch(&w, &f));
    f.now += 10 * SEC;
    return cut_off_watch(&w, &f);
}

static void the_smaller_side_steps_aside(void **state)
{
    (void)state;
    for (int own = 0; own < 3; own++) {
        make(3);
        hear(0);
        silence((own + 1) % 3);
        silence((own + 2) % 3);
        assert_true(lasting(stranded(START)));
    }
    /* Most nodes are here, but the other members are not. */
    make(5);
    hear(0);
    silence(4);
    assert_true(lasting(stranded(START)));
    /* A firewall that rejects connections cuts as well as one that drops them. */
    make(3);
    coreview_down(&view, 0, START);
    coreview_down(&view, 1, START);
    assert_true(lasting(stranded(START)));
    /* Only etcd is out of reach, and the others have promoted a replica. */
    make(3);
    coreview_primary(&view, 1, 2, 2000);
    assert_true(lasting(stranded(START)));
}

static void nobody_does_if_etcd_is_away_for_all(void **state)
{
    (void)state;
    make(3);
    assert_false(lasting(stranded(START)));
    silence(0);
    assert_false(lasting(stranded(START)));
    make(2);
    coreview_down(&view, 0, START);
    assert_false(lasting(stranded(START)));
    make(3);
    hear(1);
    silence(1);
    silence(2);
    assert_false(lasting(stranded(START)));
}

static void nor_with_etcd_a_lease_or_no_other_member(void **state)
{
    (void)state;
    make(3);
    silence(1);
    silence(2);
    struct cut_off_facts f = stranded(START);
    f.lacks_etcd = false;
    assert_false(lasting(f));
    f = stranded(START);
    f.has_write_lease = true;
    assert_false(lasting(f));
    coord.members[0].drained = coord.members[1].drained = COORD_GONE;
    assert_false(lasting(stranded(START)));
}

static void a_process_that_stood_still_looks_again(void **state)
{
    (void)state;
    struct cut_off w = {0};
    make(3);
    coreview_primary(&view, 1, 2, 2000);
    struct cut_off_facts f = stranded(START);
    assert_false(cut_off_watch(&w, &f));
    view.tilt = true;
    f.now += 60 * SEC;
    assert_false(cut_off_watch(&w, &f));
    view.tilt = false;
    f.now += 3 * SEC;
    assert_true(cut_off_watch(&w, &f));
    f.lacks_etcd = false;
    assert_false(cut_off_watch(&w, &f));
}

static usec_t renew(usec_t now, usec_t named_at)
{
    return quorum_lease_renew(
        &lease,
        &(struct quorum_lease_facts){
            .view = &view, .memory = &memory, .health = &health, .named_at = named_at, .now = now});
}

/* The primary shows this quorum. */
static void put_in_force(struct quorum_config quorum)
{
    quorum_text(4711, &quorum, view.nodes[0].obs.synchronous_standby_names);
}

static void make_quorum(int k)
{
    make(3);
    put_in_force((struct quorum_config){k, 2, {"pg2", "pg3"}});
}

static void each_confirmation_renews_the_lease(void **state)
{
    (void)state;
    make_quorum(1);
    assert_int_equal(renew(START, 0), START + LEASE);
    view.nodes[2].clock_asked = START + SEC;
    assert_int_equal(renew(START + SEC, 0), START + LEASE);
    view.nodes[0].clock_asked = START + 2 * SEC;
    assert_int_equal(renew(START + 2 * SEC, 0), START + SEC + LEASE);
    assert_int_equal(renew(START + 3 * SEC, START + 3 * SEC), START + 3 * SEC + LEASE);
    assert_int_equal(renew(START + 60 * SEC, 0), START + 3 * SEC + LEASE);
}

/* Returns when a leader declares a primary down that is silent from START on, to both connections of each probe. */
static usec_t declared_down_at(void)
{
    struct health h;
    usec_t now = START;
    health_init(&h);
    while (h.verdict != HEALTH_DOWN) {
        struct observation miss = {.outcome = OBSERVE_TIMEOUT, .sent_at = now};
        miss.received_at = now += health_probe_timeout(&h, &health);
        (void)health_probed(&h, &health, &miss);
        (void)health_probed(&h, &health, &miss);
    }
    return now;
}

/* check_misses is 3 by default. */
static void it_ends_when_the_leader_declares_the_primary_down(void **state)
{
    (void)state;
    for (int misses = 3; misses <= 12; misses++) {
        make_quorum(1);
        health.misses = misses;
        assert_int_equal(renew(START, 0), declared_down_at());
    }
}

static void too_few_followers_end_it_at_once(void **state)
{
    (void)state;
    make_quorum(2);
    assert_int_equal(renew(START, 0), START + LEASE);
    coreview_unfollow(&view, 1);
    assert_int_equal(renew(START + SEC, 0), START + SEC);
    assert_int_equal(renew(START + 2 * SEC, 0), START + SEC);
}

/* The record, which is from before etcd was lost, still has pg3. */
static void a_replica_that_has_left_the_quorum_confirms_nothing(void **state)
{
    (void)state;
    make(3);
    put_in_force((struct quorum_config){1, 1, {"pg2"}});
    view.nodes[0].clock_asked = view.nodes[2].clock_asked = START + 9 * SEC;
    assert_int_equal(renew(START + 9 * SEC, 0), START + LEASE);
}

static void a_primary_without_a_quorum_confirms_itself(void **state)
{
    (void)state;
    make(3);
    view.nodes[0].clock_asked = START + 9 * SEC;
    assert_int_equal(renew(START + 9 * SEC, 0), START + 9 * SEC + LEASE);
    memcpy(view.nodes[0].obs.synchronous_standby_names, FENCE_LIST, sizeof(FENCE_LIST));
    assert_int_equal(renew(START + 10 * SEC, 0), START + 10 * SEC);
    make(3);
    coreview_primary(&view, 1, 2, 2000);
    assert_int_equal(renew(START, 0), 0);
}

static void the_leader_waits_for_a_member_that_has_not_drained(void **state)
{
    (void)state;
    make(3);
    coord.state.generation = coord.members[0].drained = 2;
    assert_true(quorum_lease_may_be_held(&coord, 1, START));
    coord.members[1].drained = COORD_GONE;
    assert_false(quorum_lease_may_be_held(&coord, 1, START));

    /* b has crashed and started again, and then it has handed its state_dir over instead. */
    coord.members[1] = (struct coord_member){.name = "b", .id = 7, .revision = 1};
    coord.members[0].id = 7;
    coord.members[0].revision = 2;
    assert_false(quorum_lease_may_be_held(&coord, 1, START));
    coord.members[1].retired = true;
    assert_true(quorum_lease_may_be_held(&coord, 1, START));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_smaller_side_steps_aside),
        cmocka_unit_test(nobody_does_if_etcd_is_away_for_all),
        cmocka_unit_test(nor_with_etcd_a_lease_or_no_other_member),
        cmocka_unit_test(a_process_that_stood_still_looks_again),
        cmocka_unit_test(each_confirmation_renews_the_lease),
        cmocka_unit_test(it_ends_when_the_leader_declares_the_primary_down),
        cmocka_unit_test(too_few_followers_end_it_at_once),
        cmocka_unit_test(a_replica_that_has_left_the_quorum_confirms_nothing),
        cmocka_unit_test(a_primary_without_a_quorum_confirms_itself),
        cmocka_unit_test(the_leader_waits_for_a_member_that_has_not_drained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
