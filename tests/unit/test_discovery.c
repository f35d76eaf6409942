/* Addresses of a name that come and go, and the decisions about found nodes. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/core/decide/discovery.h"
#include "coreview.h"

#define SEC USEC_PER_SEC
#define A   "10.0.1.1"
#define B   "10.0.1.2"
#define C   "fd00::2"
#define ANSWER(times, ...) \
    answer(times, (const char *[]){__VA_ARGS__}, (int)ARRAY_LEN(((const char *[]){__VA_ARGS__})))

static struct view v;
static struct discovery names;
static struct discovery_facts facts;
static struct decide_memory m;
static struct decide_policy p;
static struct topology prev, next;
static struct decision d;

/* `configured` nodes pg1.., of which pg1 is the announced primary, and a section `ro` without an answer. */
static void world(int configured)
{
    coreview_make(&v, configured, 10 * SEC);
    m = configured ? coreview_memory() : (struct decide_memory){0};
    names = (struct discovery){.section = "ro", .port = 5432};
    facts = (struct discovery_facts){
        .view = &v, .primary = m.writer, .system_identifier = COREVIEW_SYSID, .now = 10 * SEC};
    decide_policy_default(&p);
    p.mode = FAILOVER_AUTOMATIC;
    memset(&prev, 0, sizeof(prev));
}

static int node_at(const char *addr)
{
    char name[TOPO_NAME_MAX];
    snprintf(name, sizeof(name), "ro@%s", addr);
    return view_find(&v, name);
}

/* As cluster_discover.c. A new node answers as a replica that has everything. */
static void apply(void)
{
    for (int i = 0; i < names.n; i++) {
        const struct found e = names.addrs[i];
        const enum found_state to = discovery_judge(&names, i, &facts).state;
        const bool is_node = to == FOUND_NODE || to == FOUND_LEAVING;
        int node = view_find(&v, e.name);
        if (to != e.state)
            discovery_move(&names, i, to, &facts);
        if (is_node && node < 0) {
            node = view_add_node(&v, e.name);
            v.nodes[node].found = true;
            v.nodes[node].obs.system_identifier = COREVIEW_SYSID;
            v.nodes[node].obs.server_version_num = 150000;
            str_copy(v.nodes[node].addr, sizeof(v.nodes[0].addr), discovery_address("ro", e.name));
            coreview_ok(&v, node, facts.now);
            coreview_replica(&v, node, node ? 0 : -1, 1000, 1000);
        }
        if (is_node)
            v.nodes[node].leaving = to == FOUND_LEAVING;
        else if (node >= 0)
            view_remove_node(&v, node);
        i -= to == FOUND_GONE;
    }
}

static void answer(int times, const char *const *addrs, int n)
{
    for (int i = 0; i < times; i++) {
        facts.now += SEC;
        discovery_answer(&names, addrs, n, facts.now);
        apply();
    }
}

static void wait_for(usec_t time)
{
    facts.now += time;
    apply();
}

static bool serves(const char *addr)
{
    return node_at(addr) >= 0 && !v.nodes[node_at(addr)].leaving;
}

static void publish(int primary)
{
    const struct decide_publish what = {.writer = primary, .now = facts.now};
    (void)decide_topology(&v, &m, &prev, &what, &next);
    decide_remember(&m, &next);
    prev = next;
}

static void expect(enum decide_verdict verdict, int primary)
{
    v.follows = p.mode == FAILOVER_FOLLOW;
    v.drained = true;
    decide(&v, &m, &p, AUTHORITY_HELD, &prev, facts.now, &d);
    assert_string_equal(decide_verdict_name(d.verdict), decide_verdict_name(verdict));
    assert_int_equal(d.writer, primary);
}

/* ---- coming and going ---- */

static void node_names(void **state)
{
    (void)state;
    assert_string_equal(discovery_address("ro", "ro@" C), C);
    static const char *const others[] = {"ro", "ro@", "r@" A, "row@" A, "ro@db.example", ""};
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_null(discovery_address("ro", others[i]));
}

static void leaves_then_goes(void **state)
{
    (void)state;
    world(1);
    ANSWER(1, A, B);
    ANSWER(DISCOVERY_MISSES - 1, B);
    assert_true(serves(A));
    ANSWER(1, B);
    assert_true(v.nodes[node_at(A)].leaving);
    ANSWER(1, A, B);
    assert_true(serves(A));
    ANSWER(DISCOVERY_MISSES, B);
    wait_for(DISCOVERY_KEEP - 1);
    assert_int_equal(node_at(A), 1);
    wait_for(1);
    assert_int_equal(node_at(A), -1);
    assert_int_equal(node_at(B), 1);
    assert_int_equal(names.n, 1);
}

static void drained_stays_while_it_answers(void **state)
{
    (void)state;
    world(1);
    ANSWER(1, A, B);
    v.nodes[node_at(A)].drained = true;
    ANSWER(1000, B);
    coreview_down(&v, node_at(A), facts.now);
    wait_for(0);
    assert_int_equal(node_at(A), -1);
}

static void answers_in_turn(void **state)
{
    (void)state;
    world(1);
    ANSWER(5, A);
    ANSWER(5, B);
    ANSWER(DISCOVERY_MISSES_REPLACED - 6, C);
    assert_true(serves(A) && serves(B) && serves(C));
    ANSWER(1, C);
    assert_true(!serves(A) && serves(B));
    coreview_down(&v, node_at(B), facts.now);
    wait_for(0);
    assert_int_equal(node_at(B), -1);
}

static void another_host_name_is_no_turn(void **state)
{
    (void)state;
    world(1);
    ANSWER(1, A);
    names.answered = false;
    ANSWER(DISCOVERY_MISSES, B);
    assert_true(!serves(A) && serves(B));
}

static void without_answers(void **state)
{
    (void)state;
    world(1);
    ANSWER(1, A, B, C);
    coreview_down(&v, node_at(B), facts.now);
    v.nodes[node_at(C)].obs.system_identifier = 1;
    ANSWER(1000, A, B, C);
    wait_for(DISCOVERY_KEEP - 1);
    assert_int_equal(v.n_nodes, 4);
    wait_for(1000 * SEC);
    assert_true(serves(A));
    assert_int_equal(v.n_nodes, 2);
}

static void duplicates(void **state)
{
    (void)state;
    world(2);
    str_copy(v.nodes[1].addr, sizeof(v.nodes[1].addr), A);
    ANSWER(1, A, B, C);
    assert_int_equal(node_at(A), -1);
    v.nodes[node_at(B)].server = v.nodes[node_at(C)].server = 7;
    ANSWER(3, A, B, C);
    assert_true(serves(B) && node_at(C) < 0);
    coreview_down(&v, node_at(B), facts.now);
    v.nodes[1].port = 5433;
    wait_for(0);
    assert_true(serves(A) && serves(C));
    /* The primary stays, though the other node is configured. */
    str_copy(m.writer, sizeof(m.writer), "ro@" C);
    v.nodes[node_at(C)].server = v.nodes[node_at(A)].server = v.nodes[0].server = 8;
    wait_for(0);
    assert_true(node_at(A) < 0 && serves(C));
}

static void limit_of_nodes(void **state)
{
    (void)state;
    static char text[2 * DISCOVERY_ADDRS_MAX][16];
    const char *many[ARRAY_LEN(text)];
    for (size_t i = 0; i < ARRAY_LEN(text); i++) {
        snprintf(text[i], sizeof(text[i]), "fd00::1:%zx", i);
        many[i] = text[i];
    }
    world(3);
    answer(1, many, 100);
    assert_int_equal(v.n_nodes, TOPO_NODES_MAX - 1);
    assert_int_equal(names.addrs[99].state, FOUND_NO_PLACE);
    str_copy(m.writer, sizeof(m.writer), "ro@" A);
    assert_non_null(discovery_recall(&names, m.writer, facts.now));
    assert_null(discovery_recall(&names, "pg1", facts.now));
    answer(1000, many, (int)ARRAY_LEN(many));
    assert_int_equal(node_at(A), TOPO_NODES_MAX - 1);
    assert_int_equal(names.n, DISCOVERY_ADDRS_MAX);
}

/* ---- decisions ---- */

static void no_vote_on_the_identifier(void **state)
{
    (void)state;
    world(1);
    m = (struct decide_memory){0};
    ANSWER(1, A, B);
    v.nodes[1].obs.system_identifier = v.nodes[2].obs.system_identifier = 1;
    assert_int_equal(decide_common_identifier(&v), COREVIEW_SYSID);
    publish(TOPO_NO_WRITER);
    assert_int_equal(next.nodes[1].unreadable, READ_UNCHECKED);
    publish(0);
    assert_int_equal(next.nodes[1].unreadable, READ_FOREIGN);
    v.nodes[0].seen = false;
    assert_int_equal(decide_common_identifier(&v), 0);

    world(0);
    ANSWER(1, A, B, C);
    assert_int_equal(decide_common_identifier(&v), COREVIEW_SYSID);
    v.nodes[2].obs.system_identifier = 1;
    assert_int_equal(decide_common_identifier(&v), 0);
}

static void never_promoted(void **state)
{
    (void)state;
    world(1);
    ANSWER(1, A);
    publish(0);
    coreview_unfollow(&v, 1);
    v.nodes[1].obs.has_primary_conninfo = false;
    assert_int_equal(view_ready(&v, 0), 0);
    coreview_down(&v, 0, SEC);
    expect(DECIDE_DOWN_NO_CANDIDATE, TOPO_NO_WRITER);
    assert_int_equal(d.candidates.reason[1], CANDIDATE_FOUND);
}

static void primary_only_in_follow_mode(void **state)
{
    (void)state;
    world(2);
    ANSWER(1, A);
    publish(0);
    coreview_down(&v, 0, SEC);
    coreview_primary(&v, 2, 2, 1000);
    coreview_unfollow(&v, 1);
    publish(TOPO_NO_WRITER);
    p.mode = FAILOVER_MANUAL;
    expect(DECIDE_DOWN_MANUAL, TOPO_NO_WRITER);
    p.mode = FAILOVER_FOLLOW;
    expect(DECIDE_SUCCEEDED, 2);
    publish(2);
    p.mode = FAILOVER_AUTOMATIC;
    expect(DECIDE_FENCED, TOPO_NO_WRITER);
}

static void clients_wait_for_the_first_lookup(void **state)
{
    (void)state;
    world(0);
    p.mode = FAILOVER_FOLLOW;
    v.looking = true;
    expect(DECIDE_NONE, TOPO_NO_WRITER);
    assert_true(d.holding);
}

/* Node 0 was the primary until second 11 at LSN 1000; node 1 is a primary on the same timeline. */
static void second_primary(usec_t since, lsn_t flush)
{
    world(0);
    p.mode = FAILOVER_FOLLOW;
    ANSWER(1, A, B);
    coreview_primary(&v, 0, 1, 1000);
    view_refresh(&v, 0, &(struct lag_policy){0}, facts.now);
    publish(0);
    coreview_down(&v, 0, facts.now);
    publish(TOPO_NO_WRITER);
    coreview_primary(&v, 1, 1, flush);
    v.nodes[1].primary_since = since;
    expect(DECIDE_DOWN_MANUAL, TOPO_NO_WRITER);
    ANSWER(DISCOVERY_MISSES, B);
}

static void primary_at_another_address(void **state)
{
    (void)state;
    second_primary(12 * SEC, 1000);
    expect(DECIDE_SUCCEEDED, 1);
    second_primary(12 * SEC, 999);
    expect(DECIDE_DOWN_MANUAL, TOPO_NO_WRITER);
    second_primary(10 * SEC, 2000);
    expect(DECIDE_DOWN_MANUAL, TOPO_NO_WRITER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(node_names),
        cmocka_unit_test(leaves_then_goes),
        cmocka_unit_test(drained_stays_while_it_answers),
        cmocka_unit_test(answers_in_turn),
        cmocka_unit_test(another_host_name_is_no_turn),
        cmocka_unit_test(without_answers),
        cmocka_unit_test(duplicates),
        cmocka_unit_test(limit_of_nodes),
        cmocka_unit_test(no_vote_on_the_identifier),
        cmocka_unit_test(never_promoted),
        cmocka_unit_test(primary_only_in_follow_mode),
        cmocka_unit_test(clients_wait_for_the_first_lookup),
        cmocka_unit_test(primary_at_another_address),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
