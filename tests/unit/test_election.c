/* Tanists without etcd: who leads, when a follower takes over, and what it serves. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "coreview.h"
#include "replication/base/str.h"
#include "replication/core/decide/election.h"

#define SEC USEC_PER_SEC
enum { SECRET = 0xabc };

static struct view v;
static struct decide_memory m;
static struct decide_policy policy;
static struct election e;
static struct election_look look;

static struct leader_info other(uint32_t term)
{
    return (struct leader_info){
        .claim = leader_info_claim(term, 77), .activity = LEADER_SERVES, .pid = 2, .host = "b"};
}

/* All replicas are synchronous standbys of pg1, of which k confirm a commit. */
static void set_up(enum election_role role, int nodes, int k)
{
    struct quorum_config c = {.k = k};
    coreview_make(&v, nodes, 100 * SEC);
    for (int i = 1; i < nodes; i++)
        str_copy(c.members[c.n++], TOPO_NAME_MAX, v.nodes[i].name);
    quorum_text(SECRET, &c, v.nodes[0].obs.synchronous_standby_names);
    m = coreview_memory();
    m.writer_start = v.nodes[0].obs.postmaster_start;
    decide_policy_default(&policy);
    policy.quorum.k = k;
    e = (struct election){.role = role, .self = {.pid = 1, .host = "a"}};
    e.self.claim = role == ELECTION_LEADER ? leader_info_claim(0, 5) : 0;
    look = (struct election_look){
        .view = &v, .memory = &m, .policy = &policy, .vacancy = 5 * SEC, .now = 100 * SEC};
}

static enum election_wait after(usec_t time)
{
    look.now += time;
    (void)election_step(&e, &look);
    return e.wait;
}

static int served(void)
{
    static const struct topology none;
    struct decision own;
    (void)after(0);
    decide(&v, &m, &policy, AUTHORITY_HELD, &none, look.now, &own);
    return election_served(&e, &look, &own);
}

static void texts(void **state)
{
    (void)state;
    char name[LEADER_NAME_MAX];
    struct leader_info l = {.claim = leader_info_claim(3, UINT64_MAX),
                            .activity = LEADER_CHANGES,
                            .maintenance = 3,
                            .safe = true,
                            .pid = 4194304};
    leader_info_set_host(&l, "a-host-with-a-name-that-does-not-fit.example.org");
    leader_info_name(&l, name);
    const struct leader_info read = leader_info_parse(name);
    assert_true(read.claim == l.claim && leader_info_same_process(&read, &l));
    assert_true(read.activity == LEADER_CHANGES && read.maintenance == 3 && read.safe);
    assert_int_equal(leader_info_term(read.claim), 3);
    assert_string_equal(leader_info_parse("tanist-leader 000001000002 s0 7 db1 ::1").addr, "::1");
    leader_info_set_host(&l, "db 1");
    assert_string_equal(l.host, "db");
    const char *const bad[] = {NULL, "", "tanist-leader 1 s0 7 h", "tanist-leader 000001000002",
                               "tanist-leader 000001000002 x0 7 h"};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(leader_info_parse(bad[i]).claim, 0);
}

static void takeover_needs_the_record_on_k_standbys(void **state)
{
    (void)state;
    set_up(ELECTION_FOLLOWER, 5, 2);
    v.nodes[0].obs.leader = other(4);
    assert_int_equal(after(0), ELECTION_WAIT_LEADER);
    v.nodes[0].obs.leader = (struct leader_info){0};
    assert_int_equal(after(60 * SEC), ELECTION_WAIT_VACANCY);
    coreview_down(&v, 0, look.now);
    assert_int_equal(after(60 * SEC), ELECTION_WAIT_PRIMARY);
    coreview_ok(&v, 0, look.now);
    assert_int_equal(after(0), ELECTION_WAIT_VACANCY);
    assert_int_equal(after(5 * SEC), ELECTION_WAIT_RECORD);
    assert_int_equal(leader_info_term(e.self.claim), 5);
    assert_true(election_lacks_record(&e, &v, 0));

    for (int i = 0; i < 3; i++)
        v.nodes[i].obs.leader_record = e.self.claim;
    /* A failover may have detached and probed it before it replayed the record. */
    coreview_unfollow(&v, 2);
    assert_int_equal(after(0), ELECTION_WAIT_RECORD);
    v.nodes[3].obs.leader_record = e.self.claim;
    assert_int_equal(election_step(&e, &look), 0);
    assert_int_equal(e.role, ELECTION_LEADER);

    char text[QUORUM_TEXT_MAX];
    election_inherit(&m, &v, &policy, 0);
    quorum_text(m.quorum.secret, quorum_newest(&m.quorum), text);
    assert_string_equal(text, v.nodes[0].obs.synchronous_standby_names);
    assert_false(quorum_revoked(&m.quorum, &v, UINT64_MAX));
}

static void follower_lets_another_candidate_win(void **state)
{
    (void)state;
    set_up(ELECTION_FOLLOWER, 3, 1);
    assert_int_equal(after(0), ELECTION_WAIT_VACANCY);
    v.nodes[0].obs.leader_record = other(3).claim;
    assert_int_equal(after(5 * SEC), ELECTION_WAIT_VACANCY);
    /* That candidate has died. */
    assert_int_equal(after(5 * SEC), ELECTION_WAIT_RECORD);
    assert_int_equal(leader_info_term(e.self.claim), 4);
}

static void no_takeover_beside_a_lone_primary(void **state)
{
    (void)state;
    set_up(ELECTION_FOLLOWER, 2, 1);
    coreview_down(&v, 1, look.now);
    (void)after(0);
    assert_int_equal(after(60 * SEC), ELECTION_WAIT_STANDBYS);
    assert_int_equal(e.self.claim, 0);
    v.nodes[1].drained = true;
    assert_int_equal(after(0), ELECTION_WAIT_RECORD);
}

static void new_state_dir_gives_way_only_to_a_session(void **state)
{
    (void)state;
    set_up(ELECTION_LEADER, 2, 1);
    m = (struct decide_memory){0};
    coreview_down(&v, 1, look.now);
    assert_int_equal(after(0), ELECTION_WAIT_NONE);
    assert_int_equal(leader_info_term(e.self.claim), 1);
    v.nodes[0].obs.leader_record = other(4).claim;
    assert_int_equal(after(0), ELECTION_WAIT_NONE);
    assert_int_equal(leader_info_term(e.self.claim), 5);
    assert_int_equal(e.role, ELECTION_LEADER);
    v.nodes[0].obs.leader = other(4);
    assert_int_equal(after(0), ELECTION_WAIT_LEADER);
    assert_int_equal(served(), 0);

    /* The first tanist of a cluster writes no record. */
    set_up(ELECTION_LEADER, 2, 1);
    m = (struct decide_memory){0};
    v.nodes[0].obs.synchronous_standby_names[0] = '\0';
    assert_int_equal(after(0), ELECTION_WAIT_NONE);
    assert_false(election_lacks_record(&e, &v, 0));
}

static void leader_stays_until_it_is_replaced(void **state)
{
    (void)state;
    set_up(ELECTION_LEADER, 3, 1);
    coreview_down(&v, 0, look.now);
    (void)after(60 * SEC);
    assert_int_equal(e.role, ELECTION_LEADER);
    v.nodes[2].obs.leader_record = other(1).claim;
    assert_int_equal(after(0), ELECTION_WAIT_PRIMARY);

    /* The record on a deposed primary is void. */
    set_up(ELECTION_LEADER, 3, 1);
    coreview_primary(&v, 1, 2, 2000);
    decide_remember_primary(&m, "pg2", 2, 2000);
    v.nodes[0].obs.leader_record = other(1).claim;
    v.nodes[0].obs.leader = other(1);
    (void)after(0);
    assert_int_equal(e.role, ELECTION_LEADER);

    /* Its writer gives way to the newer timeline, whatever the terms. */
    set_up(ELECTION_LEADER, 3, 1);
    e.self.claim = leader_info_claim(1, 5);
    coreview_primary(&v, 1, 2, 2000);
    v.nodes[1].obs.leader = other(0);
    assert_int_equal(after(0), ELECTION_WAIT_LEADER);
}

static void session_with_our_own_claim(void **state)
{
    (void)state;
    set_up(ELECTION_LEADER, 3, 1);
    v.nodes[0].obs.leader = other(0);
    v.nodes[0].obs.leader.claim = e.self.claim;
    v.nodes[0].clock_asked = look.now;
    (void)after(0);
    assert_int_equal(e.role, ELECTION_LEADER);
    look.sole_since = look.now - 1;
    assert_int_equal(after(0), ELECTION_WAIT_LEADER);
}

static void follower_serves_what_the_leader_does(void **state)
{
    (void)state;
    set_up(ELECTION_FOLLOWER, 3, 1);
    v.nodes[0].obs.leader = other(0);
    assert_int_equal(served(), 0);
    v.nodes[0].obs.leader.activity = LEADER_HOLDS;
    assert_int_equal(served(), TOPO_NO_WRITER);
    v.nodes[0].obs.leader = other(0);
    assert_int_equal(served(), 0);

    /* Without a leader it goes on, but not with a postmaster that nobody has compared. */
    v.nodes[0].obs.leader = (struct leader_info){0};
    assert_int_equal(served(), 0);
    v.nodes[0].obs.postmaster_start++;
    assert_int_equal(served(), TOPO_NO_WRITER);

    /* A copy that the replicas ignore changes nothing. A session may linger on a deposed primary. */
    v.nodes[0].obs.leader = other(0);
    coreview_primary(&v, 1, 2, 2000);
    assert_int_equal(served(), 0);
    coreview_replica(&v, 2, 1, 2000, 2000);
    assert_int_equal(served(), TOPO_NO_WRITER);
    v.nodes[1].obs.leader = other(0);
    assert_int_equal(served(), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts),
        cmocka_unit_test(takeover_needs_the_record_on_k_standbys),
        cmocka_unit_test(follower_lets_another_candidate_win),
        cmocka_unit_test(no_takeover_beside_a_lone_primary),
        cmocka_unit_test(new_state_dir_gives_way_only_to_a_session),
        cmocka_unit_test(leader_stays_until_it_is_replaced),
        cmocka_unit_test(session_with_our_own_claim),
        cmocka_unit_test(follower_serves_what_the_leader_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
