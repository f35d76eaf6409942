/* Which course `tanist postgres upgrade` takes from each state of the hosts, and what becomes of each replica. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/setup/core/upgrade_plan.h"

#define PRIMARY "in_recovery=no "
#define LEADS   PRIMARY "leads=yes "
#define NEW     "major=18 system_id=2 "

enum { HOSTS = 5 };

static const struct upgrade_request serves = {.version = 18, .writer = "pg1", .system_id = 1};
static const struct upgrade_request held = {
    .version = 18, .held = true, .maintenance = true, .system_id = 1};
static const struct upgrade_request upgraded = {.version = 18, .writer = "pg1", .system_id = 2};
static const struct upgrade_request headless = {.version = 18, .system_id = 1};

/* The result is the course and a letter for each host (primary, linked, spare, copied), or a part of the refusal. */
static const struct row {
    const struct upgrade_request *request;
    int quorum;
    const char *hosts[HOSTS], *result;
} rows[] = {
    {&serves, 0, {PRIMARY}, "anew P"},
    {&serves, 1, {PRIMARY, ""}, "anew PL"},
    {&serves, 2, {PRIMARY, "", "", "", ""}, "anew PLLSC"},
    {&serves, 1, {PRIMARY, "far", "delayed=yes", "", "stage=prepared"}, "anew PCCLS"},
    {&serves, 1, {PRIMARY, "far"}, "the quorum needs 1"},
    {&serves, 1, {PRIMARY, "", "running=no"}, "pg3 is no running replica"},
    {&serves, 1, {PRIMARY, "", PRIMARY}, "pg3 is no running replica"},
    {&serves, 0, {PRIMARY "major=19"}, "Name a later one"},
    {&held, 1, {PRIMARY, ""}, "on hold"},
    {&held, 1, {LEADS "stage=converted", "stage=stopped"}, "back P-"},
    {&serves, 1, {PRIMARY, LEADS "stage=begun"}, "back -P"},
    {&held,
     1,
     {LEADS NEW "stage=switched", "stage=stopped", "stage=prepared", "stage=prepared"},
     "on PLSC"},
    {&held, 1, {LEADS NEW "stage=switched", "stage=begun", "stage=prepared"}, "on PCS"},
    {&held, 1, {LEADS NEW "stage=switched", "stage=stopped", PRIMARY}, "pg3 was promoted"},
    {&headless, 1, {LEADS NEW "stage=switched", "stage=stopped"}, "tanist hold on"},
    {&upgraded, 1, {LEADS NEW "stage=switched", NEW, "", NEW "stage=emptied"}, "on P-SC"},
    {&upgraded, 1, {PRIMARY NEW, NEW, ""}, "finish P-C"},
    {&upgraded, 1, {PRIMARY NEW, NEW, NEW}, "finish P--"},
};

static void describe(struct init_host *h, const char *facts)
{
    char line[64];
    for (const char *p = facts; *p; p += strspn(p, " ")) {
        snprintf(line, sizeof line, "tanist: %.*s", (int)strcspn(p, " "), p);
        init_host_take(h, line);
        p += strcspn(p, " ");
    }
    h->site[0] = strcmp(facts, "far") == 0 ? 'w' : '\0';
}

static void plan(const struct row *r, struct strbuf *b)
{
    static const char *const courses[] = {"", "anew ", "back ", "on ", "finish "};
    static struct init_facts f;
    struct upgrade_plan p;
    f = (struct init_facts){.quorum = r->quorum};
    for (; f.n_servers < HOSTS && r->hosts[f.n_servers]; f.n_servers++) {
        struct init_host *h = &f.hosts[f.n_servers];
        snprintf(h->node, sizeof h->node, "pg%d", f.n_servers + 1);
        describe(h, "stage=none cluster=main major=15 system_id=1 running=yes in_recovery=yes");
        describe(h, r->hosts[f.n_servers]);
    }
    if (!upgrade_plan_make(&f, r->request, &p, b))
        return;
    strbuf_adds(b, courses[p.course]);
    for (int i = 0; i < f.n_servers; i++)
        strbuf_adds(b, i == p.primary      ? "P"
                       : p.linked >> i & 1 ? "L"
                       : p.spare >> i & 1  ? "S"
                       : p.copied >> i & 1 ? "C"
                                           : "-");
}

static void test_courses(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char text[1024];
        struct strbuf b;
        strbuf_init(&b, text, sizeof text);
        plan(&rows[i], &b);
        if (!strstr(text, rows[i].result))
            fail_msg("row %zu: %s, not %s", i, text, rows[i].result);
    }
}

/* The primary's facts, the new version, and the sentence of the plan. One replica is linked. */
static const struct {
    const char *facts;
    uint64_t version;
    const char *text;
} estimates[] = {
    {"rehearsal_s=4", 18, "about 12 s. "},
    {"rehearsal_s=4 large_objects=150000 large_objects_ms=92000", 18,
     "about 104 s (large objects: 150000, which take 92 s). "},
    {"files=100000", 18, "about 28 s. "},
    {"status_kb=500000", 18, "about 28 s. "},
    {"size_kb=500000", 18, "about 18 s. "},
    {"tables=3000 sampled_kb=250000", 18, "about 8 s. "},
    {"tables=3000 sampled_kb=250000", 17, "about 23 s. "},
};

static void test_estimates(void **state)
{
    static struct init_facts f;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(estimates); i++) {
        char text[2048];
        struct strbuf b;
        struct upgrade_plan p;
        struct upgrade_request r = serves;
        r.version = estimates[i].version;
        f = (struct init_facts){.quorum = 1, .n_servers = 2, .hosts[0].node = "pg1"};
        describe(&f.hosts[0], "stage=none cluster=main major=15 running=yes");
        describe(&f.hosts[0], estimates[i].facts);
        describe(&f.hosts[1], "stage=none cluster=main major=15 running=yes in_recovery=yes");
        strbuf_init(&b, text, sizeof text);
        assert_true(upgrade_plan_make(&f, &r, &p, &b));
        upgrade_plan_report(&f, &p, "", &b);
        if (!strstr(text, estimates[i].text))
            fail_msg("row %zu: %s", i, text);
    }
}

/* Ctrl-C must not end a step that the writes wait for, nor lead back from one after which there is no way back. */
static void test_rules_of_steps(void **state)
{
    (void)state;
    for (int kind = 0; kind < UPGRADE_STEP_NR; kind++) {
        const struct upgrade_step_rule *r = upgrade_plan_rule((enum upgrade_step_kind)kind);
        assert_true(r->title && r->interrupt && r->failure);
        assert_true(r->interrupt != UPGRADE_INTERRUPT_ENDS || r->failure == UPGRADE_FAILURE_ENDS);
        assert_true(r->interrupt != UPGRADE_INTERRUPT_GOES_BACK ||
                    r->failure == UPGRADE_FAILURE_GOES_BACK);
    }
    assert_int_equal(upgrade_plan_rule(UPGRADE_STEP_START_PRIMARY)->interrupt,
                     UPGRADE_INTERRUPT_IGNORED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_courses),
                                       cmocka_unit_test(test_estimates),
                                       cmocka_unit_test(test_rules_of_steps)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
