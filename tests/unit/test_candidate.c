/* Candidates: one reason for each rejected node; ranking is a total order (properties over random views). */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/prng.h"
#include "replication/base/str.h"
#include "replication/core/decide/objection.h"
#include "replication/core/decide/promotion_order.h"
#include "coreview.h"

static struct view v;
static struct candidate_list list;

static struct candidate_rules rules(void)
{
    return (struct candidate_rules){.system_identifier = COREVIEW_SYSID,
                                    .timeline = 1,
                                    .writer_lsn = 1000,
                                    .writer = 0,
                                    .named = -1,
                                    .max_lag = 100};
}

static void expect(const struct candidate_rules *r, int node, enum candidate_reason why)
{
    (void)candidate_rank(&v, r, &list);
    assert_int_equal(list.reason[node], why);
    for (int i = 0; i < list.n; i++)
        assert_int_equal(list.order[i] == node && why != CANDIDATE_OK, 0);
}

static void reasons(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 3, 10);
    expect(&r, 0, CANDIDATE_IS_WRITER);
    expect(&r, 1, CANDIDATE_OK);
    r.excluded = 2;
    expect(&r, 1, CANDIDATE_EXCLUDED);
    r = rules();
    r.named = 2;
    expect(&r, 1, CANDIDATE_NOT_NAMED);
    assert_int_equal(candidate_rank(&v, &r, &list), 2);
    r = rules();
    coreview_down(&v, 1, 10);
    expect(&r, 1, CANDIDATE_DOWN);
    v.nodes[1].health.verdict = HEALTH_SUSPECT;
    expect(&r, 1, CANDIDATE_DOWN);
    v.nodes[1].health.verdict = HEALTH_UNKNOWN;
    expect(&r, 1, CANDIDATE_UNKNOWN);
    coreview_ok(&v, 1, 10);
    v.nodes[1].obs.system_identifier = 1;
    expect(&r, 1, CANDIDATE_FOREIGN);
    v.nodes[1].obs.system_identifier = COREVIEW_SYSID;
    v.nodes[1].obs.server_version_num = 120009;
    expect(&r, 1, CANDIDATE_VERSION);
    v.nodes[1].obs.server_version_num = 130000;
    expect(&r, 1, CANDIDATE_OK);
    v.nodes[1].promotable = false;
    expect(&r, 1, CANDIDATE_NOT_PROMOTABLE);
    v.nodes[1].promotable = true;
    v.nodes[1].obs.delayed = true;
    expect(&r, 1, CANDIDATE_DELAYED);
    v.nodes[1].obs.delayed = false;
    v.nodes[1].drained = true;
    expect(&r, 1, CANDIDATE_DRAINED);
    v.nodes[1].drained = false;
    coreview_primary(&v, 1, 2, 1000);
    expect(&r, 1, CANDIDATE_NOT_REPLICA);
}

static void refilling(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 2, 10);
    coreview_replica(&v, 1, 0, 900, 900);
    expect(&r, 1, CANDIDATE_OK);
    const struct observation was = v.nodes[1].obs;
    v.nodes[1].obs.replay_lsn = was.receive_lsn + 1;
    expect(&r, 1, CANDIDATE_REFILLING);
    v.nodes[1].obs.restores = true; /* from the archive */
    expect(&r, 1, CANDIDATE_OK);
    v.nodes[1].obs.restores = false;
    v.nodes[1].obs.segment_size = 1024;
    expect(&r, 1, CANDIDATE_REFILLING);
    v.nodes[1].obs.replay_lsn = 1024; /* a WAL switch */
    expect(&r, 1, CANDIDATE_OK);
    v.nodes[1].obs.replay_lsn = was.receive_lsn + 1;
    v.nodes[1].obs.receive_lsn = 0; /* it never streamed since its start */
    expect(&r, 1, CANDIDATE_OK);
}

static void lag_bound(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 2, 10);
    coreview_replica(&v, 1, 0, 900, 1);
    expect(&r, 1, CANDIDATE_OK); /* received counts, exactly max_lag behind */
    assert_true(list.missing[1] == 100);
    coreview_replica(&v, 1, 0, 899, 899);
    expect(&r, 1, CANDIDATE_LAG);
    assert_int_equal(candidate_rank(&v, &r, &list), -1);
    r.accept_loss = true;
    expect(&r, 1, CANDIDATE_LAG);
    r.force = true;
    expect(&r, 1, CANDIDATE_OK);
    r.accept_loss = r.force = false;
    r.will_catch_up = true;
    expect(&r, 1, CANDIDATE_OK);
    r.will_catch_up = false;
    r.writer_lsn = 0; /* nothing known to be lost */
    expect(&r, 1, CANDIDATE_OK);
}

static void lineage(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 3, 10);
    r.timeline = 3;
    expect(&r, 1, CANDIDATE_TIMELINE);
    v.lineage = (struct timeline_history){.timeline = 3, .n = 1, .forks = {{1, 1000}}};
    expect(&r, 1, CANDIDATE_TIMELINE); /* it could follow, but would take a number that is taken */
    v.nodes[2].timeline = 3;
    assert_int_equal(candidate_rank(&v, &r, &list), 2);
    r.timeline = 1; /* somebody was promoted behind our back, and a replica followed him */
    expect(&r, 1, CANDIDATE_TIMELINE);
    expect(&r, 2, CANDIDATE_FORKED);
    v.nodes[2].replayed[1] = (struct view_replayed){.timeline = 1, .lsn = 899};
    expect(&r, 2, CANDIDATE_FORKED);
    r.accept_loss = true;
    expect(&r, 2, CANDIDATE_FORKED);
    r.force = true;
    expect(&r, 2, CANDIDATE_OK);
    assert_int_equal(list.missing[2], 101);
    r.accept_loss = r.force = false;
    v.nodes[2].replayed[1].lsn = 900;
    expect(&r, 2, CANDIDATE_OK);
    r.will_catch_up = true;
    expect(&r, 2, CANDIDATE_FORKED);
    r.timeline = 0; /* nothing remembered: the newest timeline seen */
    expect(&r, 2, CANDIDATE_OK);
    expect(&r, 1, CANDIDATE_TIMELINE);
}

static void order(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 4, 10);
    assert_int_equal(candidate_rank(&v, &r, &list), 1); /* all equal: by name */
    v.nodes[3].weight = 5;
    assert_int_equal(candidate_rank(&v, &r, &list), 3);
    v.nodes[2].priority = 1;
    assert_int_equal(candidate_rank(&v, &r, &list), 2);
    coreview_replica(&v, 1, 0, 1001, 950); /* one byte of WAL beats every wish */
    assert_int_equal(candidate_rank(&v, &r, &list), 1);
    assert_int_equal(list.n, 3);
    assert_int_equal(list.order[1], 2);
    assert_int_equal(list.order[2], 3);
}

static int preferred(const struct candidate_rules *r)
{
    (void)candidate_rank(&v, r, &list);
    return list.preferred;
}

static void preference(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 4, 10);
    coreview_replica(&v, 2, 0, 500, 500);
    coreview_replica(&v, 3, 0, 990, 990);
    assert_int_equal(preferred(&r), 1);
    v.nodes[2].priority = v.nodes[3].priority = 1;
    assert_int_equal(preferred(&r), 3);
    /* failover_max_lag is about what it has after the fetch. */
    v.nodes[2].priority = 2;
    assert_int_equal(preferred(&r), 2);
    assert_int_equal(list.order[0], 1);
    v.nodes[2].slots_lacking = 1;
    assert_int_equal(preferred(&r), 3);
    v.nodes[3].obs.replay_paused = true;
    assert_int_equal(preferred(&r), 1);
    v.nodes[3].obs.replay_paused = false;
    r.no_fetch = true;
    assert_int_equal(preferred(&r), 1);
    r.no_fetch = false;
    coreview_replica(&v, 1, 0, 991 + CANDIDATE_FETCH_MAX, 991 + CANDIDATE_FETCH_MAX);
    assert_int_equal(preferred(&r), 1);
}

static void randomize(struct prng *g, int n)
{
    coreview_make(&v, n, 10);
    for (int i = 1; i < n; i++) {
        coreview_replica(&v, i, 0, 990 + prng_below(g, 3), 980);
        v.nodes[i].timeline = 1 + prng_below(g, 2);
        v.nodes[i].priority = (int)prng_below(g, 3) - 1;
        v.nodes[i].weight = prng_below(g, 2);
    }
}

static void is_a_total_order(void **state)
{
    (void)state;
    struct prng g;
    prng_init(&g, 1);
    for (int round = 0; round < 300; round++) {
        int n = 2 + (int)prng_below(&g, 7);
        randomize(&g, n);
        for (int a = 1; a < n; a++)
            for (int b = 1; b < n; b++) {
                int ab = candidate_compare(&v, a, b), ba = candidate_compare(&v, b, a);
                assert_int_equal(ab == 0, a == b);
                assert_int_equal(ab<0, ba> 0);
                for (int c = 1; c < n; c++)
                    if (ab < 0 && candidate_compare(&v, b, c) < 0)
                        assert_true(candidate_compare(&v, a, c) < 0);
            }
    }
}

static void best_has_most_of_the_lineage(void **state)
{
    (void)state;
    struct prng g;
    prng_init(&g, 2);
    for (int round = 0; round < 2000; round++) {
        int n = 2 + (int)prng_below(&g, 7);
        randomize(&g, n);
        for (int i = 1; i < n; i++) {
            if (prng_below(&g, 5) == 0)
                coreview_down(&v, i, 5);
            if (prng_below(&g, 7) == 0)
                v.nodes[i].promotable = false;
        }
        struct candidate_rules r = rules();
        int best = candidate_rank(&v, &r, &list), eligible = 0;
        for (int i = 0; i < n; i++) {
            eligible += list.reason[i] == CANDIDATE_OK;
            if (list.reason[i] == CANDIDATE_OK)
                assert_true(view_position(&v, best) >= view_position(&v, i));
        }
        assert_int_equal(eligible, list.n);
        assert_int_equal(best, list.n ? list.order[0] : -1);
        for (int i = 1; i < list.n; i++)
            assert_true(candidate_compare(&v, list.order[i - 1], list.order[i]) < 0);
    }
}

static void no_second_promotion(void **state)
{
    (void)state;
    const struct promotion_order_facts inherited = {.target = 2, .sends = true, .leads = true};
    struct candidate_rules r = rules();
    r.accept_loss = r.force = true;
    coreview_make(&v, 3, 10);
    coreview_replica(&v, 2, 0, 900, 900);
    promotion_order_watch(&v, inherited);
    expect(&r, 1, CANDIDATE_SECOND);
    /* The other node still gives its WAL. */
    assert_int_equal(candidate_rank(&v, &r, &list), 1);
    assert_int_equal(list.preferred, 2);
    /* A repeated order that fails takes nothing back. */
    promotion_order_send(&v.nodes[2]);
    promotion_order_unsend(&v.nodes[2]);
    v.nodes[2].health.verdict = HEALTH_SUSPECT;
    expect(&r, 1, CANDIDATE_SECOND);
    coreview_down(&v, 2, 10);
    expect(&r, 1, CANDIDATE_OK);
    /* The order outlasts the record of it, until the node streams on. */
    coreview_ok(&v, 2, 10);
    v.nodes[2].obs.streaming = false;
    promotion_order_watch(&v, (struct promotion_order_facts){.target = -1, .leads = true});
    expect(&r, 1, CANDIDATE_SECOND);
    v.nodes[2].obs.streaming = true;
    promotion_order_watch(&v, (struct promotion_order_facts){.target = -1, .leads = true});
    expect(&r, 1, CANDIDATE_OK);
    /* While no order is being sent, that holds for the recorded target too. */
    promotion_order_send(&v.nodes[2]);
    promotion_order_watch(&v, inherited);
    expect(&r, 1, CANDIDATE_SECOND);
    promotion_order_watch(&v, (struct promotion_order_facts){.target = 2, .leads = true});
    expect(&r, 1, CANDIDATE_OK);
    /* A first order that was refused binds nobody, although the record names the node. */
    promotion_order_send(&v.nodes[2]);
    promotion_order_unsend(&v.nodes[2]);
    promotion_order_watch(&v, inherited);
    expect(&r, 1, CANDIDATE_OK);
}

/* pg2 has the most WAL and the highest priority, but sorts otherwise. */
static void other_collations(void **state)
{
    (void)state;
    const lsn_t end = 2 * CANDIDATE_FETCH_MAX;
    struct candidate_rules r = rules();
    r.max_lag = UINT64_MAX;
    coreview_make(&v, 3, 10);
    coreview_replica(&v, 1, 0, end, end);
    coreview_replica(&v, 2, 0, 900, 800);
    v.nodes[2].lag = (struct lag){.known = true, .time = 60 * USEC_PER_SEC};
    v.nodes[1].priority = 10;
    v.nodes[1].sorts_otherwise = true;
    /* It stays the source of the WAL, however far the equal replica is behind. */
    assert_int_equal(candidate_rank(&v, &r, &list), 1);
    assert_int_equal(list.preferred, 2);
    r.no_fetch = true;
    (void)candidate_rank(&v, &r, &list);
    assert_int_equal(list.preferred, 1);
    r.no_fetch = false;
    r.excluded = 1 << 2;
    (void)candidate_rank(&v, &r, &list);
    assert_int_equal(list.preferred, 1);
    r.will_catch_up = true;
    expect(&r, 1, CANDIDATE_COLLATION);
    assert_int_equal(list.preferred, -1);
    r.named = 1;
    expect(&r, 1, CANDIDATE_OK);
}

static void only_an_operator_promotes_other_collations(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, 3, 10);
    coreview_replica(&v, 2, 0, 900, 900);
    v.nodes[1].sorts_otherwise = v.nodes[1].needs_reindex = true;
    expect(&r, 1, CANDIDATE_COLLATION);
    assert_int_equal(list.source, 1);
    assert_int_equal(list.preferred, 2);
    coreview_down(&v, 2, 10);
    assert_int_equal(candidate_rank(&v, &r, &list), -1);
    r.accept_loss = true;
    expect(&r, 1, CANDIDATE_COLLATION);
    r.named = 1;
    expect(&r, 1, CANDIDATE_OK);
}

/* pg2 has the most WAL and the highest priority. */
static void objections_outweigh_priority(void **state)
{
    (void)state;
    const struct candidate_rules r = rules();
    coreview_make(&v, 3, 10);
    coreview_replica(&v, 2, 0, 900, 900);
    v.nodes[1].priority = 10;
    v.nodes[1].faults = NODE_FAULT_FILES;
    assert_int_equal(candidate_rank(&v, &r, &list), 1);
    assert_int_equal(list.preferred, 2);
    v.nodes[2].faults = NODE_FAULT_HBA;
    v.nodes[2].obs.read_only = true;
    (void)candidate_rank(&v, &r, &list);
    assert_int_equal(list.preferred, 2);
    v.nodes[1].faults = 0;
    (void)candidate_rank(&v, &r, &list);
    assert_int_equal(list.preferred, 1);
    /* An objection excludes nobody. */
    coreview_down(&v, 1, 10);
    expect(&r, 2, CANDIDATE_OK);
}

static void faults_travel_as_text(void **state)
{
    (void)state;
    char text[16];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    objection_encode("pg1", 0, &b);
    objection_encode("pg22", NODE_FAULT_FILES, &b);
    objection_encode("too_long", NODE_FAULT_FILES, &b);
    objection_encode("pg2", NODE_FAULT_HBA, &b);
    assert_string_equal(text, ",pg22=1,pg2=2");
    assert_int_equal(objection_decode(text, "pg2"), NODE_FAULT_HBA);
    assert_int_equal(objection_decode(text, "g2"), 0);
    /* A later version may know more faults. */
    assert_int_equal(objection_decode(",pg2=25", "pg2"), NODE_FAULT_FILES);
}

static void sixty_four(void **state)
{
    (void)state;
    struct candidate_rules r = rules();
    coreview_make(&v, TOPO_NODES_MAX, 10);
    assert_int_equal(candidate_rank(&v, &r, &list), 9); /* pg10 sorts before pg2 */
    assert_int_equal(list.n, TOPO_NODES_MAX - 1);
    r.excluded = UINT64_MAX;
    assert_int_equal(candidate_rank(&v, &r, &list), -1);
    for (int i = 0; i < CANDIDATE_NR; i++)
        assert_true(candidate_reason_text((enum candidate_reason)i)[0] != '\0');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reasons),
        cmocka_unit_test(refilling),
        cmocka_unit_test(lag_bound),
        cmocka_unit_test(lineage),
        cmocka_unit_test(order),
        cmocka_unit_test(preference),
        cmocka_unit_test(is_a_total_order),
        cmocka_unit_test(best_has_most_of_the_lineage),
        cmocka_unit_test(no_second_promotion),
        cmocka_unit_test(other_collations),
        cmocka_unit_test(only_an_operator_promotes_other_collations),
        cmocka_unit_test(objections_outweigh_priority),
        cmocka_unit_test(faults_travel_as_text),
        cmocka_unit_test(sixty_four),
    };
    return cmocka_run_group_tests_name("candidate", tests, NULL, NULL);
}
