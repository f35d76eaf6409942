/* Which FATAL 57P01 ends a session. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/commit/terminated.h"
#include "replication/core/topology.h"

static const usec_t AT = 100 * USEC_PER_SEC, LATER = 101 * USEC_PER_SEC;
static struct topology t;

/* Node 0 is the primary and node 1 a replica. Both have answered after the error. */
static struct terminated begin(int node)
{
    t = (struct topology){.n_nodes = 2};
    for (int i = 0; i < t.n_nodes; i++)
        t.nodes[i] = (struct topo_node){.role = i == 0 ? ROLE_PRIMARY : ROLE_REPLICA,
                                        .role_since = 3,
                                        .server = 7,
                                        .well = true,
                                        .replay_at = LATER};
    return (struct terminated){
        .at = AT, .node = node, .role_since = 3, .server = 7, .in_use = true};
}

static void test_node_is_well(void **state)
{
    (void)state;
    for (int node = 0; node < 2; node++) {
        struct terminated e = begin(node);
        assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_ENDS);
        e.in_use = false;
        assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_GOES_ON);
    }
}

static void test_no_answer_yet(void **state)
{
    const struct terminated e = begin(1);
    (void)state;
    t.nodes[1].replay_at = AT + USEC_PER_MS;
    assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_WAIT);
    assert_int_equal(terminated_judge(&e, &t, AT + 6 * USEC_PER_SEC), TERMINATED_GOES_ON);
}

static void test_node_has_changed(void **state)
{
    const struct terminated e = begin(0);
    (void)state;
    assert_int_equal(terminated_judge(&e, NULL, LATER), TERMINATED_GOES_ON);
    t.writer = TOPO_NO_WRITER;
    assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_GOES_ON);
    (void)begin(0);
    t.nodes[0].well = false;
    assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_GOES_ON);
    (void)begin(0);
    t.nodes[0].server++;
    assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_GOES_ON);
    (void)begin(0);
    t.nodes[0].role_since++;
    assert_int_equal(terminated_judge(&e, &t, LATER), TERMINATED_GOES_ON);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_node_is_well),
                                       cmocka_unit_test(test_no_answer_yet),
                                       cmocka_unit_test(test_node_has_changed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
