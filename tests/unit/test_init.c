/* The plans of `tanist init` and of the commands for hosts, their refusals and their files. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/setup/core/init_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/init_links.h"
#include "proxy/setup/core/init_refusal.h"
#include "proxy/setup/core/init_report.h"
#include "proxy/setup/core/init_roster.h"

#define DEFAULTS                                                                                \
    "running=yes major=15 system_id=1 data=used cluster=main superuser=true database=postgres " \
    "listen_addresses=localhost wal_senders=10 slots=10 hot_standby=true size_kb=4096"
#define PREPARED "has_role=true listen_addresses=* rewindable=true feedback=true slots_limited=true"

static struct init_facts f;
static char new_rule[] = "1\thost\tall\ttanist\t::1/128\tmd5\t\n";
static char conf[INIT_FILES_TEXT_MAX], new_conf[INIT_FILES_TEXT_MAX];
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
        init_host_take(h, line);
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
        *h = (struct init_host){
            .source = "10.0.0.1", .fate = INIT_FATE_JOINS, .texts[INIT_TEXT_NEW_RULES] = new_rule};
        snprintf(h->address, sizeof h->address, "10.0.0.%d", i + 1);
        assert_true(init_host_parse(h, h->address));
        report(h, "tls=none");
        report(h, "installed=15 tanist=yes etcd=unused etcd_version=3.4.23 conf=packaged");
        report(h, i ? "running=yes major=15 system_id=2 data=unused" : DEFAULTS " here=yes");
    }
    report(&f.local, "service=yes");
    init_roster_finish(&f);
}

/* Changes the facts to those after a complete run on the first n hosts. */
static void finish(int n)
{
    struct strbuf b;
    strbuf_init(&b, conf, sizeof conf);
    f.n_servers = n;
    f.verifies = n > 1;
    f.links = n > 1 ? INIT_LINKS_VERIFIED : INIT_LINKS_OPEN;
    init_files_conf(&f, &b);
    f.n_servers = f.n_hosts;
    f.local.texts[INIT_TEXT_CONF] = conf;
    for (int i = 0; i < n; i++) {
        report(&f.hosts[i], DEFAULTS " " PREPARED " done=access");
        report(&f.hosts[i], n > 1 ? "tls=issued knows_nodes_authority=yes" : "");
        f.hosts[i].server.in_recovery = i > 0;
        f.hosts[i].listed = true;
        f.hosts[i].texts[INIT_TEXT_NEW_RULES] = NULL;
    }
    report(&f.local, "done=key done=certificate");
    report(&f.local, n > 1 ? "nodes_key=yes knows_nodes_authority=yes" : "");
    f.password = INIT_PASSWORD_STORED;
    f.file = INIT_FILE_OURS;
    f.daemon = n == f.n_servers ? INIT_DAEMON_HAS_NODES : INIT_DAEMON_RUNS;
}

static void look_ahead(void)
{
    struct strbuf b;
    strbuf_init(&b, new_conf, sizeof new_conf);
    init_roster_finish(&f);
    f.verifies = init_facts_primary(&f) && init_facts_grows(&f) && init_links_verified(&f);
    if (f.file == INIT_FILE_NONE)
        init_files_conf(&f, &b);
    else
        init_conf_edit(&f, &f.local, &b);
    f.local.texts[INIT_TEXT_NEW_CONF] = new_conf;
    for (int i = 0; i < f.n_hosts; i++) {
        f.hosts[i].texts[INIT_TEXT_CONF] = conf;
        f.hosts[i].texts[INIT_TEXT_NEW_CONF] = new_conf;
    }
}

/* Returns the refusal, or each step with the numbers of its hosts. */
static const char *plan(void)
{
    static const char *const names[INIT_STEP_NR] = {
        "password",   "role",         "grant",  "hba",    "settings", "restart",  "RESTART",
        "roll",       "certificate",  "borrow", "key",    "vacate",   "files",    "ca",
        "share",      "issue",        "stream", "access", "trust",    "found",    "authority",
        "switchover", "drain",        "purge",  "stop",   "reset",    "drop",     "halt",
        "slots",      "unlist",       "erase",  "revoke", "unhba",    "restrict", "list",
        "site",       "forget",       "push",   "conf",   "start",    "reload",   "copy",
        "etcd",       "coordination", "join",   "member", "peers",    "address",  "PURGE"};
    look_ahead();
    struct strbuf *b = empty_text();
    if (init_refusal(&f, b))
        return text;
    const struct init_plan p = init_plan_make(&f);
    for (int k = 0; k < p.n; k++) {
        strbuf_addf(b, "%s%s", k ? " " : "", names[p.steps[k].kind]);
        for (int i = 0; i < f.n_hosts; i++)
            if (p.steps[k].hosts >> i & 1)
                strbuf_adds(b, strrchr(f.hosts[i].address, '.') + 1);
    }
    strbuf_adds(b, p.incomplete ? " ..." : "");
    return text;
}

static const char *printed(void)
{
    look_ahead();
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
                                "ca share23 issue123 access123 conf start copy23");
    for (int n = 2; n <= INIT_HOSTS_MAX; n++) {
        debian(n);
        assert_has(printed(), "mode = automatic\n      node_command = /hooks/node\n");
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
    assert_string_equal(plan(), "vacate2 ca share2 issue12 access2 conf reload copy2");
    assert_has(printed(), "[failover] mode = automatic");
    debian(3);
    finish(2);
    look_ahead();
    assert_string_equal(new_conf + strlen(conf), "\n[node pg3]\nhost = 10.0.0.3\n");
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

static void start_etcd(int n)
{
    f.file = INIT_FILE_MEMBER;
    report(&f.local, "authority_key=yes");
    for (int i = 0; i < n; i++) {
        report(&f.hosts[i],
               "etcd=ours etcd_data=yes done=etcd knows_authority=yes knows_hosts=yes");
        f.hosts[i].etcd_id = 1;
    }
}

/* The first n of all hosts are members. */
static void members(enum init_command command, int n, int all)
{
    debian(all);
    finish(n);
    start_etcd(n);
    f.command = command;
    f.daemon = n == all ? INIT_DAEMON_MEMBER : INIT_DAEMON_RUNS;
    for (struct init_host *h = f.hosts; h < f.hosts + n; h++) {
        report(h, "conf=member done=member streams_as_tanist=yes");
        h->fate = INIT_FATE_STAYS;
        h->runs_tanist = h->runs_etcd = h->etcd_listed = h->answers = true;
    }
}

static void cut_power(struct init_host *h)
{
    h->machine = (struct init_machine){.away = true};
    h->server = (struct init_server){0};
    h->answers = false;
    str_copy(h->failure, sizeof h->failure, "no route");
}

static void test_add(void **state)
{
    (void)state;
    members(INIT_ADD, 3, 4);
    assert_string_equal(
        plan(), "vacate4 share4 issue4 access4 trust23 list4 push23 conf reload copy4 member4");
    f.hosts[3].etcd_id = f.hosts[3].etcd_learner = true;
    report(&f.local, "authority_key=no");
    assert_has(plan(), "found authority123 unlist4 list4");
    members(INIT_ADD, 4, 5);
    assert_has(plan(), "settings1234 roll vacate5");
    members(INIT_ADD, 3, 4);
    f.hosts[3].port = 0;
    assert_string_equal(plan(), "share4 list4 reload member4");
    cut_power(&f.hosts[1]);
    assert_has(plan(), "tanist host remove pg2");
}

/* The facts of a cluster that init of 0.6.0 has made. */
static void unverified_members(void)
{
    struct strbuf b;
    members(INIT_ADD, 3, 3);
    f.verifies = false;
    f.links = INIT_LINKS_OPEN;
    f.file = INIT_FILE_NONE;
    strbuf_init(&b, conf, sizeof conf);
    init_files_conf(&f, &b);
    f.file = INIT_FILE_MEMBER;
    report(&f.local, "nodes_key=no knows_nodes_authority=no");
    for (int i = 0; i < 3; i++) {
        report(&f.hosts[i], "tls=none ssl=true knows_nodes_authority=no key_outdated=yes");
        f.hosts[i].machine.streams_unverified = i > 0;
    }
}

static void test_links(void **state)
{
    (void)state;
    static char plain[] = "1\thostnossl\tall\tall\t10.0.0.0/24\tmd5\t\n";
    unverified_members();
    assert_string_equal(plan(), "ca share23 issue123 stream23 restrict123 push23 conf reload");
    assert_has(new_conf, "/pgpass sslmode=verify-full sslrootcert=/etc/t/nodes-ca.crt'\n");
    report(&f.hosts[0], "tls=signed lacks_grants=true");
    assert_has(plan(), "grant1 ca share23 issue23 stream23");
    report(&f.hosts[0], "tls=foreign lacks_grants=false");
    assert_string_equal(plan(), "ca share23 issue23 restrict123");
    assert_has(printed(), "the links to pg1 stay unverified");
    report(&f.hosts[2], "has_own_roots=yes");
    assert_string_equal(plan(), "restrict123");
    unverified_members();
    f.hosts[1].texts[INIT_TEXT_RULES] = plain;
    assert_string_equal(plan(), "ca share23 issue13 restrict123");
    unverified_members();
    f.links = INIT_LINKS_OWN;
    assert_string_equal(plan(), "restrict123");
    unverified_members();
    f.command = INIT_REPLACE;
    assert_string_equal(plan(), "restrict123");

    members(INIT_ADD, 3, 4);
    report(&f.local, "nodes_key=no");
    assert_has(plan(), "ca share234 issue4");
    report(&f.hosts[3], "tls=foreign");
    assert_has(plan(), "the links of this cluster are verified, but the server on 10.0.0.4");
    f.links = INIT_LINKS_OWN_VERIFIED;
    assert_has(plan(), "the server on 10.0.0.4 lacks a certificate with that name");
    report(&f.hosts[3], "tls=signed");
    assert_has(plan(), "vacate4 access4");
}

static void test_ssh_sources(void **state)
{
    (void)state;
    members(INIT_REMOVE, 3, 3);
    init_host_take(&f.hosts[1], "tanist: addresses=10.0.0.2 fd00::2 ...");
    f.hosts[0].fate = INIT_FATE_LEAVES;
    init_links_ssh_sources(&f, empty_text());
    assert_string_equal(text, "10.0.0.2 10.0.0.2 fd00::2 10.0.0.3");
}

static void test_listener(void **state)
{
    (void)state;
    debian(1);
    assert_has(printed(), "address = 127.0.0.1\n      port = 6432");
    finish(1);
    f.listens_locally = true;
    assert_string_equal(plan(), "");
    str_copy(f.clients, sizeof f.clients, "10.0.0.0/24");
    assert_has(printed(), "+ [listen main] address = *\n");
    debian(1);
    report(&f.hosts[0], "listen_addresses=*");
    assert_has(printed(), "address = *\n");
}

static void test_other_libraries(void **state)
{
    (void)state;
    static const enum init_command commands[] = {INIT_ADD, INIT_REPLACE};
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        members(commands[i], 3, 4);
        assert_null(strstr(printed(), "collations"));
        init_host_take(&f.hosts[3], "tanist: other_libc=glibc 2.41, and the primary glibc 2.36");
        init_host_take(&f.hosts[3], "tanist: other_icu=ICU 76, and the primary ICU 72");
        assert_has(printed(), "Warning: pg4 has glibc 2.41, and the primary glibc 2.36.\nIt will");
        assert_has(printed(), "Warning: pg4 has ICU 76, and the primary ICU 72.\nIt will");
    }
}

static void test_replace(void **state)
{
    (void)state;
    members(INIT_REPLACE, 3, 4);
    f.hosts[1].fate = INIT_FATE_LEAVES;
    assert_has(plan(), "pg2 still works");
    cut_power(&f.hosts[3]);
    assert_string_equal(plan(), "vacate4 share4 issue4 access4 trust3 drain2 unlist2 list4 forget2 "
                                "push3 conf reload copy4 member4");
    assert_has(printed(), "- [node pg2] host = 10.0.0.2\n      + [node pg4] host = 10.0.0.4\n");
    f.hosts[3].answers = true;
    assert_string_equal(plan(), "no route\n");
}

static void test_remove(void **state)
{
    (void)state;
    members(INIT_REMOVE, 4, 4);
    f.hosts[0].fate = INIT_FATE_LEAVES;
    assert_string_equal(
        plan(), "switchover1 drain1 stop halt1 unlist1 erase1 revoke1 forget1 push234 PURGE");
    members(INIT_REMOVE, 4, 4);
    for (int i = 2; i < 4; i++) {
        f.hosts[i].fate = INIT_FATE_LEAVES;
        cut_power(&f.hosts[i]);
    }
    assert_has(plan(), "only 2 of etcd's 4 members run");
    members(INIT_REMOVE, 3, 3);
    f.hosts[2].fate = INIT_FATE_LEAVES;
    report(&f.hosts[1], "running=no");
    assert_has(plan(), "no replica would be left");
}

static void test_virtual_address(void **state)
{
    (void)state;
    members(INIT_SET_UP, 3, 3);
    str_copy(f.virtual_address, sizeof f.virtual_address, "10.0.0.100");
    report(&f.hosts[0], "keepalived_outdated=yes");
    report(&f.hosts[1], "keepalived_outdated=yes");
    report(&f.hosts[2], "off_link=yes");
    assert_string_equal(plan(), "push23 conf reload address12");
    assert_has(new_conf, "\nvirtual_address = 10.0.0.100\n");

    /* The members learn of a host before that host takes part. */
    str_copy(conf, sizeof conf, new_conf);
    report(&f.hosts[1], "virtual_address=10.0.0.100");
    assert_string_equal(plan(), "peers2 address1");

    str_copy(f.virtual_address, sizeof f.virtual_address, "10.0.0.101");
    assert_has(plan(), "push23 conf reload");
    assert_has(new_conf, "\nvirtual_address = 10.0.0.101\n");
    assert_null(strstr(new_conf, "10.0.0.100"));
    report(&f.hosts[0], "off_link=yes");
    assert_has(plan(), "fewer than two of them are in its network");
}

static void test_undo(void **state)
{
    (void)state;
    members(INIT_UNDO, 4, 4);
    report(&f.hosts[1], "streams_as_tanist=no");
    cut_power(&f.hosts[3]);
    assert_string_equal(plan(),
                        "purge23 stop reset123 drop1 halt3 slots12 erase123 revoke123 PURGE");
    assert_has(printed(), "Erase 10.0.0.4");
    report(&f.hosts[2], "in_recovery=false");
    assert_has(plan(), "pg1 and pg3 both run as a primary");
}

#define WEST_ETCD "[site west]\netcd = https://10.0.0.4:2379,https://10.0.0.5:2379"

static struct init_host *host(int number)
{
    char address[INIT_NAME_MAX];
    snprintf(address, sizeof address, "10.0.0.%d", number);
    return init_roster_find(&f, address, 0);
}

/* The hosts 1 to 3 have the primary, 4 to 6 are the site west, and the others are new. */
static void two_sites(enum init_command command, int all, const char *site)
{
    struct strbuf b;
    members(command, 6, all);
    strbuf_init(&b, conf, sizeof conf);
    for (int i = 0; i < 6; i++) {
        struct init_host *h = &f.hosts[i];
        report(h, "wal_senders=30 slots=30");
        str_copy(h->zone, sizeof h->zone, i < 3 ? "main" : "west");
        str_copy(h->site, sizeof h->site, i < 3 ? "" : "west");
        str_copy(h->etcd_site, sizeof h->etcd_site, h->site);
        init_files_node(&f, h, &b);
    }
    strbuf_adds(&b, "[failover]\nstandby_zones = west\n[coordination]\n");
    init_files_etcd(&f, "", &b);
    init_files_site(&f, "west", &b);
    str_copy(f.standby_zones, sizeof f.standby_zones, "west");
    str_copy(f.active_etcd, sizeof f.active_etcd, "main");
    str_copy(f.site, sizeof f.site, site);
}

/* The etcd of a site that leaves is not asked for its members. */
static void lose_site(int first)
{
    for (int i = first; i < first + 3; i++) {
        cut_power(host(i));
        host(i)->fate = INIT_FATE_LEAVES;
        host(i)->etcd_id = 0;
    }
}

static void test_new_site(void **state)
{
    (void)state;
    members(INIT_ADD, 3, 5);
    str_copy(f.site, sizeof f.site, "west");
    f.quorum = 2;
    assert_has(plan(), "trust23 site45 push23 conf reload copy45 member45");
    assert_has(new_conf, "host = 10.0.0.1\nzone = main\n");
    assert_has(new_conf, "host = 10.0.0.5\nzone = west\n\n" WEST_ETCD
                         "\n\n[failover]\nstandby_zones = west\n\n[routing]\nzones = main\n");
    assert_has(printed(), "site west needs 3 nodes");
    assert_has(text, "the etcd of site west survives the loss of no host");
    init_conf_share(&f, host(4), "[routing]\nzones = main\n", empty_text());
    assert_has(text, "[routing]\nzones = west\n");
    assert_has(text, "[coordination]\nzone = west\n");
    init_conf_share(&f, host(2), "[http]\n[coordination]\nzone = west\n", empty_text());
    assert_string_equal(text, "[http]\n");

    /* An interrupted run has started one etcd, or has changed another member's file. */
    report(host(4), "etcd=ours etcd_data=yes done=etcd");
    assert_has(plan(), "erase4 site45");
    host(2)->texts[INIT_TEXT_CONF] = new_conf;
    init_conf_edit(&f, host(2), empty_text());
    assert_string_equal(text, new_conf);

    two_sites(INIT_ADD, 7, "north");
    assert_has(plan(), "site7");
    assert_has(new_conf, "standby_zones = west,north\n");
    host(7)->port = 0;
    assert_has(plan(), "site north would have a witness, but no node");
}

static void test_site_before_members(void **state)
{
    (void)state;
    debian(5);
    finish(3);
    for (int i = 1; i <= 3; i++)
        host(i)->fate = INIT_FATE_STAYS;
    f.command = INIT_ADD;
    str_copy(f.site, sizeof f.site, "west");
    assert_has(printed(), "site west gets no tanist");
    f.members = true;
    assert_has(plan(), "copy45 etcd12345 coordination");
    assert_null(strstr(new_conf, "[site"));
    init_files_coordination(&f, empty_text());
    assert_has(text, "10.0.0.3:2379\n");
    assert_has(text, WEST_ETCD "\n");
}

static void test_hosts_of_a_site(void **state)
{
    (void)state;
    two_sites(INIT_ADD, 7, "");
    assert_has(plan(), "Name that of 10.0.0.7 with tanist host add --site");
    two_sites(INIT_ADD, 7, "main");
    assert_has(plan(), " list7 push");
    assert_has(new_conf, "10.0.0.3:2379,https://10.0.0.7:2379\n");
    two_sites(INIT_ADD, 7, "west");
    assert_has(plan(), " list7 push");
    assert_has(new_conf, "10.0.0.3:2379\n\n" WEST_ETCD ",https://10.0.0.6:2379,https://10.0.0.7");
    host(2)->fate = INIT_FATE_JOINS;
    assert_has(plan(), "10.0.0.2 belongs to site main");
    host(1)->protected = true;
    report(host(4), "in_recovery=false");
    assert_has(plan(), "pg1 may have commits that the primary lacks");

    two_sites(INIT_REMOVE, 6, "");
    host(6)->fate = INIT_FATE_LEAVES;
    assert_has(plan(), "unlist6 erase6");
    assert_has(new_conf, WEST_ETCD "\n");
    cut_power(host(5));
    cut_power(host(6));
    assert_has(plan(), "only 1 of etcd's 3 members run at site west");
    two_sites(INIT_REMOVE, 6, "");
    host(2)->fate = host(3)->fate = INIT_FATE_LEAVES;
    assert_has(plan(), "no replica would be left at the primary's site");
    host(1)->fate = INIT_FATE_LEAVES;
    assert_string_equal(plan(), "site main has the primary. Run tanist site move first\n");
}

static void test_lost_site(void **state)
{
    (void)state;
    two_sites(INIT_REMOVE, 6, "");
    lose_site(4);
    assert_string_equal(plan(), "drain456 forget456 push23 conf reload");
    assert_null(strstr(new_conf, "west"));

    two_sites(INIT_REMOVE, 6, "");
    lose_site(1);
    report(host(4), "in_recovery=false here=yes");
    assert_has(plan(), "tanist host replace --site main");
    two_sites(INIT_REPLACE, 8, "main");
    lose_site(1);
    report(host(4), "in_recovery=false here=yes");
    assert_has(plan(), "the members may still use the etcd of site main");
    str_copy(f.active_etcd, sizeof f.active_etcd, "west");
    assert_has(plan(), "drain123 site78 forget123 push56 conf reload copy78 member78");
    assert_has(new_conf, "[coordination]\netcd = https://10.0.0.7:2379,https://10.0.0.8:2379\n");

    /* The command is repeated. Then a host comes back empty at its address. */
    two_sites(INIT_REPLACE, 6, "west");
    for (int i = 4; i <= 6; i++) {
        host(i)->fate = INIT_FATE_JOINS;
        host(i)->etcd_id = 0;
    }
    assert_string_equal(plan(), "");
    report(host(6), "etcd=unused etcd_data=no");
    assert_string_equal(plan(), "erase45 site456");
}

static void test_edited_files(void **state)
{
    (void)state;
    members(INIT_REMOVE, 3, 3);
    f.hosts[2].fate = INIT_FATE_LEAVES;
    str_copy(conf, sizeof conf,
             "[node pg33]\r\nhost=a\r\n [ node pg3 ] # far\r\nhost=b\r\ninclude = x\r\n# Mine\r\n"
             "[coordination]\r\netcd='https://10.0.0.3:2379'\r\n[node pg3]\nzone = z");
    look_ahead();
    assert_string_equal(new_conf,
                        "[node pg33]\r\nhost=a\r\n" INIT_FILES_REMOVED
                        "pg3\ninclude = x\r\n# Mine\r\n[coordination]\r\n"
                        "etcd = https://10.0.0.1:2379,https://10.0.0.2:2379\n" INIT_FILES_REMOVED
                        "pg3\n");
    str_copy(conf, sizeof conf, new_conf);
    f.hosts[2] = (struct init_host){.port = 5432};
    init_roster_finish(&f);
    assert_string_equal(f.hosts[2].node, "pg4");

    str_copy(conf, sizeof conf, "[coordination]\nname = two\n[routing]\nzones = b\nmax_lag = 1s\n");
    init_conf_share(&f, &f.hosts[1],
                    "[listen a]\naddress = 10.0.0.1\n[coordination]\nname = one\ndecide = off\n"
                    "[cluster c]\nmonitor = 'password=secret'\n",
                    empty_text());
    str_copy(new_conf, sizeof new_conf, text);
    init_conf_difference(&f.hosts[1], empty_text());
    assert_string_equal(
        text, "- [routing] max_lag = 1s\n+ [listen a] address = 10.0.0.2\n+ [cluster c] monitor\n");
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
    start_etcd(3);
    assert_string_equal(plan(), "join member23");
    f.daemon = INIT_DAEMON_MEMBER;
    report(&f.hosts[1], "done=member conf=member");
    assert_string_equal(plan(), "member3");
    init_conf_share(&f, &f.hosts[2],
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
    assert_string_equal(plan(), "password role1 hba12 settings12 restart2 RESTART1 certificate key "
                                "ca share2 issue12 access12 conf start");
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
    assert_null(strstr(printed(), "listen_addresses"));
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
        {2, "etcd_version=3.3.25", "10.0.0.3 has etcd 3.3.25. Install version 3.4 or later"},
        {2, "etcd_version=2.9.0", "Install version 3.4"},
        {2, "etcd_version=3", "Install version 3.4"},
        {2, "etcd_version=", "has etcd of an unknown version"},
        {2, "etcd_version=3.10.0", "member23"},
        {2, "etcd_version=4.0.0", "member23"},
        {2, "conf=other", "not written by init"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        debian(3);
        f.members = true;
        report(&f.hosts[rows[i].host], rows[i].facts);
        assert_has(plan(), rows[i].message);
    }
    report(&f.hosts[1], "data=used etcd=none");
    assert_has(plan(), "move its data away\netcd is not installed on 10.0.0.2");
    assert_has(text, "on 10.0.0.3 was not written by init");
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
        assert_false(init_host_parse(h, bad[i]));
    assert_true(init_host_parse(h, "fd00::1") && h->port == 5432);
    assert_true(init_host_parse(h, "[fd00::1]:7") && h->port == 7);
    assert_string_equal(h->host, "fd00::1");
    f = (struct init_facts){.n_hosts = 2, .hosts[0].port = 1, .hosts[1].node = "pg7"};
    init_roster_finish(&f);
    assert_string_equal(h->node, "pg8");
}

static void test_login_files(void **state)
{
    (void)state;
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
        cmocka_unit_test(test_add),
        cmocka_unit_test(test_links),
        cmocka_unit_test(test_ssh_sources),
        cmocka_unit_test(test_listener),
        cmocka_unit_test(test_replace),
        cmocka_unit_test(test_other_libraries),
        cmocka_unit_test(test_remove),
        cmocka_unit_test(test_virtual_address),
        cmocka_unit_test(test_undo),
        cmocka_unit_test(test_new_site),
        cmocka_unit_test(test_site_before_members),
        cmocka_unit_test(test_hosts_of_a_site),
        cmocka_unit_test(test_lost_site),
        cmocka_unit_test(test_edited_files),
        cmocka_unit_test(test_existing_replicas),
        cmocka_unit_test(test_copies_listen_without_a_restart),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_hosts),
        cmocka_unit_test(test_login_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
