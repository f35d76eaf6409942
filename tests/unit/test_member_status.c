/* What operators are told of several tanists. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/coordination/coord_text.h"
#include "replication/core/coordination/member_status.h"

static const usec_t NOW = 100 * USEC_PER_SEC;

/* a is asked and follows; b decides. The state has revision 50 and generation 3. */
static struct coord *coord(void)
{
    static struct coord c;
    struct coord_policy p;
    struct coord_self self = {.name = "a", .boot = 1, .address = "10.0.0.1:6432"};
    coord_policy_default(&p);
    coord_init(&c, &self, &p);
    c.state.generation = 3;
    str_copy(c.state.primary, sizeof(c.state.primary), "pg1");
    c.state_revision = c.followed = 50;
    c.drained = 3;
    c.write_lease_until = NOW + 4 * USEC_PER_SEC;
    c.renewed_at = c.write_lease_until - c.policy.lease_ttl;
    str_copy(c.leader, sizeof(c.leader), "b");
    c.leader_boot = 2;
    c.leader_since = NOW - 60 * USEC_PER_SEC;
    c.leader_changed_at = NOW - USEC_PER_SEC;
    return &c;
}

static struct coord_member *member(struct coord *c, const char *name, uint64_t boot)
{
    struct coord_member *m = &c->members[c->n_members++];
    *m = (struct coord_member){.boot = boot,
                               .drained = 3,
                               .decides = true,
                               .revision = 60,
                               .changed_at = NOW - USEC_PER_SEC / 2};
    str_copy(m->name, sizeof(m->name), name);
    return m;
}

static void who_decides(void **state)
{
    (void)state;
    struct coord *c = coord();
    member(c, "b", 2);
    assert_int_equal(member_status_count(c), 2);
    const struct member_status a = member_status_get(c, 0, NOW), b = member_status_get(c, 1, NOW);
    assert_true(a.here && !a.decides && a.may_decide);
    assert_int_equal(a.write_lease_age, USEC_PER_SEC);
    assert_int_equal(a.decides_since, -1);
    assert_true(!b.here && b.decides);
    assert_int_equal(b.decides_since, 60 * USEC_PER_SEC);
    assert_string_equal(b.primary, "pg1");
    /* b has been silent for too long, so it does not lead any more. */
    c->leader_changed_at = NOW - 4 * USEC_PER_SEC;
    assert_false(member_status_get(c, 1, NOW).decides);
    /* Another process of the same name. */
    c->leader_changed_at = NOW;
    c->leader_boot = 3;
    assert_false(member_status_get(c, 1, NOW).decides);
}

static void states(void **state)
{
    (void)state;
    struct coord *c = coord();
    struct coord_member *m = member(c, "b", 2);
    assert_int_equal(member_status_get(c, 1, NOW).state, MEMBER_FOLLOWING);
    m->drained = 2;
    assert_int_equal(member_status_get(c, 1, NOW).state, MEMBER_DRAINING);
    m->revision = 49;
    assert_int_equal(member_status_get(c, 1, NOW).state, MEMBER_BEHIND);
    assert_null(member_status_get(c, 1, NOW).primary);
    m->changed_at = NOW - 5 * USEC_PER_SEC;
    assert_int_equal(member_status_get(c, 1, NOW).state, MEMBER_SILENT);
    m->drained = COORD_GONE;
    assert_int_equal(member_status_get(c, 1, NOW).state, MEMBER_LEFT);
    assert_int_equal(member_status_count(c), 2);
    (void)member(c, "b", 9); /* started again */
    assert_int_equal(member_status_count(c), 2);
    assert_int_equal(member_status_get(c, 1, NOW).state, MEMBER_FOLLOWING);
    c->n_members = 1;
    c->followed = 49;
    assert_int_equal(member_status_get(c, 0, NOW).state, MEMBER_BEHIND);
    c->write_lease_until = NOW;
    c->renewed_at = c->write_lease_until - c->policy.lease_ttl;
    assert_int_equal(member_status_get(c, 0, NOW).state, MEMBER_SILENT);
    assert_false(member_status_get(c, 0, NOW).may_write);
    c->policy.counted = true;
    assert_true(member_status_get(c, 0, NOW).may_write);
    for (enum member_state s = MEMBER_FOLLOWING; s < MEMBER_STATE_NR; s++)
        assert_string_not_equal(member_state_name(s), "?");
}

static void if_lost(const struct coord *c, int i, const char *expect)
{
    char text[256];
    member_status_if_lost(c, i, NOW, text, sizeof(text));
    assert_string_equal(text, expect);
}

static void losses(void **state)
{
    (void)state;
    struct coord *c = coord();
    if_lost(c, 0, "clients have no other tanist to connect to");
    member(c, "b", 2);
    if_lost(c, 1, "a becomes the leader within 4 s");
    if_lost(c, 0, "its clients connect to another tanist; a failover waits up to 5 s");
    member(c, "c", 3);
    if_lost(c, 1, "a or c becomes the leader within 4 s");
    c->policy.counted = true;
    if_lost(c, 2, "its clients connect to another tanist");
    c->policy.decides = c->members[1].decides = false;
    if_lost(c, 1, "no failover can start: no other tanist may become the leader");
    c->members[1].vanished = true;
    if_lost(c, 2, "");
}

/* The keys of earlier starts are still in etcd. */
static void losses_after_cold_boot(void **state)
{
    (void)state;
    struct coord *c = coord();
    member(c, "b", 2);
    member(c, "a", 3);
    member(c, "a", 4);
    member(c, "b", 5);
    member(c, "c", 6);
    member(c, "c", 7);
    if_lost(c, 1, "a or c becomes the leader within 4 s");
}

/* During an upgrade: what is for people may be new, all else must be known. */
static void notes(void **state)
{
    (void)state;
    struct coord_member m;
    assert_true(coord_read_member("member a\nboot 1\nnote.version 2.0\nnote.colour red\n", 1, &m));
    assert_string_equal(m.version, "2.0");
    assert_false(coord_read_member("member a\nboot 1\ncolour red\n", 1, &m));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_decides), cmocka_unit_test(states),
        cmocka_unit_test(losses),      cmocka_unit_test(losses_after_cold_boot),
        cmocka_unit_test(notes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
