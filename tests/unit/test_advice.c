/* Advice: every verdict and every cause of it, and no word that could do harm where the facts do not bear it out. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/core/decide/advice.h"
#include "coreview.h"

#define SEC USEC_PER_SEC

static struct view v;
static struct decide_memory m;
static struct decide_policy p;
static enum planned_state planned;
static bool starts_primary;

static void refuses(int i, enum health_verdict verdict, enum health_reason reason,
                    const char *sqlstate)
{
    v.nodes[i].health.verdict = verdict;
    v.nodes[i].health.reason = reason;
    (void)str_copy(v.nodes[i].sqlstate, sizeof(v.nodes[i].sqlstate), sqlstate);
}

/* ---- worlds: three nodes; pg1 is the primary and announced, if nothing else is said ---- */

static void fine(void)
{
}

static void first_start(void) /* nothing is remembered, and pg1 is out of reach */
{
    m = (struct decide_memory){0};
    v.nodes[0].seen = false;
    coreview_down(&v, 0, SEC);
    coreview_unfollow(&v, 1);
    coreview_unfollow(&v, 2);
}

static void not_asked(void)
{
    first_start();
    health_init(&v.nodes[0].health);
}

static void all_silent(void)
{
    first_start();
    for (int i = 0; i < 3; i++) {
        v.nodes[i].seen = false;
        coreview_down(&v, i, SEC);
    }
}

static void no_address(void)
{
    m = (struct decide_memory){0};
    v.n_nodes = 0;
}

static void found_primary(void)
{
    m = (struct decide_memory){0};
    coreview_replica(&v, 0, -1, 1000, 1000);
    coreview_primary(&v, 2, 1, 1000);
    v.nodes[2].found = true;
}

static void all_wrong_password(void)
{
    all_silent();
    for (int i = 0; i < 3; i++)
        refuses(i, HEALTH_SUSPECT, HEALTH_AUTH, "28P01");
}

static void all_starting(void)
{
    all_silent();
    for (int i = 0; i < 3; i++)
        refuses(i, HEALTH_SUSPECT, HEALTH_STARTING, "57P03");
}

static void no_rights(void)
{
    first_start();
    refuses(0, HEALTH_SUSPECT, HEALTH_AUTH, "42501");
}

static void full(void)
{
    first_start();
    refuses(0, HEALTH_SUSPECT, HEALTH_TOO_MANY, "53300");
}

static void broken(void)
{
    first_start();
    refuses(0, HEALTH_SUSPECT, HEALTH_BROKEN, "");
}

static void known_password(void)
{
    refuses(0, HEALTH_SUSPECT, HEALTH_AUTH, "28P01");
}

static void known_silent_once(void)
{
    refuses(0, HEALTH_SUSPECT, HEALTH_SILENT_ONCE, "");
}

static void known_restart_password(void) /* of tanist, with a journal */
{
    v.nodes[0].seen = false;
    known_password();
}

/* The configuration lacks the primary: pg2 and pg3 answer, and stream from somewhere else. */
static void without_primary(void)
{
    struct view all = v;
    view_init(&v, "prod");
    for (int i = 1; i < 3; i++)
        v.nodes[view_add_node(&v, all.nodes[i].name)] = all.nodes[i];
}

static void missing(void)
{
    without_primary();
    m = (struct decide_memory){0};
}

static void missing_and_stopped(void)
{
    missing();
    coreview_unfollow(&v, 0);
    coreview_unfollow(&v, 1);
}

static void replicas_that_hide_it(void)
{
    missing_and_stopped();
    v.nodes[0].obs.primary_conninfo_host[0] = v.nodes[1].obs.primary_conninfo_host[0] = '\0';
}

static void headless(void) /* pg1 became a replica of pg2, which is one of pg1 */
{
    m = (struct decide_memory){0};
    coreview_replica(&v, 0, 1, 1000, 1000);
    coreview_replica(&v, 1, 0, 1500, 1500);
    for (int i = 0; i < 3; i++)
        coreview_unfollow(&v, i);
}

static void two_primaries(void)
{
    m = (struct decide_memory){0};
    coreview_primary(&v, 1, 1, 1000);
    coreview_unfollow(&v, 2);
}

static void two_clusters(void)
{
    m = (struct decide_memory){0};
    for (int i = 0; i < 3; i++)
        v.nodes[i].obs.system_identifier = (uint64_t)i + 1;
}

static void old_primary(void)
{
    m = (struct decide_memory){0};
    coreview_unfollow(&v, 2);
    v.nodes[2].timeline = 2;
}

static void rolled_back(void)
{
    m.timeline = 4;
}

static void dead(void)
{
    coreview_down(&v, 0, SEC);
    coreview_unfollow(&v, 1);
    coreview_unfollow(&v, 2);
}

static void dead_manual(void)
{
    dead();
    p.mode = FAILOVER_MANUAL;
}

static void dead_follow(void)
{
    dead();
    p.mode = FAILOVER_FOLLOW;
}

static void dead_alone(void)
{
    dead();
    coreview_down(&v, 1, SEC);
    coreview_down(&v, 2, SEC);
}

static void dead_beside_its_target(void)
{
    dead();
    coreview_primary(&v, 1, 2, 1100);
    (void)str_copy(m.target, sizeof(m.target), "pg2");
    m.writer_lsn = 1101 + p.failover_max_lag;
}

static void dead_manual_alone(void)
{
    dead_alone();
    p.mode = FAILOVER_MANUAL;
}

static void dead_starting(void)
{
    dead_alone();
    starts_primary = true;
}

static void dead_quorum(void)
{
    dead();
    coreview_down(&v, 2, SEC); /* both would have to be revoked */
    p.quorum.k = 1;
    m.quorum.n = 1;
    m.quorum.c[0] = (struct quorum_config){.k = 1, .n = 2, .members = {"pg2", "pg3"}};
}

static void dead_beside_a_restart(void)
{
    dead_quorum();
    coreview_ok(&v, 2, SEC);
    m.timeline = v.nodes[0].timeline = v.nodes[1].timeline = 2;
    coreview_replica(&v, 2, -1, 0, 1001);
}

static void dead_unprotected(void)
{
    dead_quorum();
    m.quorum.c[0].k = 0;
}

static void dead_paused(void)
{
    dead();
    planned = PLANNED_PAUSED;
}

static void dead_resumed(void)
{
    dead();
    planned = PLANNED_OVER;
}

static void cut_off(void)
{
    coreview_down(&v, 0, 9 * SEC);
}

static void upgraded(void) /* while everything was paused; its replicas are stopped */
{
    planned = PLANNED_OVER;
    v.nodes[0].obs.system_identifier = 99;
    coreview_down(&v, 1, SEC);
    coreview_down(&v, 2, SEC);
}

static void all_upgraded(void)
{
    for (int i = 0; i < 3; i++)
        v.nodes[i].obs.system_identifier = 99;
}

static void demoted(void)
{
    coreview_replica(&v, 0, -1, 1000, 1000);
}

static void stepped_down_alone(void)
{
    dead_alone();
    demoted();
    coreview_ok(&v, 0, 10 * SEC);
    memcpy(m.demoted, m.writer, sizeof(m.demoted));
}

static void refilling(void)
{
    dead_quorum();
    coreview_ok(&v, 0, 10 * SEC);
    refuses(0, HEALTH_SUSPECT, HEALTH_STARTING, "57P03");
}

static void restored(void)
{
    dead_quorum();
    coreview_ok(&v, 0, 10 * SEC);
    coreview_primary(&v, 0, 2, 1100);
    v.nodes[0].obs.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 1000}}};
    v.nodes[0].obs.postmaster_start = 2;
    m.writer_start = 1;
}

static void not_leader(void)
{
    p.mode = FAILOVER_FOLLOW;
    v.nodes[0].patroni = PATRONI_DENIES;
}

static void tilt(void)
{
    v.tilt = true;
}

static void stalled_manual(void)
{
    p.mode = FAILOVER_MANUAL;
    refuses(0, HEALTH_DOWN, HEALTH_STALLED, "");
}

static void damaged_manual(void)
{
    p.mode = FAILOVER_MANUAL;
    refuses(0, HEALTH_DOWN, HEALTH_DAMAGED, "");
}

static void superseded(void)
{
    p.mode = FAILOVER_FOLLOW;
    coreview_primary(&v, 1, 2, 1100);
}

static const struct row {
    void (*world)(void);
    const char *verdict, *advice;
    const char *names; /* what the text must say */
} rows[] = {
    {fine, "steady", "none", ""},
    {not_asked, "none", "wait", "wait"},
    {all_silent, "none", "silent-all", "no node answers"},
    {first_start, "none", "silent", "pg1 does not answer and may be the primary"},
    {all_wrong_password, "none", "login", "monitor"},
    {all_starting, "none", "starting", "starting up"},
    {no_rights, "none", "rights", "pg_monitor"},
    {full, "none", "full", "pg1"},
    {broken, "none", "broken", "pg1"},
    {known_password, "suspect", "login", "pg1"},
    {known_silent_once, "suspect", "none", ""},
    {known_restart_password, "none", "login", "pg1"},
    {without_primary, "none", "forgotten", "pg1"},
    {missing, "none", "sender", "10.0.0.1:5432"},
    {missing_and_stopped, "none", "sender", "10.0.0.1:5432"},
    {replicas_that_hide_it, "none", "all-replicas", "add their primary"},
    {no_address, "none", "no-address", "host name"},
    {found_primary, "none", "found-primary", "pg3"},
    {headless, "none", "headless", "pg_promote() on pg2"},
    {two_primaries, "many", "several", "pg1 and pg2"},
    {two_clusters, "mixed", "mixed", "pg1 and pg2"},
    {old_primary, "fenced", "old", "pg1"},
    {rolled_back, "fenced", "old", "pg1"},
    {dead, "failover", "none", ""},
    {dead_manual, "down-manual", "command", "tanist failover --dry-run"},
    {dead_follow, "down-manual", "follow", "pg1"},
    {dead_alone, "down-no-candidate", "no-candidate", "start it"},
    {dead_manual_alone, "down-manual", "no-candidate", "start it"},
    {dead_beside_its_target, "down-no-candidate", "target-behind", "tanist adopt pg2"},
    {dead_quorum, "down-quorum", "quorum", "pg1"},
    {dead_beside_a_restart, "down-quorum", "timeline-unknown", "pg3 has not shown"},
    {dead_starting, "down-no-candidate", "node-command", "node_command starts it"},
    {dead_unprotected, "down-quorum", "unprotected", "pg1"},
    {dead_paused, "down-planned", "paused", "tanist resume"},
    {dead_resumed, "down-planned", "resumed", "pg1"},
    {cut_off, "down-vetoed", "cut-off", "network"},
    {upgraded, "down-planned", "anew", "tanist adopt pg1"},
    {all_upgraded, "down-no-candidate", "anew", "tanist adopt pg1"},
    {demoted, "demoted", "demoted", "pg1"},
    {stepped_down_alone, "down-no-candidate", "demoted", "is a replica now"},
    {not_leader, "not-leader", "not-leader", "patronictl"},
    {refilling, "refilling", "refilling", "pg1"},
    {restored, "refilling", "restored", "tanist adopt pg1"},
    {stalled_manual, "down-manual", "stalled", "pg1 runs but cannot commit"},
    {damaged_manual, "down-manual", "damaged", "pg1 runs but has lost database files"},
    {superseded, "superseded", "superseded", "pg2 is on a newer timeline than pg1"},
    {tilt, "tilt", "tilt", "clock"},
};

static void every_cause(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *r = &rows[i];
        struct topology prev = {0}, next;
        struct decision d;
        char text[512];
        coreview_make(&v, 3, 10 * SEC);
        m = coreview_memory();
        decide_policy_default(&p);
        p.mode = FAILOVER_AUTOMATIC;
        planned = PLANNED_NONE;
        starts_primary = false;
        const struct decide_publish what = {.writer = TOPO_NO_WRITER, .now = 10 * SEC};
        (void)decide_topology(&v, &m, &prev, &what, &next);
        r->world();
        v.drained = true;
        p.planned = planned != PLANNED_NONE;
        decide(&v, &m, &p, AUTHORITY_HELD, &next, 10 * SEC, &d);
        const struct advice_facts f = {.view = &v,
                                       .memory = &m,
                                       .decision = &d,
                                       .mode = p.mode,
                                       .planned = planned,
                                       .starts_primary = starts_primary};
        const struct advice a = advise(&f);
        advice_text(&v, &a, text, sizeof(text));
        if (strcmp(decide_verdict_name(d.verdict), r->verdict) != 0 ||
            strcmp(advice_name(a.id), r->advice) != 0 || !strstr(text, r->names))
            fail_msg("row %zu: %s, not %s; %s, not %s: %s", i, decide_verdict_name(d.verdict),
                     r->verdict, advice_name(a.id), r->advice, text);
        /* Nobody is told to promote by hand, to stop or to take back a node, but where nobody else can be the primary. */
        static const char *const harm[] = {"pg_promote", "stop ", "take back", "accept-data-loss"};
        for (size_t k = 0; k < ARRAY_LEN(harm); k++)
            if (strstr(text, harm[k]) && strcmp(r->advice, "headless") != 0)
                fail_msg("row %zu: %s", i, text);
    }
}

/* Each has its words, and is met above. */
static void complete(void **state)
{
    (void)state;
    for (int id = 0; id < ADVICE_NR; id++) {
        bool met = false;
        assert_non_null(advice_name((enum advice_id)id));
        for (size_t i = 0; i < ARRAY_LEN(rows); i++)
            met |= strcmp(rows[i].advice, advice_name((enum advice_id)id)) == 0;
        if (!met)
            fail_msg("no row for %s", advice_name((enum advice_id)id));
    }
    for (int verdict = 1; verdict < DECIDE_NR; verdict++)
        assert_true(decide_verdict_text((enum decide_verdict)verdict)[0] != '\0');
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_cause), cmocka_unit_test(complete)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
