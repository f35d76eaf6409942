/* synchronous_standby_names as PostgreSQL reads it, and commits that wait in vain. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/core/decide/sync_standbys.h"
#include "coreview.h"

#define SEC USEC_PER_SEC

static void settings(void **state)
{
    (void)state;
    static const struct observe_peers peers = {
        .n = 5,
        .peers = {{"a", .state = PEER_STREAMING, .flush_lsn = 10},
                  {"b", .state = PEER_STREAMING, .flush_lsn = 30},
                  {"c-\"1", .state = PEER_STREAMING, .flush_lsn = 20},
                  {"late", .state = PEER_CATCHUP, .flush_lsn = 5},
                  {"backup", .state = PEER_STREAMING}}};
    /* needed, present, confirmed, and the role of each peer. */
    static const char *const rows[][2] = {
        {"", "0 0 0 -----"},
        {"a", "1 1 10 s----"},
        {" B , a ", "1 2 30 ps---"},
        {"gone, a", "1 1 10 s----"},
        {"late, backup", "1 0 0 -----"},
        {"*", "1 3 10 spp--"},
        {"2 (b, a, *)", "2 3 10 ssp--"},
        {"FIRST 2 (b, \"c-\"\"1\", a)", "2 3 20 pss--"},
        {"any 1(a,b)", "1 2 30 qq---"},
        {"ANY 2 (*)", "2 3 20 qqq--"},
        {"ANY 2 (a, a, gone)", "2 1 0 q----"},
        {"1, a", "1 1 10 s----"},
        {"\"any\", a", "1 1 10 s----"},
        {"ANY 1 (\"a", "0 0 0 -----"},
        {"a b", "0 0 0 -----"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct sync_standbys s;
        char got[64], roles[6] = "";
        sync_standbys_of(rows[i][0], &peers, false, &s);
        for (int k = 0; k < peers.n; k++)
            roles[k] = "-psq"[s.roles[k]];
        snprintf(got, sizeof(got), "%d %d %d %s", s.needed, s.present, (int)s.confirmed, roles);
        if (strcmp(got, rows[i][1]) != 0)
            fail_msg("'%s': \"%s\", not \"%s\"", rows[i][0], got, rows[i][1]);
    }
}

static struct view v;
static struct sync_progress progress;

static void begin(const char *defaults)
{
    coreview_make(&v, 2, SEC);
    struct observation *o = &v.nodes[0].obs;
    progress = (struct sync_progress){0};
    (void)str_copy(o->synchronous_standby_names, sizeof(o->synchronous_standby_names), "a");
    (void)str_copy(o->commit_defaults, sizeof(o->commit_defaults), defaults);
    v.peers_of = 0;
    v.peers = (struct observe_peers){.n = 1, .peers = {{"a", .state = PEER_STREAMING}}};
}

/* One probe at second `at`. The standby has replayed 100. */
static bool waits(int at, lsn_t on_primary, lsn_t on_standby)
{
    v.nodes[0].clock_asked = at * SEC;
    v.nodes[0].obs.flush_lsn = on_primary;
    v.peers.peers[0].flush_lsn = on_standby;
    v.peers.peers[0].replay_lsn = 100;
    return sync_commits_wait(&progress, &v, 0, 0, 3 * SEC);
}

static void missing_standby(void **state)
{
    (void)state;
    begin("\t\ton\n");
    v.peers.n = 0;
    assert_true(waits(1, 100, 100));
    assert_false(sync_commits_wait(&progress, &v, -1, 0, SEC));
    v.peers.more = true;
    assert_false(waits(2, 100, 100));
    begin("\t\tlocal\napp\t\ton\n");
    v.peers.n = 0;
    assert_false(waits(1, 100, 100));
}

static void stalled_standby(void **state)
{
    (void)state;
    begin("\t\ton\n");
    assert_false(waits(1, 100, 100));
    /* A commit after an idle time. */
    assert_false(waits(60, 200, 100));
    assert_false(waits(62, 300, 100));
    assert_true(waits(63, 300, 100));
    /* A slow standby still confirms. */
    for (int i = 1; i < 10; i++)
        assert_false(waits(63 + 2 * i, 9000, 100 + (lsn_t)i));
    begin("\t\tremote_apply\n");
    assert_false(waits(1, 200, 200));
    assert_true(waits(4, 300, 300));
}

static void sender_of_a_rebooted_standby(void **state)
{
    (void)state;
    begin("\t\ton\n");
    (void)str_copy(v.nodes[0].obs.synchronous_standby_names, TOPO_NAME_MAX, "pg2");
    v.peers.peers[0] = (struct observe_peer){"pg2", .state = PEER_STREAMING};
    v.nodes[1].obs.streaming = false;
    assert_false(waits(1, 200, 100));
    assert_true(waits(2, 200, 100));
    /* The node's last probe is older than its new receiver. */
    assert_false(waits(3, 300, 200));
}

static void nodes(void **state)
{
    (void)state;
    begin("");
    struct observe_peer *p = &v.peers.peers[0];
    p->flush_lsn = 1;
    /* It fits no node: pg_receivewal, or pg2 behind NAT. */
    assert_int_equal(sync_nodes_of(&v, 0, 7).async, 0);
    v.peers.peers[v.peers.n++] = (struct observe_peer){"pg2", .state = PEER_STREAMING};
    assert_int_equal(sync_nodes_of(&v, 0, 7).async, 2);
    v.peers.n--;
    (void)str_copy(p->client_addr, sizeof(p->client_addr), "10.0.0.2");
    (void)str_copy(v.nodes[1].addr, sizeof(v.nodes[1].addr), "10.0.0.2");
    assert_int_equal(sync_nodes_of(&v, 0, 7).sync, 2);
    /* Two replicas on one host. */
    (void)str_copy(v.nodes[view_add_node(&v, "pg3")].addr, sizeof(v.nodes[2].addr), "10.0.0.2");
    const struct sync_nodes unsure = sync_nodes_of(&v, 0, 7);
    assert_int_equal((unsure.sync | unsure.quorum | unsure.async) & 7, 0);
    assert_int_equal(sync_nodes_of(&v, -1, 7).async, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings), cmocka_unit_test(nodes), cmocka_unit_test(missing_standby),
        cmocka_unit_test(stalled_standby), cmocka_unit_test(sender_of_a_rebooted_standby)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
