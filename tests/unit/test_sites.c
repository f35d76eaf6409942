/* Relays, and what a standby site lacks. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "coreview.h"
#include "replication/core/decide/sites.h"

static struct view v;

/* Nodes 0 and 1 are at the active site, 2 to 4 at a second one, and 5 at a third. */
static int make_sites(void **state)
{
    (void)state;
    coreview_make(&v, 6, 10);
    v.nodes[2].site = v.nodes[3].site = v.nodes[4].site = 1;
    v.nodes[5].site = 2;
    return 0;
}

/* Returns the upstream of each replica as a digit, or '-' for none. */
static const char *upstreams(bool overdue)
{
    static char text[6];
    for (int i = 1; i < v.n_nodes; i++)
        text[i - 1] = "-012345"[1 + sites_upstream(&v, 0, i, overdue)];
    return text;
}

static void each_site_has_one_relay(void **state)
{
    (void)state;
    assert_string_equal(upstreams(false), "00220");
    coreview_replica(&v, 4, 3, 1000, 1000);
    assert_string_equal(upstreams(false), "03030");
    v.nodes[3].obs.delayed = true;
    assert_string_equal(upstreams(false), "00220");
}

static void the_furthest_node_replaces_a_relay(void **state)
{
    (void)state;
    coreview_replica(&v, 3, 2, 900, 900);
    coreview_replica(&v, 4, 2, 950, 950);
    coreview_down(&v, 2, 10);
    assert_string_equal(upstreams(false) + 2, "-00");
    assert_string_equal(upstreams(true) + 2, "000");
}

static void remote_nodes_need_a_command(void **state)
{
    static struct candidate_list list;
    const struct quorum_policy other_zone = {.k = 1, .other_zone = true}, any = {.k = 1};
    (void)state;
    coreview_down(&v, 1, 10);
    assert_int_equal(candidate_rank(&v, &(struct candidate_rules){.named = -1}, &list), -1);
    assert_int_equal(list.reason[2], CANDIDATE_REMOTE);
    assert_int_equal(candidate_rank(&v, &(struct candidate_rules){.named = 3}, &list), 3);
    assert_int_equal(quorum_allowed(&v, &any, 0), BIT(1));
    assert_int_equal(quorum_allowed(&v, &other_zone, 3), BIT(2) | BIT(4));
}

static void loss_is_that_of_the_best_node(void **state)
{
    (void)state;
    assert_int_equal(sites_loss(&v, 0, 2, 50).time, 0);
    coreview_down(&v, 2, 10);
    coreview_replica(&v, 3, 2, 900, 800);
    v.nodes[3].received_until = 20;
    v.nodes[4].promotable = false;
    const struct sites_loss loss = sites_loss(&v, 0, 2, 50);
    assert_int_equal(loss.node, 3);
    assert_int_equal(loss.bytes, 100);
    assert_int_equal(loss.time, 30);

    v.nodes[5].history = HISTORY_DIVERGED;
    assert_int_equal(sites_loss(&v, 0, 5, 50).node, -1);
    coreview_down(&v, 0, 10);
    assert_int_equal(sites_loss(&v, 0, 2, 50).bytes, -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(each_site_has_one_relay, make_sites),
        cmocka_unit_test_setup(the_furthest_node_replaces_a_relay, make_sites),
        cmocka_unit_test_setup(remote_nodes_need_a_command, make_sites),
        cmocka_unit_test_setup(loss_is_that_of_the_best_node, make_sites),
    };
    return cmocka_run_group_tests_name("sites", tests, NULL, NULL);
}
