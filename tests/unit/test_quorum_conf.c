/* quorum_zone and quorum_yield as settings: layouts that `check` refuses, and what members compare. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/cluster/cluster_agree.h"
#include "replication/conf/repl_conf.h"
#include "replication/core/coordination/coord_settings.h"

enum { NODES_MAX = 4 };

static struct repl_conf conf;
static struct conf_diags diags;

/* One node in quorum mode for each letter, which is its zone ('-': none), and two further settings. Returns the errors. */
static int load(const char *zones, const char *first, const char *second)
{
    char text[2 * NODES_MAX][48];
    const char *sets[2 * NODES_MAX + 4] = {"cluster.c.monitor=user=u",
                                           "failover.synchronous=quorum", first, second};
    int n = 0;
    for (int i = 0; zones[i]; i++) {
        snprintf(text[n++], sizeof(text[0]), "node.n%d.host=h%d", i, i);
        if (zones[i] != '-')
            snprintf(text[n++], sizeof(text[0]), "node.n%d.zone=%c", i, zones[i]);
    }
    for (int i = 0; i < n; i++)
        sets[4 + i] = text[i];
    const struct conf_source src = {.sets = sets, .n_sets = 4 + n};
    memset(&conf, 0, sizeof(conf));
    memset(&diags, 0, sizeof(diags));
    assert_int_equal(conf_load(&conf, repl_conf_sections, repl_conf_n_sections, &src, &diags), 0);
    repl_conf_check(&conf, &diags);
    return diags.n_errors;
}

static const char OTHER[] = "failover.quorum_zone=other", ONE[] = "failover.quorum=1";

static void expect_said(const char *text)
{
    for (int i = 0; i < diags.n; i++)
        if (strstr(diags.d[i].text, text))
            return;
    fail_msg("not said: %s", text);
}

static void layouts(void **state)
{
    (void)state;
    assert_int_equal(load("aab", OTHER, ONE), 0);
    assert_int_equal(load("aabb", OTHER, "failover.quorum=2"), 0);
    assert_int_equal(load("aaa", OTHER, ONE), 1);
    assert_int_equal(load("abb", OTHER, "failover.quorum=2"), 1);
    expect_said("outside of zone b");
    assert_int_equal(load("aab", OTHER, "node.n2.promotable=off"), 1);
    expect_said("outside of zone a");
    assert_int_equal(load("a-b", OTHER, ONE), 1);
    expect_said("zone is not set");
    assert_int_equal(load("ab-", OTHER, "node.n2.discover=on"), 0);
    assert_int_equal(load("aab", OTHER, "node.n2.discover=on"), 1);
    assert_int_equal(load("aaa", OTHER, "failover.synchronous=off"), 0);
    expect_said("has no effect");
}

static bool differs_from(const char *recorded)
{
    char why[512];
    struct strbuf b;
    char *own = cluster_shared_settings(&conf, "c");
    strbuf_init(&b, why, sizeof(why));
    const bool ours = coord_settings_compare((struct coord_settings_pair){own, recorded}, &b);
    const bool theirs = coord_settings_compare((struct coord_settings_pair){recorded, own}, &b);
    free(own);
    assert_int_equal(ours, theirs);
    return ours;
}

static void older_members_agree_only_with_the_defaults(void **state)
{
    static const char OLDER[] = "failover.quorum 1\n"
                                "node.n0 promotable=on priority=0\n"
                                "node.n1 promotable=on priority=0\n";
    (void)state;
    assert_int_equal(load("ab", "failover.quorum_zone=any", "failover.quorum_yield=off"), 0);
    assert_false(differs_from(OLDER));
    assert_int_equal(load("ab", "failover.quorum_yield=5s", ONE), 0);
    assert_true(differs_from(OLDER));
    assert_int_equal(load("ab", OTHER, ONE), 0);
    assert_true(differs_from(OLDER));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(layouts),
        cmocka_unit_test(older_members_agree_only_with_the_defaults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
