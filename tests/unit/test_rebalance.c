#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/balance.h"
#include "proxy/core/route/rebalance.h"

static void test_groups(void **state)
{
    (void)state;
    struct rebalance_pace t = {0};
    const usec_t now = USEC_PER_SEC;
    assert_false(rebalance_is_due(&t, now - REBALANCE_GAP, now)); /* it has chosen only just */
    assert_true(rebalance_is_due(&t, 0, now));
    rebalance_begin(&t, now);
    assert_true(rebalance_is_due(&t, 0, now + REBALANCE_GROUP));
    rebalance_begin(&t, now + REBALANCE_GROUP);
    assert_false(rebalance_is_due(&t, 0, now + REBALANCE_GROUP + 1));
    assert_false(rebalance_is_due(&t, 0, now + REBALANCE_GAP));
    assert_true(rebalance_is_due(&t, 0, now + REBALANCE_GAP + 1));
}

enum { SESSIONS_MAX = 64, NODES_MAX = 4 };

/* Sessions that never pause, 10,000 reads in a second together: bound to their nodes until they rebalance. */
struct bound {
    int sessions, nodes;
    uint32_t weight[NODES_MAX];
    bool together; /* they begin on one node: the others are new */
    double off;    /* so far from its share may a node be after 100,000 reads */
};

struct session {
    int node;
    usec_t end, chosen_at;
    uint32_t reads; /* since then */
    bool rebalancing;
};

static int first_to_end(const struct session *s, int n)
{
    int next = 0;
    for (int i = 1; i < n; i++)
        if (s[i].end < s[next].end)
            next = i;
    return next;
}

static void run_bound(const struct bound *b, double share[NODES_MAX])
{
    enum { READS = 100000, SAMPLE = 1500 };
    const struct balance_rules rules = {.policy = BALANCE_LEAST_BUSY};
    struct balance_state st = {0};
    struct balance_load loads[NODES_MAX] = {{0}};
    struct session sessions[SESSIONS_MAX] = {{0}};
    struct rebalance_pace pace = {0};
    struct prng rng;
    int counts[NODES_MAX] = {0};
    prng_init(&rng, (uint64_t)b->sessions);
    for (int i = 0; i < b->nodes; i++)
        loads[i] = (struct balance_load){.eligible = true, .weight = b->weight[i] * BALANCE_UNIT};
    for (int i = 0; i < b->sessions; i++) {
        sessions[i].node = b->together ? 0 : balance_pick(&rules, loads, b->nodes, &st, &rng);
        loads[sessions[i].node].in_flight++;
    }
    for (int n = 0; n < READS;) {
        struct session *s = &sessions[first_to_end(sessions, b->sessions)];
        const usec_t now = s->end;
        if (s->rebalancing) {
            s->node = balance_pick(&rules, loads, b->nodes, &st, &rng);
            s->rebalancing = false;
        } else {
            counts[s->node]++;
            n++;
            s->reads++;
            loads[s->node].in_flight--;
            const bool may = rebalance_is_due(&pace, s->chosen_at, now);
            const struct balance_stay stay = {s->node, s->reads};
            if (may) {
                s->chosen_at = now;
                s->reads = 0;
            }
            if (may && balance_leaves(&rules, loads, b->nodes, &st, stay)) {
                rebalance_begin(&pace, now);
                s->rebalancing = true;
                s->end = now + SAMPLE;
                continue;
            }
            balance_charge(&st, s->node, loads[s->node].weight);
        }
        loads[s->node].in_flight++;
        s->end = now + 1 + prng_below(&rng, (uint32_t)b->sessions * 200);
    }
    for (int i = 0; i < b->nodes; i++)
        share[i] = (double)counts[i] / READS;
}

static void test_shares_of_bound_sessions(void **state)
{
    (void)state;
    static const struct bound rows[] = {
        {1, 2, {1, 1}, false, 0.02},       {2, 2, {1, 1}, false, 0.005},
        {3, 2, {1, 1}, false, 0.005},      {16, 2, {1, 1}, false, 0.005},
        {16, 2, {1, 1}, true, 0.005},      {4, 4, {1, 1, 1, 1}, false, 0.005},
        {8, 4, {1, 1, 1, 1}, true, 0.005}, {64, 4, {1, 1, 1, 1}, false, 0.005},
        {64, 4, {1, 1, 1, 1}, true, 0.03}, {4, 3, {1, 2, 4}, false, 0.005},
        {16, 3, {1, 2, 4}, false, 0.005},
    };
    for (size_t r = 0; r < sizeof(rows) / sizeof(rows[0]); r++) {
        const struct bound *b = &rows[r];
        double share[NODES_MAX];
        unsigned sum = 0;
        run_bound(b, share);
        for (int k = 0; k < b->nodes; k++)
            sum += b->weight[k];
        for (int k = 0; k < b->nodes; k++) {
            const double want = (double)b->weight[k] / sum;
            if (share[k] < want - b->off || share[k] > want + b->off)
                fail_msg("row %zu: node %d has %.4f of the reads, not %.4f", r, k, share[k], want);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_groups),
        cmocka_unit_test(test_shares_of_bound_sessions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
