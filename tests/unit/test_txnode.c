/* Where the next batch of a transaction on a replica goes. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/route/txnode.h"

enum {
    STAY = TXNODE_STAY,
    TIED = TXNODE_STAY_TIED,
    MOVE = TXNODE_MOVE,
    REFUSE = TXNODE_REFUSE,
    WAIT = TXNODE_WAIT,
    REROUTE = TXNODE_REROUTE
};

/* READ COMMITTED and READ ONLY; the same, with a snapshot that lasts; READ WRITE. */
static const struct {
    const char *sql;
    int committed, lasting, writes;
} texts[] = {
    {"select 1", STAY, STAY, STAY},
    {"", STAY, STAY, STAY},
    {"savepoint a", TIED, TIED, MOVE},
    {"rollback to a", TIED, TIED, MOVE},
    {"commit", STAY, STAY, STAY},
    {"rollback and chain", STAY, STAY, STAY},
    {"select 1; commit; select 2", STAY, STAY, STAY},
    {"savepoint a; select 1", TIED, TIED, MOVE},
    {"select now()", STAY, STAY, MOVE},
    {"select current_date", STAY, STAY, MOVE},
    {"insert into t values (1)", MOVE, TIED, MOVE},
    {"select * from t for update", MOVE, TIED, MOVE},
    {"commit; insert into t values (1)", MOVE, MOVE, MOVE},
    {"rollback; commit; insert into t values (1)", MOVE, MOVE, MOVE},
    {"select 1; commit; insert into t values (1)", MOVE, REFUSE, MOVE},
    {"prepare transaction 'x'", MOVE, MOVE, MOVE},
    {"begin read write", MOVE, TIED, MOVE},
    {"set transaction read write", TIED, TIED, MOVE},
    {"set local work_mem = '7MB'", TIED, TIED, MOVE},
    {"show transaction_read_only", TIED, TIED, MOVE},
    {"listen a", MOVE, REFUSE, MOVE},
    {"do $$begin end$$", MOVE, TIED, MOVE},
    {"do $$begin perform pg_backend_pid(); end$$", MOVE, REFUSE, MOVE},
    {"do $$begin execute ''; end$$", MOVE, REFUSE, MOVE},
    {"lock table t in access share mode", MOVE, TIED, MOVE},
    {"declare c cursor for select 1", TIED, TIED, MOVE},
    {"declare c cursor with hold for select 1", MOVE, REFUSE, MOVE},
    {"select pg_advisory_xact_lock(1)", MOVE, REFUSE, MOVE},
    {"select pg_export_snapshot()", MOVE, REFUSE, MOVE},
    {"select * from pg_stat_activity", MOVE, REFUSE, MOVE},
    {"select vol()", TIED, TIED, MOVE},
    {"create temp table x (a int)", MOVE, TIED, MOVE},
};

static struct catalog cat;
static _Alignas(8) char mem[65536];

static int setup(void **state)
{
    (void)state;
    if (catalog_init(&cat, mem, sizeof(mem)) < 0 ||
        catalog_add_function(&cat, slice_of("now"), false) < 0 ||
        catalog_add_function(&cat, slice_of("vol"), true) < 0)
        return -1;
    catalog_seal(&cat);
    return 0;
}

static struct txnode_in in_of(const char *sql)
{
    struct classification k;
    classify_sql(slice_of(sql), &cat, NULL, &k);
    return (struct txnode_in){.each = k.each,
                              .first = k.first,
                              .reason = k.reason,
                              .touches = k.touches,
                              .place = TXN_MOVABLE,
                              .progress = TXN_QUERIED,
                              .facts = k.facts | (k.tx.chain ? BATCH_CHAINS : 0U)};
}

static int decide(struct txnode_in in, bool snapshot, bool writes)
{
    in.lasting = snapshot;
    in.read_only = !writes;
    return (int)txnode_decide(&in);
}

static void test_texts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        const struct txnode_in in = in_of(texts[i].sql);
        if (decide(in, false, false) != texts[i].committed ||
            decide(in, true, false) != texts[i].lasting ||
            decide(in, false, true) != texts[i].writes)
            fail_msg("%s: %d %d %d", texts[i].sql, decide(in, false, false),
                     decide(in, true, false), decide(in, false, true));
    }
}

static int failed(const char *sql, bool snapshot)
{
    struct txnode_in in = in_of(sql);
    in.failed = true;
    return decide(in, snapshot, false);
}

static void test_failed(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        const bool snapshot = i == 1;
        assert_int_equal(failed("select 1", snapshot), STAY);
        assert_int_equal(failed("listen a", snapshot), STAY); /* refused like anything */
        assert_int_equal(failed("select 1; rollback; listen a", snapshot), STAY);
        assert_int_equal(failed("rollback", snapshot), STAY);
        assert_int_equal(failed("rollback to a", snapshot), TIED);
        assert_int_equal(failed("rollback and chain", snapshot), MOVE); /* READ WRITE follows */
        assert_int_equal(failed("rollback; insert into t values (1)", snapshot), MOVE);
        assert_int_equal(failed("prepare transaction 'x'", snapshot), MOVE);
        assert_int_equal(failed("rollback to a; listen a", snapshot), snapshot ? REFUSE : MOVE);
    }
}

static void test_ties(void **state)
{
    (void)state;
    struct txnode_in in = in_of("select 1");
    in.facts |= BATCH_PORTALS;
    assert_int_equal(decide(in, false, false), MOVE);
    assert_int_equal(decide(in, true, false), TIED);
    in.facts |= BATCH_FETCHES;
    assert_int_equal(decide(in, false, false), TIED);
    assert_int_equal(decide(in, false, true), MOVE);
    in = in_of("listen a");
    in.place = TXN_TIED;
    assert_int_equal(decide(in, false, false), REFUSE);
    in = in_of("commit; insert into t values (1)");
    in.place = TXN_TIED;
    assert_int_equal(decide(in, false, false), MOVE);
    in.touches = TOUCH_SETTINGS;
    assert_int_equal(decide(in, false, false), REFUSE);
    in = in_of("savepoint a");
    assert_int_equal(decide(in, false, true), MOVE);
    in.place = TXN_TIED;
    assert_int_equal(decide(in, false, false), TIED);
}

/* A READ ONLY transaction of READ COMMITTED, at the default level. */
static const struct {
    const char *sql;
    enum txn_place place;
    enum txn_progress progress;
    enum route_fit fit;
    /* By enum txnode_waited. */
    int verdicts[3];
} read_only[] = {
    {"select 1", TXN_DEFERRED, TXN_UNREAD, FIT_SERVES, {STAY, STAY, STAY}},
    {"select now()", TXN_DEFERRED, TXN_UNREAD, FIT_SERVES, {MOVE, MOVE, MOVE}},
    {"select now()", TXN_MOVABLE, TXN_QUERIED, FIT_SERVES, {STAY, STAY, STAY}},
    {"select 1", TXN_MOVABLE, TXN_SNAPSHOT, FIT_BEHIND, {REROUTE, REROUTE, REROUTE}},
    {"select 1", TXN_MOVABLE, TXN_QUERIED, FIT_BEHIND, {WAIT, REROUTE, REROUTE}},
    {"select 1", TXN_MOVABLE, TXN_QUERIED, FIT_LAGS, {WAIT, REROUTE, REROUTE}},
    {"select 1", TXN_MOVABLE, TXN_QUERIED, FIT_UNWANTED, {REROUTE, REROUTE, REROUTE}},
    {"select 1", TXN_MOVABLE, TXN_TIME_SHOWN, FIT_UNWANTED, {STAY, STAY, STAY}},
    {"select 1", TXN_MOVABLE, TXN_TIME_SHOWN, FIT_NOT_PRIMARY, {REROUTE, REROUTE, REROUTE}},
    {"select now()", TXN_MOVABLE, TXN_QUERIED, FIT_BEHIND, {WAIT, WAIT, REFUSE}},
    {"select now()", TXN_MOVABLE, TXN_QUERIED, FIT_NOT_PRIMARY, {REFUSE, REFUSE, REFUSE}},
    {"select 1", TXN_TIED, TXN_QUERIED, FIT_BEHIND, {WAIT, WAIT, REFUSE}},
    {"select 1", TXN_TIED, TXN_QUERIED, FIT_LAGS, {STAY, STAY, STAY}},
    {"select vol()", TXN_MOVABLE, TXN_TIME_SHOWN, FIT_SERVES, {TIED, TIED, TIED}},
    {"select vol(now())", TXN_MOVABLE, TXN_QUERIED, FIT_SERVES, {TIED, TIED, TIED}},
    {"listen a", TXN_MOVABLE, TXN_TIME_SHOWN, FIT_SERVES, {MOVE, MOVE, MOVE}},
    {"select now() from pg_locks", TXN_MOVABLE, TXN_QUERIED, FIT_SERVES, {REFUSE, REFUSE, REFUSE}},
    {"select 1", TXN_MOVABLE, TXN_TIME_LOST, FIT_BEHIND, {REROUTE, REROUTE, REROUTE}},
    {"select 1", TXN_MOVING, TXN_TIME_LOST, FIT_SERVES, {MOVE, MOVE, MOVE}},
    {"select now()", TXN_DEFERRED, TXN_TIME_LOST, FIT_SERVES, {REFUSE, REFUSE, REFUSE}},
    {"select now()", TXN_PRIMARY, TXN_TIME_LOST, FIT_SERVES, {REFUSE, REFUSE, REFUSE}},
    {"commit; select now()", TXN_PRIMARY, TXN_TIME_LOST, FIT_SERVES, {STAY, STAY, STAY}},
    {"select now()", TXN_PRIMARY, TXN_SNAPSHOT, FIT_SERVES, {STAY, STAY, STAY}},
};

static void test_read_only(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(read_only); i++) {
        struct txnode_in in = in_of(read_only[i].sql);
        in.may_go_stale = true;
        in.place = read_only[i].place;
        in.progress = read_only[i].progress;
        in.fit = read_only[i].fit;
        for (in.waited = TXNODE_PATIENT; in.waited <= TXNODE_WAITED_LONG; in.waited++) {
            if (decide(in, false, false) != read_only[i].verdicts[in.waited])
                fail_msg("row %zu, waited %d: %d", i, (int)in.waited, decide(in, false, false));
        }
    }
}

static void test_events(void **state)
{
    (void)state;
    for (enum txn_place p = TXN_MOVABLE; p <= TXN_TIED; p++) {
        struct txnode_in in = {.event = TXNODE_IDLE, .place = p, .progress = TXN_QUERIED};
        assert_int_equal(decide(in, false, true), p == TXN_MOVABLE ? REROUTE : STAY);
        assert_int_equal(decide(in, false, false), STAY);
        in.event = TXNODE_LOST;
        assert_int_equal(decide(in, false, false), p == TXN_TIED ? REFUSE : REROUTE);
        assert_int_equal(decide(in, true, false), REFUSE);
        in.pinned = true;
        assert_int_equal(decide(in, false, false), REFUSE);
        /* The way between a replica and the primary leads through a new BEGIN. */
        assert_false(txn_place_leads_to(p, TXN_PRIMARY));
        assert_false(txn_place_leads_to(TXN_PRIMARY, p));
        assert_true(txn_place_leads_to(p, TXN_MOVING));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_texts),  cmocka_unit_test(test_failed),
        cmocka_unit_test(test_ties),   cmocka_unit_test(test_read_only),
        cmocka_unit_test(test_events),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}
