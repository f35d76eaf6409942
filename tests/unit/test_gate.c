/* When the answer of a replica counts as that of a transaction on the primary. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <inttypes.h>

#include "proxy/core/route/gate.h"
#include "replication/base/prng.h"
#include "proxy/core/route/gate_history.h"

static const lsn_t NONE = UINT64_MAX;
static struct gate_commits commits;

static struct gate_snapshot snapshot_of(const char *text)
{
    struct gate_snapshot s;
    assert_true(gate_snapshot_parse(slice_of(text), &s));
    return s;
}

static void test_snapshots(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",        ":",       "10",         "10:",         "10::",      "x:20:",
        "10:-20:", "10:20:,", "10:20:1,,2", "10:20:11:12", "10:20: 11", "10:18446744073709551616:"};
    static const char *const others[] = {"9:20:10,15", "10:21:10,15", "10:20:10", "10:20:10,16"};
    /* The last two ids are of the next epoch. */
    struct gate_snapshot s = snapshot_of("4294967290:4294967301:4294967290,4294967299");
    assert_true(s.xmin == 4294967290 && s.xmax == 5 && s.n_running == 2 && s.running[1] == 3);
    assert_false(gate_snapshot_parse((struct slice){0}, &s));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        if (gate_snapshot_parse(slice_of(bad[i]), &s))
            fail_msg("%s", bad[i]);

    const struct gate_snapshot one = snapshot_of("10:20:10,15");
    s = snapshot_of("10:20:10,15");
    assert_true(gate_snapshot_equal(&one, &s));
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        s = snapshot_of(others[i]);
        assert_false(gate_snapshot_equal(&one, &s));
    }
}

static void test_long_snapshot(void **state)
{
    (void)state;
    char text[8 * GATE_RUNNING_MAX];
    struct strbuf b;
    struct gate_snapshot s;
    strbuf_init(&b, text, sizeof(text));
    strbuf_adds(&b, "10:999:10");
    for (int i = 1; i < GATE_RUNNING_MAX; i++)
        strbuf_addf(&b, ",%d", 10 + i);
    assert_int_equal(snapshot_of(text).n_running, GATE_RUNNING_MAX);
    strbuf_adds(&b, ",998");
    assert_false(gate_snapshot_parse(slice_of(text), &s));
}

static lsn_t first_unseen(const char *text)
{
    const struct gate_snapshot s = snapshot_of(text);
    return gate_first_unseen(&commits, &s, 0);
}

static void test_commits(void **state)
{
    (void)state;
    gate_commits_reset(&commits, 1, 0);
    gate_commits_add(&commits, 10, 100);
    assert_int_equal(first_unseen("10:10:"), 0);

    gate_commits_reset(&commits, 1, 10);
    assert_int_equal(first_unseen("10:10:"), NONE);
    gate_commits_add(&commits, 9, 50);
    gate_commits_add(&commits, 14, 100);
    gate_commits_add(&commits, 11, 200);
    gate_commits_add(&commits, 12, 300);
    assert_int_equal(first_unseen("9:15:9"), 0);
    assert_int_equal(first_unseen("12:11:"), 0);
    assert_int_equal(first_unseen("10:10:"), 100);
    assert_int_equal(first_unseen("10:15:10,11,12"), 200);
    assert_int_equal(first_unseen("10:15:10,13"), NONE);
    assert_int_equal(first_unseen("99:99:"), NONE);

    /* A new primary uses the same ids again. */
    gate_commits_reset(&commits, 1, 11);
    gate_commits_add(&commits, 15, 400);
    assert_int_equal(first_unseen("11:11:"), 400);
}

/* The ids wrap around: not at all, in the first round of the ring, and in the second. */
static void test_horizon(void **state)
{
    (void)state;
    static const uint32_t starts[] = {3, UINT32_MAX - 100, UINT32_MAX - GATE_COMMITS_MAX - 100};
    for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
        gate_commits_reset(&commits, 1, starts[i]);
        for (uint32_t n = 0; n < 3 * GATE_COMMITS_MAX; n++) {
            const uint32_t xid = starts[i] + n,
                           age = n < GATE_COMMITS_MAX ? n : GATE_COMMITS_MAX - 1;
            const uint32_t oldest = xid - age;
            struct gate_snapshot s = {oldest, xid + 1, 1, {oldest}, false};
            /* PostgreSQL leaves out the ids below 3. */
            if (xid < 3)
                continue;
            gate_commits_add(&commits, xid, 1000 + n);
            if (oldest >= 3)
                assert_int_equal(gate_first_unseen(&commits, &s, 0), 1000 + n - age);
            s.xmin = s.running[0] = oldest - 1;
            assert_int_equal(gate_first_unseen(&commits, &s, 0), 0);
        }
    }
}

static lsn_t last_added(const char *before, const char *text)
{
    const struct gate_snapshot b = snapshot_of(before), s = snapshot_of(text);
    return gate_last_added(&commits, &b, &s);
}

static void test_last_added(void **state)
{
    (void)state;
    gate_commits_reset(&commits, 1, 10);
    gate_commits_add(&commits, 12, 100);
    gate_commits_add(&commits, 10, 200);
    gate_commits_add(&commits, 13, 300);
    assert_int_equal(last_added("10:13:10,11", "10:13:10,11"), 0);
    assert_int_equal(last_added("10:13:10,11", "10:10:"), 0);
    assert_int_equal(last_added("10:10:", "10:13:10,11"), 100);
    assert_int_equal(last_added("10:13:10,11", "11:13:11"), 200);
    assert_int_equal(last_added("10:13:10,11", "11:14:11"), 300);
    /* 11 has rolled back, or its commit has not been streamed. */
    assert_int_equal(last_added("10:13:10,11", "14:14:"), NONE);
    assert_int_equal(last_added("14:14:", "9000:9000:"), NONE);
}

static void test_last_aborted(void **state)
{
    const struct gate_snapshot before = snapshot_of("10:10:");
    struct gate_snapshot one = snapshot_of("12:12:"), two = snapshot_of("13:13:");
    (void)state;
    gate_commits_reset(&commits, 1, 10);
    gate_commits_add(&commits, 10, 100);
    assert_int_equal(gate_last_added(&commits, &before, &one), NONE);
    one.last_aborted = two.last_aborted = true;
    assert_int_equal(gate_last_added(&commits, &before, &one), 100);
    assert_int_equal(gate_last_added(&commits, &before, &two), NONE);
}

static void test_samples(void **state)
{
    const uint64_t epoch = UINT64_C(7) << 32;
    const struct positions primary = {.n = 3,
                                      .all = {{.shown = {100, epoch + 20, 1, false}},
                                              {.shown = {200, epoch + 25, 0, false}},
                                              {.shown = {.upto = 150}}}};
    static const struct {
        const char *snapshot;
        bool last_aborted;
        lsn_t bound;
    } rows[] = {
        {"15:20:15", false, 100}, {"15:21:15", true, 100},    {"15:21:15", false, NONE},
        {"20:20:", false, NONE},  {"20:20:", true, NONE},     {"15:22:15", true, NONE},
        {"21:21:", true, NONE},   {"15:22:15,20", true, 100}, {"15:22:15,20", false, NONE},
    };
    (void)state;
    assert_null(gate_streamed_sample(&primary, 99));
    assert_ptr_equal(gate_streamed_sample(&primary, 199), &primary.all[0].shown);
    assert_ptr_equal(gate_streamed_sample(&primary, 200), &primary.all[1].shown);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct gate_snapshot s = snapshot_of(rows[i].snapshot);
        s.last_aborted = rows[i].last_aborted;
        assert_int_equal(gate_bound_by_sample(&primary.all[0].shown, &s), rows[i].bound);
    }
}

static void test_judge(void **state)
{
    (void)state;
    assert_int_equal(gate_end_of_wal(8192 + 24), 8192);
    assert_int_equal(gate_end_of_wal((16 << 20) + 40), (16 << 20) + 40);
    static const struct {
        lsn_t inserted, bound, before, after, first_unseen, seen, last;
        enum gate_verdict verdict;
    } rows[] = {
        {50, 50, 50, 50, 51, 50, 50, GATE_SAME},
        {50, 50, 50, 50, 50, 50, 50, GATE_DIFFERS},
        {50, 50, 49, 50, 99, 50, 50, GATE_DIFFERS},
        {49, 49, 50, 50, 99, 50, 50, GATE_DIFFERS},
        /* There is no stream, or the snapshot is older than the table of commits. */
        {50, 50, 50, 50, 99, 0, 0, GATE_DIFFERS},
        {50, 50, 50, 50, 0, 50, 10, GATE_DIFFERS},
        /* The replica has not reported yet. */
        {50, 50, 0, 0, 99, 50, 10, GATE_PENDING},
        {50, 50, 50, 0, 99, 50, 10, GATE_PENDING},
        {50, 50, 0, 0, 10, 50, 10, GATE_DIFFERS},
        /* The stream must reach A, and the first P of the snapshot. */
        {50, 50, 40, 60, 99, 59, 10, GATE_PENDING},
        {50, 50, 40, 40, 99, 49, 10, GATE_PENDING},
        {50, 45, 40, 40, 99, 45, 10, GATE_SAME},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct gate_facts f = {.inserted = rows[i].inserted,
                                     .bound = rows[i].bound,
                                     .before = rows[i].before,
                                     .after = rows[i].after,
                                     .first_unseen = rows[i].first_unseen,
                                     .commits = {.seen = rows[i].seen, .last = rows[i].last}};
        if (gate_judge(&f) != rows[i].verdict)
            fail_msg("row %zu: %d", i, (int)gate_judge(&f));
    }
}

enum { TRIP = 100, SLOW = TRIP + GATE_WORTH_US };
static const struct gate_baseline quiet = {.round_trip = TRIP};

static enum loan_refusal after_calls(struct gate_history *h, int n, usec_t took, bool large)
{
    while (n-- > 0)
        gate_history_ran(h, &quiet, took, large);
    return gate_history_judge(h, &quiet, 1);
}

static void test_times(void **state)
{
    (void)state;
    struct gate_history h = {0};
    assert_false(gate_is_brief(&h, &quiet));
    assert_int_equal(after_calls(&h, GATE_CALLS_MIN - 1, SLOW, false), REFUSAL_NEW);
    assert_true(gate_is_brief(&h, &quiet));
    assert_int_equal(after_calls(&h, 1, SLOW, false), REFUSAL_NONE);
    assert_int_equal(gate_history_judge(&h, &quiet, 2), REFUSAL_CHEAP);
    gate_history_lent(&h, USEC_PER_SEC, 0);
    assert_int_equal(h.best, SLOW);

    /* One slow call means nothing, and neither do a few cheap or large ones. */
    assert_int_equal(after_calls(&h, GATE_CALLS_KEPT, TRIP, false), REFUSAL_CHEAP);
    assert_int_equal(after_calls(&h, 1, 1000 * USEC_PER_SEC, false), REFUSAL_CHEAP);
    assert_int_equal(after_calls(&h, GATE_CALLS_KEPT, 5000, false), REFUSAL_NONE);
    assert_int_equal(after_calls(&h, 5, TRIP, false), REFUSAL_NONE);
    assert_int_equal(after_calls(&h, 3, 50000, true), REFUSAL_NONE);
    assert_int_equal(after_calls(&h, 5, 50000, true), REFUSAL_LARGE);
}

/* Half of all batches wait 8 ms for a CPU. */
static void test_busy_machine(void **state)
{
    (void)state;
    struct gate_baseline b = {0};
    struct gate_history point = {0}, report = {0};
    for (int i = 0; i < 200; i++) {
        const usec_t took = TRIP + i % 2 * 8000;
        gate_baseline_add(&b, took, true);
        gate_history_ran(&point, &b, took + 50, false);
        gate_history_ran(&report, &b, took + 2000, false);
    }
    assert_int_equal(gate_history_judge(&point, &b, 1), REFUSAL_CHEAP);
    assert_int_equal(gate_history_judge(&report, &b, 1), REFUSAL_NONE);
}

static void test_long_writer(void **state)
{
    (void)state;
    enum { LAST = 20 + 2 * GATE_COMMITS_MAX, END = 1000 + LAST };
    const struct gate_snapshot s = {10, LAST + 1, 1, {10}, false}, old = {10, 20, 1, {10}, false};
    gate_commits_reset(&commits, 1000, 10);
    for (uint32_t xid = 11; xid <= LAST; xid++)
        gate_commits_add(&commits, xid, 1000 + xid);
    assert_int_equal(gate_first_unseen(&commits, &s, END - GATE_COMMITS_MAX), NONE);
    assert_int_equal(gate_first_unseen(&commits, &s, END - GATE_COMMITS_MAX - 1), 0);
    assert_int_equal(gate_first_unseen(&commits, &old, END), 0);
    gate_commits_add(&commits, 10, END + 1);
    assert_int_equal(gate_first_unseen(&commits, &s, END), 0);
}

static void test_misses(void **state)
{
    (void)state;
    struct gate_history h = {.best = 1000};
    for (int n = 1; n <= GATE_MISSES_MAX + 2; n++) {
        int calls = 0;
        for (gate_history_missed(&h, REFUSAL_BUSY_TABLE); h.skips > 0; calls++)
            gate_history_ran(&h, &quiet, 1000, false);
        assert_int_equal(calls, (1 << (n < GATE_MISSES_MAX ? n : GATE_MISSES_MAX)) - 1);
    }
    gate_history_lent(&h, 1000, 1000);
    /* Two loans that were under way together count once. */
    gate_history_missed(&h, REFUSAL_BUSY_TABLE);
    gate_history_missed(&h, REFUSAL_BUSY_TABLE);
    assert_int_equal(h.skips, 1);
}

static void test_slow_export(void **state)
{
    (void)state;
    struct gate_history h = {0};
    (void)after_calls(&h, 1, GATE_SLOW_US - 1, true);
    assert_int_equal(h.skips, 0);
    (void)after_calls(&h, 100, GATE_SLOW_US, true);
    assert_int_equal(h.skips, GATE_CALLS_KEPT);
    assert_int_equal(after_calls(&h, GATE_CALLS_KEPT, GATE_SLOW_US, false), REFUSAL_NONE);
    assert_int_equal(h.skips, 0);
}

static void test_cost_of_locks(void **state)
{
    (void)state;
    static const struct {
        struct lock_report report;
        bool pays, is_declined;
    } cases[] = {
        {{GATE_RELATIONS_FREE, GATE_LOCKS_FREE, 0}, true, false},
        {{301, 310, 2000}, false, true},
        {{301, 310, USEC_PER_SEC}, true, false},
        {{2, 12000, 200}, false, false},
        {{2, 12000, 50000}, true, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct lock_report *r = &cases[i].report;
        struct gate_history h = {0};
        gate_history_listed(&h, &quiet, r);
        gate_history_lent(&h, USEC_PER_SEC, r->worked);
        assert_int_equal(gate_locks_cost_more(r), cases[i].is_declined);
        assert_int_equal(gate_pays_for_locks(&h, &quiet), cases[i].pays);
        if (cases[i].pays)
            continue;
        assert_int_equal(after_calls(&h, 500, TRIP + r->worked, false), REFUSAL_LOCKS);
        (void)after_calls(&h, 1000, TRIP + r->worked, false);
        assert_true(gate_pays_for_locks(&h, &quiet));
    }
}

static void test_patience(void **state)
{
    (void)state;
    static const struct {
        usec_t best, last, patience;
    } rows[] = {{0, 0, 100},
                {50, 400, 400},
                {50, 9 * USEC_PER_SEC, GATE_PATIENCE_MAX},
                {8 * USEC_PER_SEC, 9 * USEC_PER_SEC, 4 * USEC_PER_SEC}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct gate_history h = {.best = rows[i].best, .last = rows[i].last};
        assert_int_equal(gate_patience(&h, 100), rows[i].patience);
    }
}

/* -- a model of the primary, a replica and the stream ------------------------------------------ */

enum { XIDS = 8, START = 100 };

struct model {
    struct prng r;
    /* Transaction i has the id first_xid + i. The sets have a bit for each. */
    uint64_t first_xid;
    unsigned writes_table, asynchronous, visible;
    /* Where its commit record ends, or 0. */
    lsn_t end[XIDS];
    lsn_t inserted, flushed, received, replayed, streamed;
    struct table_commits table;
};

/* Returns the transactions whose commits end at or below lsn. */
static unsigned committed_by(const struct model *m, lsn_t lsn)
{
    unsigned set = 0;
    for (unsigned i = 0; i < XIDS; i++)
        set |= m->end[i] && m->end[i] <= lsn ? 1U << i : 0;
    return set;
}

static uint64_t xid_of(const struct model *m, unsigned i)
{
    const uint64_t xid = m->first_xid + i;
    return m->first_xid <= UINT32_MAX && xid > UINT32_MAX ? xid + 3 : xid;
}

static void move_towards(struct model *m, lsn_t *position, lsn_t limit)
{
    *position = limit - prng_below(&m->r, (uint32_t)(limit - *position) + 1) / 2;
}

static void stream_more(struct model *m)
{
    move_towards(m, &m->streamed, m->flushed);
    while (m->table.seen < m->streamed) {
        m->table.seen++;
        for (unsigned i = 0; i < XIDS; i++) {
            if (m->end[i] != m->table.seen)
                continue;
            gate_commits_add(&commits, (uint32_t)xid_of(m, i), m->end[i]);
            m->table.last = m->writes_table >> i & 1 ? m->end[i] : m->table.last;
        }
    }
}

/* A commit is written first and shown later: at any time if it is asynchronous, else after its flush. */
static void run_a_while(struct model *m)
{
    for (uint32_t n = prng_below(&m->r, 12); n > 0; n--) {
        const unsigned i = prng_below(&m->r, XIDS), event = prng_below(&m->r, 9);
        if (event == 0 && !m->end[i])
            m->end[i] = ++m->inserted;
        else if (event == 1)
            m->inserted++;
        else if (event == 2)
            move_towards(m, &m->flushed, m->inserted);
        else if (event == 3)
            move_towards(m, &m->received, m->flushed);
        else if (event == 4)
            move_towards(m, &m->replayed, m->received);
        else if (event == 5)
            stream_more(m);
        else if (m->end[i] && (m->asynchronous >> i & 1 || m->end[i] <= m->flushed))
            m->visible |= 1U << i;
    }
}

/* As in PostgreSQL, xmax follows the newest transaction that has ended. */
static struct gate_snapshot take_snapshot(const struct model *m)
{
    char text[256];
    struct strbuf b;
    unsigned xmin = 0, xmax = 0;
    while (m->visible >> xmin & 1)
        xmin++;
    while (m->visible >> xmax)
        xmax++;
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "%" PRIu64 ":%" PRIu64 ":", xid_of(m, xmin), xid_of(m, xmax));
    for (unsigned i = xmin; i < xmax; i++)
        if (!(m->visible >> i & 1))
            strbuf_addf(&b, "%s%" PRIu64, i > xmin ? "," : "", xid_of(m, i));
    return snapshot_of(text);
}

enum rule { EXACT = 0, WITHOUT_A, FLUSH_AS_P, WITHOUT_Q, FLUSH_WITHOUT_Q, RULE_NR };

static struct gate_facts weakened(struct gate_facts f, enum rule rule, lsn_t flushed)
{
    if (rule == WITHOUT_A)
        f.after = START;
    if (rule == FLUSH_AS_P || rule == FLUSH_WITHOUT_Q)
        f.inserted = f.bound = flushed;
    if (rule == WITHOUT_Q || rule == FLUSH_WITHOUT_Q)
        f.first_unseen = NONE;
    return f;
}

/* Lends one read. Sets the bit of each rule that accepts it, and returns whether the answer is right. */
static bool lend_read(struct model *m, unsigned *accepted)
{
    struct gate_facts f = {0};
    for (int i = 0; i < 4; i++)
        run_a_while(m);
    /* An earlier gate may have had the same snapshot. */
    const struct gate_snapshot earlier = take_snapshot(m);
    const lsn_t earlier_inserted = m->inserted;
    run_a_while(m);
    const struct gate_snapshot s = take_snapshot(m);
    const unsigned on_primary = m->visible;
    run_a_while(m);
    const lsn_t flushed = m->flushed;
    f.inserted = m->inserted;
    f.bound = gate_snapshot_equal(&earlier, &s) ? earlier_inserted : f.inserted;
    run_a_while(m);
    f.before = m->replayed;
    run_a_while(m);
    const unsigned on_replica = committed_by(m, m->replayed);
    run_a_while(m);
    f.after = m->received;
    for (int i = 0; i < 4; i++) {
        f.commits = m->table;
        run_a_while(m);
        f.first_unseen = gate_first_unseen(&commits, &s, 0);
        for (enum rule rule = EXACT; rule < RULE_NR; rule++) {
            const struct gate_facts weaker = weakened(f, rule, flushed);
            *accepted |= gate_judge(&weaker) == GATE_SAME ? 1U << rule : 0;
        }
    }
    return ((on_primary ^ on_replica) & m->writes_table) == 0;
}

static void test_model(void **state)
{
    (void)state;
    enum { READS = 20000 };
    unsigned wrong[RULE_NR] = {0}, lent_after_a_write = 0;
    for (unsigned seed = 0; seed < READS; seed++) {
        struct model m = {.first_xid = seed % 2 ? 1000 : UINT32_MAX - 3,
                          .table = {.seen = START, .last = START}};
        unsigned accepted = 0;
        m.inserted = m.flushed = m.received = m.replayed = m.streamed = START;
        prng_init(&m.r, seed);
        m.writes_table = prng_below(&m.r, 1U << XIDS);
        m.asynchronous = prng_below(&m.r, 1U << XIDS);
        gate_commits_reset(&commits, 1, (uint32_t)m.first_xid);
        const bool right = lend_read(&m, &accepted);
        for (enum rule rule = EXACT; rule < RULE_NR; rule++)
            wrong[rule] += !right && accepted >> rule & 1;
        if (wrong[EXACT])
            fail_msg("seed %u: a wrong answer counts", seed);
        lent_after_a_write += accepted >> EXACT & 1 && m.table.last > START;
    }
    assert_true(lent_after_a_write > READS / 20);
    for (enum rule rule = WITHOUT_A; rule < RULE_NR; rule++)
        if (!wrong[rule])
            fail_msg("the model does not refute rule %d", (int)rule);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_long_writer),   cmocka_unit_test(test_busy_machine),
        cmocka_unit_test(test_snapshots),     cmocka_unit_test(test_long_snapshot),
        cmocka_unit_test(test_commits),       cmocka_unit_test(test_horizon),
        cmocka_unit_test(test_judge),         cmocka_unit_test(test_times),
        cmocka_unit_test(test_last_added),    cmocka_unit_test(test_slow_export),
        cmocka_unit_test(test_cost_of_locks), cmocka_unit_test(test_patience),
        cmocka_unit_test(test_misses),        cmocka_unit_test(test_model),
        cmocka_unit_test(test_last_aborted),  cmocka_unit_test(test_samples),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
