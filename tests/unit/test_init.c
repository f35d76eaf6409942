/* The plan of `tanist init`, its refusals and its files. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/core/init/init_files.h"
#include "proxy/core/init/init_refusal.h"
#include "proxy/core/init/init_report.h"

#define DEFAULTS                                                                                \
    "running=yes major=15 system_id=1 data=used cluster=main superuser=true database=postgres " \
    "listen_addresses=localhost wal_senders=10 slots=10 hot_standby=true size_kb=4096"
#define PREPARED \
    "has_role=true done=hba listen_addresses=* rewindable=true feedback=true slots_limited=true"

static struct init_facts f;
static char text[2 * INIT_FILES_TEXT_MAX];

static struct strbuf *empty_text(void)
{
    static struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    return &b;
}

static void report(struct init_host *h, const char *facts)
{
    char line[256];
    for (const char *p = facts; *p; p += strspn(p, " ")) {
        const size_t n = strcspn(p, " ");
        snprintf(line, sizeof line, "tanist: %.*s", (int)n, p);
        init_facts_take(h, line);
        p += n;
    }
}

/* Hosts as Debian's packages leave them. init runs on the first, which has data. */
static void debian(int n)
{
    f = (struct init_facts){.n_hosts = n,
                            .cluster = "main",
                            .path = "/etc/t/t.conf",
                            .folder = "/etc/t",
                            .hooks = "/hooks",
                            .listen_port = 6432};
    for (int i = 0; i < n; i++) {
        struct init_host *h = &f.hosts[i];
        *h = (struct init_host){.source = "10.0.0.1"};
        snprintf(h->address, sizeof h->address, "10.0.0.%d", i + 1);
        assert_true(init_facts_parse_host(h, h->address));
        report(h, "installed=15 tanist=yes etcd=unused conf=packaged");
        report(h, i ? "running=yes major=15 system_id=2 data=unused" : DEFAULTS " here=yes");
    }
    report(&f.local, "service=yes");
    init_facts_name_nodes(&f);
}

/* Changes the facts to those after a complete run on the first n hosts. */
static void finish(int n)
{
    for (int i = 0; i < n; i++) {
        report(&f.hosts[i], DEFAULTS " " PREPARED " done=access");
        f.hosts[i].server.in_recovery = i > 0;
        f.hosts[i].listed = true;
    }
    report(&f.local, "done=key done=certificate");
    f.password = INIT_PASSWORD_STORED;
    f.file = INIT_FILE_OURS;
    f.daemon = n == f.n_hosts ? INIT_DAEMON_HAS_NODES : INIT_DAEMON_RUNS;
}

/* Returns the refusal, or each step with the numbers of its hosts. */
static const char *plan(void)
{
    static const char *const names[INIT_STEP_NR] = {
        "password",    "role", "hba",    "settings",     "restart", "RESTART",
        "certificate", "key",  "vacate", "access",       "conf",    "start",
        "reload",      "copy", "etcd",   "coordination", "join",    "member"};
    struct strbuf *b = empty_text();
    if (init_refusal(&f, b))
        return text;
    const struct init_plan p = init_plan_make(&f);
    for (int k = 0; k < p.n; k++) {
        strbuf_addf(b, "%s%s", k ? " " : "", names[p.steps[k].kind]);
        for (int i = 0; i < f.n_hosts; i++)
            if (p.steps[k].hosts >> i & 1)
                strbuf_addf(b, "%d", i + 1);
    }
    strbuf_adds(b, p.incomplete ? " ..." : "");
    return text;
}

static const char *printed(void)
{
    struct strbuf *b = empty_text();
    const struct init_plan p = init_plan_make(&f);
    init_report_plan(&f, &p, b);
    init_report_remaining(&f, &p, b);
    assert_false(b->truncated);
    return text;
}

static void assert_has(const char *all, const char *part)
{
    if (!strstr(all, part))
        fail_msg("\"%s\" is not in: %s", part, all);
}

static void test_new_cluster(void **state)
{
    (void)state;
    debian(3);
    assert_string_equal(plan(), "password role1 hba1 settings1 RESTART1 certificate key vacate23 "
                                "access123 conf start copy23");
    for (int n = 2; n <= INIT_HOSTS_MAX; n++) {
        debian(n);
        assert_has(printed(),
                   "synchronous = quorum\n      quorum_yield = 5s\n"
                   "      lost_transaction = disconnect\n      node_command = /hooks/node\n");
        assert_int_equal(strstr(text, "max_wal_senders") != NULL, n > 4);
    }
    debian(2);
    f.local.machine.service = false;
    assert_has(plan(), "conf ...");
    assert_has(printed(), "tanist serve -c /etc/t/t.conf\n");
}

static void test_cluster_grows(void **state)
{
    (void)state;
    debian(1);
    str_copy(f.hosts[0].address, INIT_NAME_MAX, "127.0.0.1");
    assert_string_equal(plan(), "password role1 hba1 certificate conf start");
    assert_null(strstr(printed(), "quorum"));
    debian(2);
    finish(1);
    assert_string_equal(plan(), "vacate2 access2 conf reload copy2");
    assert_has(printed(), "synchronous = quorum");
    debian(3);
    finish(2);
    init_files_conf(&f, empty_text());
    assert_string_equal(text, "\n[node pg3]\nhost = 10.0.0.3\n");
}

static void test_second_run_plans_the_rest(void **state)
{
    (void)state;
    debian(3);
    finish(3);
    assert_string_equal(plan(), "");
    report(&f.hosts[2], "system_id=2 data=unused running=no");
    assert_string_equal(plan(), "copy3");
    f.daemon = INIT_DAEMON_NONE;
    assert_string_equal(plan(), "start copy3");
}

static void test_members(void **state)
{
    (void)state;
    debian(3);
    finish(3);
    f.members = true;
    report(&f.hosts[0], "in_recovery=true done=etcd");
    report(&f.hosts[1], "in_recovery=false");
    assert_string_equal(plan(), "etcd23 coordination join member23");
    f.file = INIT_FILE_MEMBER;
    assert_string_equal(plan(), "join member23");
    f.daemon = INIT_DAEMON_MEMBER;
    report(&f.hosts[1], "done=member conf=other");
    assert_string_equal(plan(), "member3");
    init_files_member(&f, &f.hosts[2],
                      "[coordination]\n name=pg1\naddress = a\netcd = b\n[http]\naddress = c",
                      empty_text());
    assert_string_equal(
        text,
        "[coordination]\nname = pg3\naddress = 10.0.0.3:6432\netcd = b\n[http]\naddress = c\n");
}

static void test_existing_replicas(void **state)
{
    (void)state;
    debian(2);
    report(&f.hosts[0], "replicas=10.0.0.9 other_slots=true");
    report(&f.hosts[1], DEFAULTS " in_recovery=true");
    assert_string_equal(
        plan(),
        "password role1 hba12 settings12 restart2 RESTART1 certificate key access12 conf start");
    assert_has(printed(), "streams from the address 10.0.0.9");
    assert_null(strstr(text, "max_slot_wal_keep_size"));
    f.sql_only = true;
    assert_string_equal(plan(), "password role1 settings12 certificate conf start");
    assert_has(printed(), "Restart pg1, after its replicas,");
    f.sql_only = false;
    report(&f.hosts[1], "manager=Patroni");
    assert_string_equal(plan(), "password role1 certificate conf start");
    assert_has(printed(), "mode = follow");
}

static void test_copies_listen_without_a_restart(void **state)
{
    (void)state;
    debian(2);
    report(&f.hosts[0], "listen_addresses=localhost,10.0.0.1 rewindable=true");
    assert_has(printed(), "listen_addresses = '*'");
    assert_null(strstr(text, "RESTART"));
}

static void test_refusals(void **state)
{
    (void)state;
    static const struct {
        int host;
        const char *facts, *message;
    } rows[] = {
        {0, "running=no", "no PostgreSQL server runs on port 5432 of 10.0.0.1"},
        {0, "major=12", "major version 12"},
        {0, "in_recovery=true", "Name the primary first"},
        {0, "has_role=true", "does not have its password"},
        {0, "superuser=false", "may not create roles"},
        {0, "cluster=", "not one of Debian's clusters"},
        {0, "manager=Patroni", "need no etcd"},
        {2, "data=used", "10.0.0.3 has data of another cluster"},
        {2, "data=", "10.0.0.3 has data of another cluster"},
        {2, "system_id=1", "second primary"},
        {2, "system_id=1 running=no", "does not run"},
        {2, "major=17", "major version 17"},
        {2, "major=0 data=none installed=150", "apt install postgresql-15"},
        {2, "free_kb=1024", "1 MB free"},
        {2, "tanist=no", "tanist is not installed"},
        {2, "etcd=none", "etcd is not installed"},
        {2, "etcd=foreign", "in use already"},
        {2, "conf=other", "not written by init"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        debian(3);
        f.members = true;
        report(&f.hosts[rows[i].host], rows[i].facts);
        assert_has(plan(), rows[i].message);
    }
    debian(2);
    f.hosts[1] = f.hosts[0];
    assert_has(plan(), "named twice");
    f.members = true;
    assert_has(plan(), "needs 3 to 9 hosts");
}

static void test_hosts(void **state)
{
    (void)state;
    static const char *const bad[] = {"",       "-v",   "a b", "a:",  "a:0", "a:65536",
                                      "[::1]1", "[::1", "u@a", "a,b", "/tmp"};
    struct init_host *h = &f.hosts[0];
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_false(init_facts_parse_host(h, bad[i]));
    assert_true(init_facts_parse_host(h, "fd00::1") && h->port == 5432);
    assert_true(init_facts_parse_host(h, "[fd00::1]:7") && h->port == 7);
    assert_string_equal(h->host, "fd00::1");
    f = (struct init_facts){.n_hosts = 2, .hosts[1].node = "pg1"};
    init_facts_name_nodes(&f);
    assert_string_equal(h->node, "pg2");
}

static void test_login_files(void **state)
{
    (void)state;
    debian(2);
    str_copy(f.clients, sizeof f.clients, "fd00::5");
    report(&f.hosts[0], "md5_passwords=true");
    init_files_hba(&f, empty_text());
    assert_string_equal(text, "host all,replication tanist 10.0.0.1/32 md5\n"
                              "host all,replication tanist 10.0.0.2/32 md5\n"
                              "host all all 10.0.0.1/32 md5\n"
                              "host all all fd00::5/128 md5\n");
    init_files_password("\n#*:*:*:tanist:a\n*:*:*:app:b\n\\:\\:1:*:*:tanist:c\\:\\\\\r\n",
                        empty_text());
    assert_string_equal(text, "c:\\");
    init_files_password("*:*:*:app:b", empty_text());
    assert_string_equal(text, "");
    init_files_shell_word("it's", empty_text());
    assert_string_equal(text, "'it'\\''s'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_cluster),
        cmocka_unit_test(test_cluster_grows),
        cmocka_unit_test(test_second_run_plans_the_rest),
        cmocka_unit_test(test_members),
        cmocka_unit_test(test_existing_replicas),
        cmocka_unit_test(test_copies_listen_without_a_restart),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_hosts),
        cmocka_unit_test(test_login_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
