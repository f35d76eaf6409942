/* Which routing rule applies, and which can never apply. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "route_steps.h"
#include "proxy/core/route/rules.h"
#include "replication/base/attrs.h"

#define A "000000000000000a"
#define B "000000000000000B"

static struct rule_set indexed(struct rule *rules, size_t n)
{
    struct rule_set set = {.rules = rules, .n = (int)n};
    set.n_slots = rules_count_slots(&set);
    set.slots = calloc(set.n_slots + 1, sizeof(*set.slots));
    assert_non_null(set.slots);
    rules_index(&set);
    return set;
}

static int match(const struct rule_set *set, const struct rule_session *s, uint64_t id)
{
    uint64_t candidates[RULES_MAX / 64];
    const int own = rules_resolve(set, s, candidates);
    const int named = rules_find(set, candidates, id);
    return named != RULE_NONE ? named : own;
}

static void test_first_match(void **state)
{
    (void)state;
    static struct rule rules[] = {
        {.statement = A, .user = "ann"},
        {.user = "bob, cy", .database = "shop"},
        {.statement = A ", " B},
        {.application_name = "job*, PostgreSQL JDBC Driver"},
        {.client_address = "10.1.0.0/16, fd00::/8, unix"},
        {.listener = "reports"},
    };
    static const struct {
        struct rule_session session;
        uint64_t id;
        int rule;
    } rows[] = {
        {{"shop", "ann", "", "main", "127.0.0.1"}, 0xa, 0},
        {{"shop", "ann", "", "main", "127.0.0.1"}, 0xb, 2},
        {{"shop", "ann", "", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "cy", "", "main", "127.0.0.1"}, 0xa, 1},
        {{"blog", "cy", "", "main", "127.0.0.1"}, 0xa, 2},
        {{"blog", "cy", "", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "bo", "", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "bobby", "", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "Bob", "", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "dan", "job", "main", "127.0.0.1"}, 0xc, 3},
        {{"shop", "dan", "job 17", "main", "127.0.0.1"}, 0xb, 2},
        {{"shop", "dan", "jo", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "dan", "*", "main", "127.0.0.1"}, 0xc, RULE_NONE},
        {{"shop", "dan", "PostgreSQL JDBC Driver", "main", "127.0.0.1"}, 0xc, 3},
        {{"shop", "dan", "", "reports", "10.1.255.3"}, 0xc, 4},
        {{"shop", "dan", "", "main", "::ffff:10.1.0.3"}, 0xc, 4},
        {{"shop", "dan", "", "main", "fd12::1"}, 0xc, 4},
        {{"shop", "dan", "", "main", "unix"}, 0xc, 4},
        {{"shop", "dan", "", "reports", "10.2.0.1"}, 0xc, 5},
        {{"shop", "dan", "", "", ""}, 0xc, RULE_NONE},
    };
    struct rule_set set = indexed(rules, ARRAY_LEN(rules));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (match(&set, &rows[i].session, rows[i].id) != rows[i].rule)
            fail_msg("row %zu", i);
    free(set.slots);
}

static void test_shadows(void **state)
{
    (void)state;
    static struct {
        struct rule rules[2];
        bool shadowed;
    } rows[] = {
        {{{.user = ""}, {.user = "a"}}, true},
        {{{.user = "a"}, {.user = ""}}, false},
        {{{.user = "*"}, {.database = "d"}}, true},
        {{{.user = "a, b"}, {.user = "b", .database = "d"}}, true},
        {{{.user = "a", .database = "d"}, {.user = "a"}}, false},
        {{{.user = "a"}, {.user = "a, b"}}, false},
        {{{.application_name = "job*"}, {.application_name = "job1, jobs*"}}, true},
        {{{.application_name = "job"}, {.application_name = "job*"}}, false},
        {{{.application_name = "jobs*"}, {.application_name = "job*"}}, false},
        {{{.client_address = "10.0.0.0/8"}, {.client_address = "10.1.0.0/16, 10.0.0.1"}}, true},
        {{{.client_address = "10.0.0.0/16"}, {.client_address = "10.0.0.0/8"}}, false},
        {{{.client_address = "::/0"}, {.client_address = "unix"}}, false},
        {{{.listener = "a"}, {.listener = "a", .statement = A}}, true},
        {{{.statement = A}, {.user = ""}}, false},
        {{{.statement = A "," B}, {.statement = B, .user = "a"}}, true},
        {{{.statement = A}, {.statement = A "," B}}, false},
        {{{.statement = A, .user = "a"}, {.statement = A}}, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        free(indexed(rows[i].rules, 2).slots);
        assert_int_equal(rows[i].rules[0].shadowed_by, RULE_NONE);
        if (rows[i].rules[1].shadowed_by != (rows[i].shadowed ? 0 : RULE_NONE))
            fail_msg("row %zu", i);
    }
}

static size_t longest_search(const struct rule_set *set)
{
    size_t longest = 0, run = 0;
    for (size_t i = 0; i < 2 * set->n_slots; i++) {
        run = set->slots[i % set->n_slots].rules ? run + 1 : 0;
        longest = run > longest ? run : longest;
    }
    return longest;
}

/* Each rule names its own statement, and one that all share, for its own user. */
static void test_many_rules(void **state)
{
    (void)state;
    static struct rule rules[RULES_MAX];
    for (int i = 0; i < RULES_MAX; i++) {
        snprintf(rules[i].user, sizeof(rules[i].user), "u%d", i);
        snprintf(rules[i].statement, sizeof(rules[i].statement), "%016x, " A, 100 + i);
    }
    struct rule_set set = indexed(rules, RULES_MAX);
    for (int i = 0; i < RULES_MAX; i += 89) {
        const struct rule_session s = {"d", rules[i].user, "", "main", "unix"};
        assert_int_equal(match(&set, &s, 100U + (unsigned)i), i);
        assert_int_equal(match(&set, &s, 0xa), i);
        assert_int_equal(match(&set, &s, 101U + (unsigned)i), RULE_NONE);
    }
    assert_in_range(longest_search(&set), 1, 2 * RULES_MAX / 64);
    free(set.slots);
}

/* Node 0 is the primary, 1 is in the preferred group, 2 in the second, 3 in neither. */
static void test_preferences(void **state)
{
    (void)state;
    enum { WAIT = -1, FLOOR = 100 };
    static const struct {
        uint64_t behind, far, down, full;
        bool write;
        int node;
    } rows[] = {
        {.node = 1},
        {.write = true, .node = 0},
        {.down = 0x2, .node = 2},
        {.full = 0x2, .node = 2},
        {.behind = 0x2, .node = WAIT},
        {.behind = 0x2, .far = 0x2, .node = 2},
        {.behind = 0x6, .far = 0x6, .node = 0},
        {.down = 0x6, .node = 0},
    };
    static const struct rule rule = {.groups = "a, b", .preferences = {2, 1}, .n_preferences = 2};
    static const uint64_t group_nodes[RULE_GROUPS_MAX] = {0x9, 0x4, 0x2};
    static const uint32_t in_flight[TOPO_NODES_MAX];
    static struct topology t = {.n_nodes = 4, .timeline = 1};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness floor = {.lsn = FLOOR, .timeline = 1};
        struct balance_state balance = {0};
        struct prng prng;
        prng_init(&prng, i);
        for (int n = 0; n < t.n_nodes; n++)
            t.nodes[n] =
                (struct topo_node){.role = n ? ROLE_REPLICA : ROLE_PRIMARY,
                                   .weight = 1,
                                   .timeline = 1,
                                   .unreadable = rows[i].down >> n & 1 ? READ_DOWN : READ_OK,
                                   .replay_lsn = FLOOR - (rows[i].behind >> n & 1),
                                   .lag_known = true,
                                   .lag = rows[i].far >> n & 1 ? USEC_PER_SEC : 0};
        const struct route_out out = route_decide(
            &(struct route_steps){.nodes.topo = &t,
                                  .batch.session = &floor,
                                  .batch.read = !rows[i].write,
                                  .batch.split = true,
                                  .batch.level = CONSISTENCY_SESSION,
                                  .nodes.time.for_replica = true,
                                  .nodes.time.wait = USEC_PER_MS,
                                  .nodes.full = rows[i].full,
                                  .nodes.scope.when_no_replica = 1,
                                  .nodes.scope.excluded = ~rules_nodes(&rule, group_nodes),
                                  .nodes.scope.groups = rule.preferences,
                                  .nodes.scope.n_groups = rule.n_preferences,
                                  .nodes.scope.group_nodes = group_nodes,
                                  .loads.rules = {.policy = BALANCE_ROUND_ROBIN},
                                  .loads.in_flight = in_flight,
                                  .loads.state = &balance,
                                  .loads.prng = &prng});
        if (out.node != rows[i].node || out.kind != (out.node == WAIT ? ROUTE_WAIT : ROUTE_TO_NODE))
            fail_msg("row %zu: node %d", i, out.node);
    }
}

static void test_ids(void **state)
{
    (void)state;
    uint64_t id;
    assert_true(rules_parse_id(slice_of("fFffffffffffff01"), &id));
    assert_int_equal(id, UINT64_C(0xffffffffffffff01));
    assert_false(rules_parse_id(slice_of("a"), &id));
    assert_false(rules_parse_id(slice_of(A "0"), &id));
    assert_false(rules_parse_id(slice_of("000000000000000g"), &id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_first_match), cmocka_unit_test(test_shadows),
        cmocka_unit_test(test_many_rules), cmocka_unit_test(test_preferences),
        cmocka_unit_test(test_ids)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
