/* The division of a node's connections among processes: tables and short stories. tests/sim/shares.c has the random runs. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/node_share.h"
#include "replication/base/attrs.h"

enum { MEMBERS = 3, SETTLE_ROUNDS = 30 };

static void test_capacity(void **state)
{
    (void)state;
    static const struct {
        int connections_max, headroom, unpooled, capacity;
    } rows[] = {
        {47, 5, 0, 42},   {47, 5, 9, 33},   {47, 0, 9, 38},
        {97, 50, 30, 47}, {97, 50, 60, 32}, {47, 5, 47, 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct node_claims c = {.connections_max = rows[i].connections_max,
                                      .headroom = rows[i].headroom};
        assert_int_equal(node_share_capacity(&c, rows[i].unpooled), rows[i].capacity);
    }
}

static void test_divide(void **state)
{
    (void)state;
    static const struct {
        int capacity, wanted[3], open[3], parts[3];
    } rows[] = {
        /* All are idle, or all are busy. */
        {33, {0, 0, 0}, {0, 0, 0}, {8, 8, 8}},
        {34, {90, 20, 50}, {30, 2, 2}, {12, 11, 11}},
        /* One busy member gets most of the node, also from the idle connections of others. */
        {33, {90, 0, 0}, {11, 0, 0}, {29, 2, 2}},
        {33, {0, 0, 20}, {15, 15, 2}, {7, 6, 20}},
        /* A small wish is met, and the others share the rest. */
        {33, {90, 5, 90}, {29, 2, 2}, {14, 5, 14}},
        /* Idle connections stay while nobody needs their place. */
        {33, {0, 0, 0}, {26, 0, 0}, {26, 2, 2}},
        {2, {5, 5, 5}, {1, 1, 1}, {1, 1, 0}},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct node_claims c = {.n_claims = 3};
        int parts[NODE_SHARE_MEMBERS_MAX];
        for (int k = 0; k < 3; k++)
            c.claims[k] = (struct node_claim){.open = rows[i].open[k], .wanted = rows[i].wanted[k]};
        node_share_divide(&c, rows[i].capacity, parts);
        for (int k = 0; k < 3; k++)
            assert_int_equal(parts[k], rows[i].parts[k]);
    }
}

/* A member opens 20 connections between its claim and our claim query. */
static void test_one_wrong_count_changes_nothing(void **state)
{
    (void)state;
    struct node_share s = node_share_begin(40);
    struct node_claims c = {.connections_max = 97, .headroom = 5, .backends = 66, .n_claims = 2};
    c.claims[0] = (struct node_claim){.reserved = 43, .open = 40, .wanted = 90};
    c.claims[1] = (struct node_claim){.reserved = 43, .open = 20, .wanted = 90};
    node_share_decide(&s, &c);
    assert_int_equal(s.limit, 43);
    c.backends += 20;
    node_share_decide(&s, &c);
    assert_int_equal(s.limit, 43);
    for (int i = 1; i < NODE_SHARE_SAMPLES; i++)
        node_share_decide(&s, &c);
    assert_int_equal(s.limit, 33);
}

/* The node shows 12 backends of other programs, and none of the logins. */
static void test_slow_logins_hide_no_backends(void **state)
{
    (void)state;
    struct node_share s = node_share_begin(0);
    struct node_claims c = {.connections_max = 47, .headroom = 5, .backends = 12, .n_claims = 1};
    for (int i = 0; i < SETTLE_ROUNDS; i++) {
        c.claims[0] = node_share_claim(
            &s, (struct node_use){.open = s.limit, .logins = s.limit, .wanted = 90});
        node_share_decide(&s, &c);
    }
    assert_int_equal(s.limit, 30);
}

struct member {
    enum { ABSENT = 0, ANNOUNCES, READS } phase;
    struct node_share share;
    struct node_claim claim;
    int open, wanted;
};

struct model {
    int connections_max, headroom, unpooled;
    struct member members[MEMBERS];
};

static struct node_claims claims_of(const struct model *m, const struct member *own)
{
    struct node_claims c = {
        .connections_max = m->connections_max, .headroom = m->headroom, .backends = m->unpooled};
    for (const struct member *k = m->members; k < m->members + MEMBERS; k++) {
        if (k->phase == ABSENT)
            continue;
        if (k == own)
            c.own = c.n_claims;
        c.claims[c.n_claims++] = k->claim;
        c.backends += k->open;
    }
    return c;
}

/* Other members may act between a claim and the claim query that follows it. */
static void exchange(const struct model *m, struct member *k)
{
    if (k->phase == READS) {
        const struct node_claims c = claims_of(m, k);
        node_share_decide(&k->share, &c);
        assert_in_range(k->share.limit, 1, k->claim.reserved);
        k->phase = ANNOUNCES;
    } else {
        k->claim =
            node_share_claim(&k->share, (struct node_use){.open = k->open, .wanted = k->wanted});
        k->phase = READS;
    }
}

/* The pools keep idle connections as long as the limit allows. */
static void run_pools(struct member *k)
{
    k->open = k->wanted > k->open ? k->wanted : k->open;
    k->open = k->open > k->share.limit ? k->share.limit : k->open;
}

/* A member may always have one connection, so only what exceeds that is counted. */
static void check_sum(const struct model *m)
{
    int sum = 0;
    for (const struct member *k = m->members; k < m->members + MEMBERS; k++) {
        const int most = k->open > k->share.limit ? k->open : k->share.limit;
        sum += k->phase != ABSENT && most > 1 ? most : 0;
    }
    assert_in_range(sum, 0, m->connections_max - m->headroom);
}

static void run_rounds(struct model *m, int rounds)
{
    for (int round = 0; round < rounds; round++)
        for (struct member *k = m->members; k < m->members + MEMBERS; k++) {
            if (k->phase == ABSENT)
                continue;
            if (k->phase == ANNOUNCES)
                exchange(m, k);
            exchange(m, k);
            run_pools(k);
            check_sum(m);
        }
}

static void test_busy_member_gives_back(void **state)
{
    (void)state;
    struct model m = {.connections_max = 47, .headroom = 5, .unpooled = 9};
    for (int i = 0; i < 3; i++)
        m.members[i] = (struct member){.phase = ANNOUNCES, .share = node_share_begin(0)};
    m.members[0].wanted = 100;
    run_rounds(&m, SETTLE_ROUNDS);
    assert_int_equal(m.members[0].open, 29);
    m.members[1].wanted = m.members[2].wanted = 100;
    run_rounds(&m, 2);
    assert_int_equal(m.members[0].open, 11);
    run_rounds(&m, NODE_SHARE_SAMPLES);
    for (int i = 0; i < 3; i++)
        assert_int_equal(m.members[i].open, 11);
}

/* The new process of a restart gets all clients at once. */
static void test_newcomer_need_not_wait(void **state)
{
    (void)state;
    struct model m = {.connections_max = 97, .headroom = 5, .unpooled = 6};
    m.members[0] = (struct member){.phase = ANNOUNCES, .share = node_share_begin(0), .wanted = 20};
    run_rounds(&m, SETTLE_ROUNDS);
    m.members[1] = (struct member){.phase = ANNOUNCES, .share = node_share_begin(0)};
    for (int i = 0; i < 4; i++)
        exchange(&m, &m.members[1]);
    assert_true(m.members[1].share.limit >= 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_capacity),
        cmocka_unit_test(test_divide),
        cmocka_unit_test(test_one_wrong_count_changes_nothing),
        cmocka_unit_test(test_slow_logins_hide_no_backends),
        cmocka_unit_test(test_newcomer_need_not_wait),
        cmocka_unit_test(test_busy_member_gives_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
