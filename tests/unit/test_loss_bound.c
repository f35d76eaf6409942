/* When a member's write lease is shortened because the replicas lag. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/coordination/coord.h"
#include "coreview.h"

#define MS  USEC_PER_MS
#define NOW (100 * USEC_PER_SEC)

enum { MAX_LAG = 400 };

static struct view v;

static void set_positions(lsn_t primary, lsn_t second, lsn_t third)
{
    coreview_make(&v, 3, NOW);
    coreview_primary(&v, 0, 1, primary);
    coreview_replica(&v, 1, 0, second, second);
    coreview_replica(&v, 2, 0, third, third);
}

static enum loss_risk risk(lsn_t reported)
{
    return loss_risk_of(
        &(struct loss_facts){.view = &v, .primary = 0, .max_lag = MAX_LAG, .reported = reported});
}

static void risks(void **state)
{
    (void)state;
    static const struct {
        const char *what;
        lsn_t second, third, reported;
        enum loss_risk expected;
    } cases[] = {
        {"both are current", 5000, 4900, 5000, LOSS_RISK_NONE},
        {"both begin to lag", 4899, 4899, 4899, LOSS_RISK_RISING},
        {"both near the bound", 4699, 4699, 4699, LOSS_RISK_HIGH},
        {"both are known to be far behind", 1000, 1000, 5000, LOSS_RISK_HIGH},
        {"one is known to be far behind", 5000, 1000, 5000, LOSS_RISK_NONE},
        {"one fell behind since the last renewal", 5000, 1000, 1400, LOSS_RISK_HIGH},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        set_positions(5000, cases[i].second, cases[i].third);
        if (risk(cases[i].reported) != cases[i].expected)
            fail_msg("%s: risk %d", cases[i].what, risk(cases[i].reported));
    }
}

static void only_promotable_replicas_count(void **state)
{
    (void)state;
    set_positions(5000, 5000, 1000);
    v.nodes[1].promotable = false;
    assert_int_equal(risk(5000), LOSS_RISK_HIGH);
    v.nodes[2].obs.delayed = true;
    assert_int_equal(risk(5000), LOSS_RISK_NONE);
}

static void write_lease_is_shortened(void **state)
{
    (void)state;
    static struct coord c;
    struct coord_policy p;
    coord_policy_default(&p);
    coord_init(&c, &(struct coord_self){.name = "t", .boot = 1}, &p);
    c.renewed_at = NOW - 900 * MS;
    c.write_lease_until = c.renewed_at + p.lease_ttl;

    set_positions(5000, 1000, 1000);
    coord_watch_lag(&c, &v, 0, MAX_LAG, NOW);
    coord_watch_lag(&c, &v, 0, MAX_LAG, NOW + 100 * MS);
    assert_int_equal(coord_write_lease(&c), NOW + 250 * MS);
    c.renewed_at = NOW;
    assert_int_equal(coord_write_lease(&c), NOW + 500 * MS);

    set_positions(5000, 5000, 5000);
    coord_watch_lag(&c, &v, 0, MAX_LAG, NOW + 600 * MS);
    assert_int_equal(coord_write_lease(&c), c.write_lease_until);
}

static void reports_of_other_members(void **state)
{
    (void)state;
    static struct coord c = {
        .policy = {.lease_ttl = 5000 * MS},
        .state = {.generation = 3},
        .n_members = 3,
        .members = {{.position = {COREVIEW_SYSID, 1, 7000}, .drained = 2, .changed_at = NOW},
                    {.position = {COREVIEW_SYSID, 2, 8000}, .drained = 3, .changed_at = NOW + MS},
                    {.position = {COREVIEW_SYSID + 1, 1, 9000},
                     .drained = COORD_GONE,
                     .changed_at = NOW + MS}}};
    const struct decide_memory m = coreview_memory();
    assert_int_equal(coord_reported_lsn(&c, &m), 7000);
    assert_int_equal(coord_silent_until(&c), NOW + 5000 * MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(risks), cmocka_unit_test(only_promotable_replicas_count),
        cmocka_unit_test(write_lease_is_shortened), cmocka_unit_test(reports_of_other_members)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
