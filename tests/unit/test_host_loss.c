/* Whether a cluster survives the loss of any one host: its etcd, its members and its nodes. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "coreview.h"
#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/core/coordination/host_loss.h"

/* Each letter is a host. An upper-case one has something that does not work there: an etcd member
 * that is missing, a silent tanist, or a replica that does not stream. The primary comes first. */
static const struct layout {
    const char *etcd, *members, *nodes;
    const char *reason, *words;
    int k, voters;
    uint64_t barred;
    bool yields, manual;
    enum failover_reason failover;
} layouts[] = {
    {"abc", "abc", "abc", "ok", .words = "survives the loss of any one host"},
    {"abc", "de", "fgh", "ok", .k = 1},
    {"abC", "abc", "abc", "etcd", .words = "has 2 of 3 members and needs 2: repair http://c:3"},
    {"abcdE", "ab", "ab", "ok", .words = "any one host; etcd has 4 of 5 members and needs 3"},
    {"abcDE", "ab", "ab", "etcd", .words = "repair http://d:4, http://e:5"},
    {"a", "ab", "ab", "etcd", .words = "run three"},
    {"aab", "ab", "ab", "etcd", .words = "too many are on host a"},
    {"abc", "ab", "ab", "etcd", .voters = 4, .words = "3 of 4 members and needs 3: list the URL"},
    {"abC", "ab", "ab", "etcd", .voters = 3, .words = "repair http://c:3"},
    {"abcD", "ab", "ab", "ok", .voters = 3, .words = "http://d:4. Take the URL of a removed"},
    {"ab?", "ab", "ab", .reason = "unasked"},
    {"abc", "aB", "ab", .reason = "members"},
    {"abc", "aa", "ab", .reason = "members"},
    {"abc", "ab", "aa", "nodes", .words = "the primary's host, a"},
    {"abc", "ab", "aab", .reason = "ok"},
    {"abc", "ab", "aab", "nodes", .k = 1},
    {"abc", "ab", "ab", "commits-wait", .k = 1},
    {"abc", "ab", "ab", "ok", .k = 1, .yields = true},
    {"abc", "ab", "abC", "commits-wait", .k = 1},
    {"abc", "ab", "abb", "commits-wait", .k = 1, .words = "without pg2"},
    {"abc", "ab", "abc", "nodes", .k = 1, .barred = 4},
    {"abc", "ab", "aab", "nodes", .barred = 4},
    {"abc", "ab", "abc", "no-failover", .failover = FAILOVER_NO_CANDIDATE},
    {"abc", "ab", "abc", "by-command", .manual = true},
    {"abC", "ab", "abc", "etcd", .manual = true},
    {"abc", "ab", "abc", "follow", .failover = FAILOVER_OTHER_MANAGER},
    {"", "", "abc", .reason = "alone"},
};

static bool is_upper(char c)
{
    return c != str_lower(c);
}

static void make_etcd(const struct layout *l, struct etcd_members *e)
{
    *e = (struct etcd_members){.n = (int)strlen(l->etcd), .voters = l->voters};
    for (int i = 0; i < e->n; i++) {
        snprintf(e->at[i].url, sizeof(e->at[i].url), "http://%c:%d", str_lower(l->etcd[i]), i + 1);
        e->at[i].state = l->etcd[i] == '?'      ? ETCD_MEMBER_UNASKED
                         : is_upper(l->etcd[i]) ? ETCD_MEMBER_MISSING
                                                : ETCD_MEMBER_WORKS;
    }
}

static void make_nodes(const struct layout *l, struct view *v)
{
    coreview_make(v, (int)strlen(l->nodes), 10);
    for (int i = 0; l->nodes[i]; i++) {
        snprintf(v->nodes[i].host, sizeof(v->nodes[i].host), "%c", str_lower(l->nodes[i]));
        v->nodes[i].addr[0] = '\0';
        v->nodes[i].obs.streaming &= !is_upper(l->nodes[i]);
    }
}

static const char *judge(const struct layout *l, struct view *v, char text[512])
{
    static struct quorum_record record;
    static struct candidate_list list;
    static struct etcd_members etcd;
    const struct quorum_policy policy = {.k = l->k, .yield_after = l->yields};
    struct member_status members[8];
    char addresses[8][16];
    struct strbuf b;
    make_etcd(l, &etcd);
    for (int i = 0; l->members[i]; i++) {
        snprintf(addresses[i], sizeof(addresses[i]), "%c:%d", str_lower(l->members[i]), i);
        members[i] = (struct member_status){.address = addresses[i],
                                            .may_decide = true,
                                            .state = is_upper(l->members[i]) ? MEMBER_SILENT
                                                                             : MEMBER_FOLLOWING};
    }
    quorum_after(v, &policy, 0, view_ready(v, 0), &record);
    record.c[0] = record.c[1];
    record.n = l->k > 0;
    (void)candidate_rank(v, &(struct candidate_rules){.writer = 0, .named = -1}, &list);
    candidate_bar(&list, l->barred);
    const struct host_loss_facts f = {
        .nodes = {v, 0, &policy, &record, QUORUM_OK, &list, l->barred},
        .failover = l->failover,
        .automatic = !l->manual,
        .etcd = etcd.n ? &etcd : NULL,
        .n_members = (int)strlen(l->members),
        .members = members};
    strbuf_init(&b, text, 512);
    return host_loss_name(host_loss_judge(&f, &b));
}

static void reasons_of_layouts(void **state)
{
    static struct view v;
    char text[512];
    (void)state;
    for (const struct layout *l = layouts; l < layouts + ARRAY_LEN(layouts); l++) {
        make_nodes(l, &v);
        const char *reason = judge(l, &v, text);
        if (strcmp(reason, l->reason) != 0 || (l->words && !strstr(text, l->words)))
            fail_msg("layout %d: %s: %s", (int)(l - layouts), reason, text);
    }
}

static void two_names_of_one_host(void **state)
{
    static struct view v;
    const struct layout l = {"abc", "ab", .nodes = "ab"};
    char text[512];
    (void)state;
    make_nodes(&l, &v);
    for (int i = 0; i < 2; i++)
        str_copy(v.nodes[i].addr, sizeof(v.nodes[i].addr), "10.0.0.1");
    assert_string_equal(judge(&l, &v, text), "nodes");
}

static void synchronous_standbys_of_the_operator(void **state)
{
    static struct view v;
    const struct layout l = {"abc", "ab", .nodes = "abc"};
    char text[512], *names = v.nodes[0].obs.synchronous_standby_names;
    (void)state;
    make_nodes(&l, &v);
    v.peers_of = 0;
    v.peers =
        (struct observe_peers){.n = 2,
                               .peers = {{"pg2", .state = PEER_STREAMING, .flush_lsn = 1000},
                                         {"pg3", .state = PEER_STREAMING, .flush_lsn = 1000}}};
    str_copy(names, 32, "pg3");
    assert_string_equal(judge(&l, &v, text), "commits-wait");
    assert_non_null(strstr(text, "without pg3"));
    str_copy(names, 32, "pg3, pg2");
    assert_string_equal(judge(&l, &v, text), "ok");
}

static void urls_are_not_voters(void **state)
{
    static struct etcd_members e;
    (void)state;
    make_etcd(&(struct layout){.etcd = "abc", .voters = 3}, &e);
    assert_int_equal(etcd_members_reserve(&e), ETCD_RESERVE_HOST);
    e.at[0].id = e.at[1].id = 7;
    assert_int_equal(etcd_members_reserve(&e), ETCD_RESERVE_NONE);
    e.at[1].id = 8;
    e.at[1].learner = true;
    assert_int_equal(etcd_members_reserve(&e), ETCD_RESERVE_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reasons_of_layouts),
        cmocka_unit_test(two_names_of_one_host),
        cmocka_unit_test(synchronous_standbys_of_the_operator),
        cmocka_unit_test(urls_are_not_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
