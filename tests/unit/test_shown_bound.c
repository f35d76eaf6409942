/* How far the WAL stream lowers the bound of the commits that the primary shows. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/prng.h"
#include "proxy/core/route/shown_bound.h"

/* What a worker knows. */
static struct {
    struct gate_commits commits;
    struct positions history;
    struct shown_bound bound;
    usec_t now;
} worker;

static int begin_stream(void **state)
{
    (void)state;
    memset(&worker, 0, sizeof(worker));
    gate_commits_reset(&worker.commits, 8, 10);
    return 0;
}

static lsn_t newest_bound(void)
{
    return worker.history.all[worker.history.n - 1].shown.upto;
}

static lsn_t stream_reaches(lsn_t seen)
{
    struct shown_bound *b = &worker.bound;
    if (b->awaited)
        shown_bound_settle(b, seen,
                           gate_last_added(&worker.commits, &b->earlier.ids, &b->later.ids));
    shown_bound_apply(b, &worker.history);
    return newest_bound();
}

/* `shown` is a value of SHOWN_SQL. */
static void primary_answers(const char *shown, lsn_t flushed, lsn_t inserted)
{
    const struct position *last = positions_newest(&worker.history);
    const struct position p = {
        .asked_at = ++worker.now,
        .lsn = flushed,
        .inserted = inserted,
        .shown = shown_next(last ? last->shown : (struct shown){0}, shown_parse(shown), inserted)};
    positions_add(&worker.history, p);
    shown_bound_take(&worker.bound, &p, (struct slice){shown, strcspn(shown, " ")});
}

static void streamed_commits_bound_a_snapshot(void **state)
{
    (void)state;
    primary_answers("10:10: committed", 80, 80);
    primary_answers("11:13:11 committed", 200, 304);
    assert_int_equal(stream_reaches(80), 304);
    gate_commits_add(&worker.commits, 12, 104);
    assert_int_equal(stream_reaches(104), 304);
    gate_commits_add(&worker.commits, 10, 160);
    assert_int_equal(stream_reaches(160), 160);
    assert_int_equal(worker.bound.awaited, 0);

    primary_answers("11:14:11 aborted", 200, 400);
    assert_int_equal(stream_reaches(200), 160);
}

static void an_unflushed_commit_keeps_the_insert_position(void **state)
{
    (void)state;
    primary_answers("10:10: committed", 80, 80);
    gate_commits_add(&worker.commits, 10, 104);
    primary_answers("12:12: committed", 104, 200);
    assert_int_equal(stream_reaches(104), 200);
    assert_int_equal(worker.bound.awaited, 0);
    primary_answers("12:12: committed", 104, 304);
    assert_int_equal(stream_reaches(104), 200);
}

static void nothing_is_lowered_without_a_stream(void **state)
{
    (void)state;
    primary_answers("10:10: committed", 80, 80);
    gate_commits_add(&worker.commits, 10, 104);
    primary_answers("11:11: committed", 104, 200);
    assert_int_equal(stream_reaches(0), 200);
    assert_int_equal(worker.bound.awaited, 0);
}

static void an_ancient_snapshot_bounds_nothing(void **state)
{
    (void)state;
    primary_answers("10:10: committed", 80, 80);
    primary_answers("3000000000:3000000000: committed", 9000, 9200);
    assert_int_equal(stream_reaches(9000), 9200);
}

enum { FIRST_ID = 10, N_IDS = 200, OPEN_MAX = 4 };

/* A primary whose transactions write, commit with or without a flush, or roll back. */
struct model {
    lsn_t inserted, flushed, seen, last_shown;
    uint32_t next, xmax, open[OPEN_MAX];
    lsn_t commit_end[FIRST_ID + N_IDS];
};

static void end_transaction(struct model *m, uint32_t *slot, struct prng *rng)
{
    const uint32_t fate = prng_below(rng, 8);
    if (fate > 0)
        m->last_shown = m->commit_end[*slot] = m->inserted;
    if (fate > 1)
        m->flushed = m->inserted;
    m->xmax = *slot >= m->xmax ? *slot + 1 : m->xmax;
    *slot = 0;
}

static void advance_stream(struct model *m)
{
    for (uint32_t id = FIRST_ID; id < m->next; id++)
        if (m->commit_end[id] > m->seen && m->commit_end[id] <= m->flushed)
            gate_commits_add(&worker.commits, id, m->commit_end[id]);
    m->seen = m->flushed;
}

static void ask_model(const struct model *m)
{
    char text[128];
    struct strbuf b;
    const char *separator = "";
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "%d:%u:", FIRST_ID, m->xmax);
    for (int i = 0; i < OPEN_MAX; i++) {
        if (m->open[i] && m->open[i] < m->xmax) {
            strbuf_addf(&b, "%s%u", separator, m->open[i]);
            separator = ",";
        }
    }
    const bool aborted = m->xmax > FIRST_ID && !m->commit_end[m->xmax - 1];
    strbuf_adds(&b, aborted ? " aborted" : " committed");
    primary_answers(text, m->flushed, m->inserted);
}

static void no_bound_misses_a_shown_commit(void **state)
{
    unsigned n_lowered = 0;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct model m = {
            .inserted = 8, .flushed = 8, .seen = 8, .next = FIRST_ID, .xmax = FIRST_ID};
        struct prng rng;
        prng_init(&rng, seed);
        (void)begin_stream(state);
        while (m.next < FIRST_ID + N_IDS) {
            uint32_t *slot = &m.open[prng_below(&rng, OPEN_MAX)];
            m.inserted += 8;
            if (*slot)
                end_transaction(&m, slot, &rng);
            else
                *slot = m.next++;
            if (prng_below(&rng, 3) > 0)
                continue;
            ask_model(&m);
            const lsn_t given = newest_bound();
            if (prng_below(&rng, 2))
                advance_stream(&m);
            const lsn_t bound = stream_reaches(m.seen);
            assert_true(bound >= m.last_shown);
            n_lowered += bound < given;
        }
    }
    assert_true(n_lowered > 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(streamed_commits_bound_a_snapshot, begin_stream),
        cmocka_unit_test_setup(an_unflushed_commit_keeps_the_insert_position, begin_stream),
        cmocka_unit_test_setup(nothing_is_lowered_without_a_stream, begin_stream),
        cmocka_unit_test_setup(an_ancient_snapshot_bounds_nothing, begin_stream),
        cmocka_unit_test(no_bound_misses_a_shown_commit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
