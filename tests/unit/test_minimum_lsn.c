/* The minimum LSN: where it comes from, when it is void, and which failovers it stops. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "coreview.h"
#include "replication/base/str.h"
#include "replication/core/decide/minimum_lsn.h"

static struct view v;
static struct decide_memory m;

/* Both replicas have received 1000, and have replayed 900 and 800. */
static void start(const char *names)
{
    coreview_make(&v, 3, USEC_PER_SEC);
    m = coreview_memory();
    m.quorum = (struct quorum_record){.n = 1, .c = {{.k = 1, .n = 2, .members = {"pg2", "pg3"}}}};
    struct observation *o = &v.nodes[0].obs;
    m.writer_start = o->postmaster_start = 7;
    str_copy(o->synchronous_standby_names, sizeof(o->synchronous_standby_names), names);
    v.peers_of = 0;
    v.peers = (struct observe_peers){
        .n = 2,
        .peers = {{"a", "", PEER_STREAMING, 1000, 900}, {"b", "", PEER_STREAMING, 1000, 800}}};
    minimum_lsn_update(&v, &m, NULL);
}

static lsn_t updated(const struct minimum_lsn *reported)
{
    minimum_lsn_update(&v, &m, reported);
    return minimum_lsn_of(&v.minimum, &m);
}

static void is_what_the_quorum_has_replayed(void **state)
{
    (void)state;
    start("");
    assert_int_equal(updated(NULL), 0);
    start("ANY 2 (a, b)");
    assert_int_equal(updated(NULL), 800);
    start("ANY 1 (a, b)");
    v.peers.n = 0;
    assert_int_equal(updated(&(struct minimum_lsn){1, 7, 850}), 900);
    assert_int_equal(updated(&(struct minimum_lsn){1, 6, 950}), 900);
    assert_int_equal(updated(&(struct minimum_lsn){2, 7, 950}), 900);
    assert_int_equal(updated(&(struct minimum_lsn){1, 7, 950}), 950);
}

static void outlasts_a_restart_but_no_accepted_snapshot(void **state)
{
    (void)state;
    for (lsn_t recovered = 899; recovered <= 900; recovered++) {
        start("ANY 1 (a, b)");
        v.peers.n = 0;
        v.nodes[0].obs.postmaster_start = 8;
        v.nodes[0].obs.recovered_lsn = recovered;
        assert_int_equal(updated(NULL), 900);
        m.writer_start = 8;
        assert_int_equal(updated(NULL), recovered == 900 ? 900 : 0);
    }
}

static void one_replica_must_have_it(void **state)
{
    (void)state;
    start("ANY 1 (a, b)");
    coreview_replica(&v, 1, 0, 899, 899);
    v.nodes[2].drained = true;
    assert_int_equal(minimum_lsn_unmet(&v, &m), 0);
    coreview_down(&v, 2, USEC_PER_SEC);
    assert_int_equal(minimum_lsn_unmet(&v, &m), BIT(1));
    assert_false(minimum_lsn_is_met(&v, &m, 1));
    assert_true(minimum_lsn_is_met(&v, &m, 2));
    coreview_replica(&v, 1, 0, 900, 100);
    assert_int_equal(minimum_lsn_unmet(&v, &m), 0);
}

/* The quorum has 1000. The probe of this moment finds the primary at `flushed`, and lists `ids` if it has to. */
static bool probe_lists(usec_t now, lsn_t flushed, const char *ids)
{
    static struct exposed_sample s;
    struct observation *o = &v.nodes[0].obs;
    o->sent_at = now;
    o->flush_lsn = o->insert_lsn = flushed;
    s = (struct exposed_sample){.snapshot = "5:9:7", .confirmed = 1000};
    if (exposed_list_since(&v.exposed, o, s.confirmed)) {
        s.list = (struct exposed_list){.at = now, .lsn = flushed};
        str_copy(s.list.ids, sizeof(s.list.ids), ids);
    }
    exposed_take(&v.exposed, o, &s, USEC_PER_SEC);
    return s.list.at != 0;
}

static void stall(const char *ids)
{
    start("ANY 1 (a, b)");
    assert_false(probe_lists(1 * USEC_PER_SEC, 1000, ids));
    assert_false(probe_lists(2 * USEC_PER_SEC, 1100, ids));
    assert_false(probe_lists(2 * USEC_PER_SEC + 1, 1100, ids));
    assert_int_equal(minimum_lsn_unmet(&v, &m), 0);
    assert_true(probe_lists(3 * USEC_PER_SEC, 1200, ids));
}

static lsn_t answered(int node, enum exposed_verdict verdict)
{
    v.nodes[node].exposed =
        (struct exposed_reply){.list_at = 3 * USEC_PER_SEC, .verdict = verdict, .replayed = 950};
    return updated(NULL);
}

static void unconfirmed_wal_alone_stops_no_failover(void **state)
{
    (void)state;
    stall("");
    assert_true(minimum_lsn_is_met(&v, &m, 1));
    stall("{{7,8}}");
    assert_false(minimum_lsn_is_met(&v, &m, 1));
    assert_int_equal(answered(1, EXPOSED_LACKS_SOME), 900);
    assert_int_equal(answered(2, EXPOSED_HAS_ALL), 950);
    assert_true(minimum_lsn_is_met(&v, &m, 1));
}

static void covers_an_exposed_commit(void **state)
{
    (void)state;
    stall("{{7,8}}");
    assert_int_equal(answered(1, EXPOSED_LACKS_SOME), 900);
    assert_int_equal(answered(2, EXPOSED_UNDECIDED), 900);
    assert_int_equal(minimum_lsn_unmet(&v, &m), BIT(1) | BIT(2));
    assert_int_equal(answered(2, EXPOSED_LACKS_SOME), 1200);
    /* An answer about an earlier list ends no later one. */
    assert_true(probe_lists(4 * USEC_PER_SEC, 1300, "{{7,9}}"));
    assert_int_equal(answered(2, EXPOSED_HAS_ALL), 1200);
    coreview_replica(&v, 1, 0, 1299, 1299);
    assert_false(minimum_lsn_is_met(&v, &m, 1));
    m.timeline++;
    assert_true(minimum_lsn_is_met(&v, &m, 1));
}

static void a_replica_lacks_only_what_it_cannot_replay(void **state)
{
    static const struct {
        struct observation o;
        enum exposed_verdict verdict;
    } cases[] = {
        {{.sent_at = 2, .receive_lsn = 900, .replay_lsn = 900}, EXPOSED_LACKS_SOME},
        {{.sent_at = 0, .receive_lsn = 900, .replay_lsn = 900}, EXPOSED_UNDECIDED},
        {{.sent_at = 2, .receive_lsn = 1000, .replay_lsn = 900}, EXPOSED_UNDECIDED},
        {{.sent_at = 2, .replay_lsn = 900, .unread_wal = true}, EXPOSED_UNDECIDED},
        {{.sent_at = 2, .receive_lsn = 8192, .replay_lsn = 900}, EXPOSED_LACKS_SOME},
        {{.sent_at = 2, .receive_lsn = 8192, .replay_lsn = 950}, EXPOSED_UNDECIDED},
        {{.sent_at = 2, .receive_lsn = 8192, .replay_lsn = 900, .replay_paused = true},
         EXPOSED_UNDECIDED},
    };
    static const struct exposed e = {.list.at = 1};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(exposed_judge_absence(&e, &cases[i].o, 900), cases[i].verdict);
}

static void a_long_snapshot_gives_way_to_an_earlier_one(void **state)
{
    char text[EXPOSED_SNAPSHOT_MAX + 1] = "12:99:", out[EXPOSED_SNAPSHOT_MAX];
    (void)state;
    exposed_copy_snapshot("5:9:5,7 committed", out);
    assert_string_equal(out, "5:9:5,7");
    memset(text + strlen(text), '1', EXPOSED_SNAPSHOT_MAX - strlen(text));
    exposed_copy_snapshot(text, out);
    assert_string_equal(out, "12:12:");
    exposed_copy_snapshot(NULL, out);
    assert_string_equal(out, "");
}

static void has_a_stored_form(void **state)
{
    (void)state;
    char text[MINIMUM_LSN_TEXT_MAX];
    const char *const longest = "4294967295 9223372036854775807 18446744073709551615";
    const struct minimum_lsn read = minimum_lsn_decode(longest);
    minimum_lsn_encode(&read, text);
    assert_string_equal(text, longest);
    assert_int_equal(minimum_lsn_decode("1 2 3 later").lsn, 3);
    assert_int_equal(minimum_lsn_decode("1 2").lsn, 0);
    assert_int_equal(minimum_lsn_decode("4294967296 2 3").lsn, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(is_what_the_quorum_has_replayed),
        cmocka_unit_test(outlasts_a_restart_but_no_accepted_snapshot),
        cmocka_unit_test(one_replica_must_have_it),
        cmocka_unit_test(unconfirmed_wal_alone_stops_no_failover),
        cmocka_unit_test(covers_an_exposed_commit),
        cmocka_unit_test(a_replica_lacks_only_what_it_cannot_replay),
        cmocka_unit_test(a_long_snapshot_gives_way_to_an_earlier_one),
        cmocka_unit_test(has_a_stored_form),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
