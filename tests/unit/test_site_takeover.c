/* The record that a takeover begins with may be older than any number of failovers at its site. This test tries every state of a site
 * of three nodes, and checks that the next leader does what the plan has told the operator. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "coreview.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/site_takeover.h"

/* The nodes before FAR are those of the site. Each is a primary or a replica, up or down, and on one of the timelines. */
enum { FAR = 3, TIMELINES = 3, STATES = 4 * TIMELINES };

static const usec_t NOW = 100 * USEC_PER_SEC;

static struct view v;
static struct decide_memory m;
static char site_text[200];

/* Returns false for a state in which a timeline has two primaries. */
static bool make_site(int state, int recorded)
{
    struct strbuf text;
    int primary_of[TIMELINES + 1] = {-1, recorded, -1, -1};
    strbuf_init(&text, site_text, sizeof(site_text));
    coreview_make(&v, FAR + 1, NOW);
    v.nodes[FAR].site = 1;
    coreview_down(&v, FAR, 1);
    for (int i = 0; i < FAR; i++, state /= STATES) {
        const bool primary = state & 1, down = state & 2;
        const uint32_t timeline = 1 + (uint32_t)(state % STATES / 4);
        const lsn_t position = 1000 * (lsn_t)timeline;
        if (primary && primary_of[timeline] >= 0 && primary_of[timeline] != i)
            return false;
        coreview_primary(&v, i, timeline, position);
        if (primary)
            primary_of[timeline] = i;
        else
            coreview_replica(&v, i, -1, position, position);
        if (down)
            coreview_down(&v, i, 1);
        strbuf_addf(&text, "%s on %u%s; ", primary ? "primary" : "replica", timeline,
                    down ? ", down" : "");
    }
    m = coreview_memory();
    (void)str_copy(m.writer, sizeof(m.writer), v.nodes[recorded].name);
    return true;
}

static void check_plan(const struct decide_policy *p, int best)
{
    static const struct topology nothing_published;
    static struct decision d;
    for (int i = 0; i < FAR; i++)
        if (v.nodes[i].timeline > v.nodes[best].timeline)
            fail_msg("%sthe plan prefers node %d to the newer node %d", site_text, best, i);
    history_mark_nodes(&v, &m);
    (void)history_judge(&m, &v, p);
    history_mark_nodes(&v, &m);
    decide(&v, &m, p, AUTHORITY_HELD, &nothing_published, NOW, &d);
    const int next = d.start ? d.candidates.order[0] : d.writer;
    /* A site that had the primary keeps the promise of its quorum. */
    const bool waits = d.verdict == DECIDE_DOWN_QUORUM && v.nodes[best].obs.role == ROLE_REPLICA;
    if (next != best && !waits)
        fail_msg("%sthe plan names node %d, and the leader node %d: %s", site_text, best, next,
                 decide_verdict_name(d.verdict));
}

static void try_all(int recorded, bool abandoned)
{
    struct decide_policy p;
    const struct site_takeover t = {.policy = &p, .now = NOW};
    int plans = 0;
    decide_policy_default(&p);
    p.mode = FAILOVER_AUTOMATIC;
    for (int state = 0; state < 2 * STATES * STATES * STATES; state++) {
        struct err e = {0};
        p.quorum.k = state % 2;
        if (!make_site(state / 2, recorded))
            continue;
        for (int i = 0; i < FAR && abandoned; i++)
            history_set_mark(&m, v.nodes[i].name, HISTORY_ABANDONED, 0);
        const int best = site_takeover_plan(&t, &v, &m, &e);
        assert_int_equal(best < 0, e.code == ERR_REFUSED);
        if (best >= 0)
            check_plan(&p, best);
        plans += best >= 0;
    }
    assert_true(plans > 500);
}

static void standby_site_takes_over(void **state)
{
    (void)state;
    try_all(FAR, false);
}

static void active_site_takes_over(void **state)
{
    (void)state;
    try_all(1, false);
}

static void abandoned_site_takes_the_cluster_back(void **state)
{
    (void)state;
    try_all(1, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(standby_site_takes_over),
        cmocka_unit_test(active_site_takes_over),
        cmocka_unit_test(abandoned_site_takes_the_cluster_back),
    };
    return cmocka_run_group_tests_name("site_takeover", tests, NULL, NULL);
}
