#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/http/checks.h"
#include "replication/base/attrs.h"

/* pg1 is the primary, pg2 a replica 100 bytes behind; pg3's state is what a row says. */
static struct topology cluster(enum topo_unreadable third)
{
    struct topology t = {.writer = 0, .n_nodes = 3};
    t.nodes[0].role = ROLE_PRIMARY;
    t.nodes[1].role = t.nodes[2].role = ROLE_REPLICA;
    t.nodes[1].lag_known = t.nodes[2].lag_known = true;
    t.nodes[1].lag_bytes = 100;
    t.nodes[1].replay_lsn = 900;
    t.nodes[2].replay_lsn = 1000;
    t.nodes[2].unreadable = third;
    return t;
}

static void names(void **state)
{
    (void)state;
    static const char *const primary[] = {"primary", "leader", "master", "read-write"};
    for (size_t i = 0; i < ARRAY_LEN(primary); i++)
        assert_int_equal(check_kind_of(primary[i]), CHECK_PRIMARY);
    assert_int_equal(check_kind_of("replica"), CHECK_REPLICA);
    assert_int_equal(check_kind_of("read-only"), CHECK_READ_ONLY);
    assert_int_equal(check_kind_of("health"), CHECK_HEALTH);
    assert_int_equal(check_kind_of("replicas"), CHECK_NONE);
    assert_int_equal(check_kind_of(""), CHECK_NONE);
}

static void replicas(void **state)
{
    (void)state;
    static const struct {
        enum topo_unreadable why;
        bool replica, health;
    } rows[] =
        {
            {READ_OK, true, true},
            {READ_LAG_TIME, true, true}, /* any lag, unless the check has a limit */
            {READ_LAG_BYTES, true, true},
            {READ_NOT_STREAMING, true, true},
            {READ_DOWN, false, false},
            {READ_UNKNOWN, false, false},
            {READ_STARTING, false, false},
            {READ_FOREIGN, false, true},
            {READ_TIMELINE, false, true},
            {READ_FENCED, false, true},
            {READ_DRAINED, false, true},
            {READ_EJECTED, false, true},
        };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct topology t = cluster(rows[i].why);
        assert_int_equal(check_node(&t, 2, &(struct check){.kind = CHECK_REPLICA}),
                         rows[i].replica);
        assert_int_equal(check_node(&t, 2, &(struct check){.kind = CHECK_READ_ONLY}),
                         rows[i].replica);
        assert_int_equal(check_node(&t, 2, &(struct check){.kind = CHECK_HEALTH}), rows[i].health);
        assert_false(check_node(&t, 2, &(struct check){.kind = CHECK_PRIMARY}));
    }
}

static void limits(void **state)
{
    (void)state;
    struct topology t = cluster(READ_NOT_STREAMING);
    struct check c = {.kind = CHECK_REPLICA, .limited = true, .lag_max = 100};
    assert_true(check_node(&t, 1, &c));
    c.lag_max = 99;
    assert_false(check_node(&t, 1, &c));
    assert_true(check_node(&t, 2, &c));
    c.streaming = true;
    assert_false(check_node(&t, 2, &c));
    t.nodes[2].unreadable = READ_OK;
    assert_true(check_node(&t, 2, &c));
    t.nodes[2].lag_known = false;
    assert_false(check_node(&t, 2, &c));
    c.limited = false;
    t.nodes[2].drained = true;
    assert_false(check_node(&t, 2, &c));
}

static void clusters(void **state)
{
    (void)state;
    struct topology t = cluster(READ_OK);
    assert_int_equal(check_any(&t, &(struct check){.kind = CHECK_PRIMARY}), 0);
    assert_int_equal(check_any(&t, &(struct check){.kind = CHECK_REPLICA}), 2); /* the freshest */
    assert_int_equal(check_any(&t, &(struct check){.kind = CHECK_READ_ONLY}), 0);
    t.writer = TOPO_NO_WRITER; /* during a failover */
    assert_int_equal(check_any(&t, &(struct check){.kind = CHECK_PRIMARY}), -1);
    assert_int_equal(check_any(&t, &(struct check){.kind = CHECK_READ_ONLY}), 2);
    t.writer = 0;
    t.nodes[0].unreadable = READ_DOWN;
    assert_int_equal(check_any(&t, &(struct check){.kind = CHECK_PRIMARY}), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names),
        cmocka_unit_test(replicas),
        cmocka_unit_test(limits),
        cmocka_unit_test(clusters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
