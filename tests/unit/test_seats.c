/* What operators are told of several tanists. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/coordination/council_text.h"
#include "replication/core/coordination/seats.h"

static const usec_t NOW = 100 * USEC_PER_SEC;

/* a is asked and follows; b decides. The state has revision 50 and reign 3. */
static struct council *council(void)
{
    static struct council c;
    struct council_policy p;
    struct council_self self = {.name = "a", .boot = 1, .address = "10.0.0.1:6432"};
    council_policy_default(&p);
    council_init(&c, &self, &p);
    c.state.reign = 3;
    str_copy(c.state.writer, sizeof(c.state.writer), "pg1");
    c.state_revision = c.followed = 50;
    c.drained = 3;
    c.permit_until = NOW + 4 * USEC_PER_SEC;
    c.renewed_at = c.permit_until - c.policy.patience;
    str_copy(c.decider, sizeof(c.decider), "b");
    c.decider_boot = 2;
    c.decider_since = NOW - 60 * USEC_PER_SEC;
    c.decider_changed_at = NOW - USEC_PER_SEC;
    return &c;
}

static struct council_member *member(struct council *c, const char *name, uint64_t boot)
{
    struct council_member *m = &c->members[c->n_members++];
    *m = (struct council_member){.boot = boot,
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
    struct council *c = council();
    member(c, "b", 2);
    assert_int_equal(seats_n(c), 2);
    const struct seat a = seats_get(c, 0, NOW), b = seats_get(c, 1, NOW);
    assert_true(a.here && !a.decides && a.may_decide);
    assert_int_equal(a.permit_age, USEC_PER_SEC);
    assert_int_equal(a.decides_since, -1);
    assert_true(!b.here && b.decides);
    assert_int_equal(b.decides_since, 60 * USEC_PER_SEC);
    assert_string_equal(b.writer, "pg1");
    /* Nobody has heard of b for too long: it does not decide any more. */
    c->decider_changed_at = NOW - 4 * USEC_PER_SEC;
    assert_false(seats_get(c, 1, NOW).decides);
    /* Another process of the same name. */
    c->decider_changed_at = NOW;
    c->decider_boot = 3;
    assert_false(seats_get(c, 1, NOW).decides);
}

static void states(void **state)
{
    (void)state;
    struct council *c = council();
    struct council_member *m = member(c, "b", 2);
    assert_int_equal(seats_get(c, 1, NOW).state, SEAT_FOLLOWING);
    m->drained = 2;
    assert_int_equal(seats_get(c, 1, NOW).state, SEAT_DRAINING);
    m->revision = 49;
    assert_int_equal(seats_get(c, 1, NOW).state, SEAT_BEHIND);
    assert_null(seats_get(c, 1, NOW).writer);
    m->changed_at = NOW - 5 * USEC_PER_SEC;
    assert_int_equal(seats_get(c, 1, NOW).state, SEAT_SILENT);
    m->drained = COUNCIL_GONE;
    assert_int_equal(seats_get(c, 1, NOW).state, SEAT_LEFT);
    assert_int_equal(seats_n(c), 2);
    (void)member(c, "b", 9); /* started again */
    assert_int_equal(seats_n(c), 2);
    assert_int_equal(seats_get(c, 1, NOW).state, SEAT_FOLLOWING);
    c->n_members = 1;
    c->followed = 49;
    assert_int_equal(seats_get(c, 0, NOW).state, SEAT_BEHIND);
    c->permit_until = NOW;
    c->renewed_at = c->permit_until - c->policy.patience;
    assert_int_equal(seats_get(c, 0, NOW).state, SEAT_SILENT);
    assert_false(seats_get(c, 0, NOW).may_write);
    c->policy.counted = true;
    assert_true(seats_get(c, 0, NOW).may_write);
    for (enum seat_state s = SEAT_FOLLOWING; s < SEAT_STATE_NR; s++)
        assert_string_not_equal(seat_state_name(s), "?");
}

static void if_lost(const struct council *c, int i, const char *expect)
{
    char text[256];
    seats_if_lost(c, i, NOW, text, sizeof(text));
    assert_string_equal(text, expect);
}

static void losses(void **state)
{
    (void)state;
    struct council *c = council();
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

/* During an upgrade: what is for people may be new, all else must be known. */
static void notes(void **state)
{
    (void)state;
    struct council_member m;
    assert_true(
        council_read_member("member a\nboot 1\nnote.version 2.0\nnote.colour red\n", 1, &m));
    assert_string_equal(m.version, "2.0");
    assert_false(council_read_member("member a\nboot 1\ncolour red\n", 1, &m));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_decides),
        cmocka_unit_test(states),
        cmocka_unit_test(losses),
        cmocka_unit_test(notes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
