/* What the primary shows, by its snapshot and the WAL stream, and when a session may use it. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/demand.h"
#include "proxy/core/route/visible_commits.h"

static struct gate_commits commits;

/* The stream began at 80 with id 10. The id 11 is still open, and 13 has committed before 12. */
static int stream_commits(void **state)
{
    (void)state;
    gate_commits_reset(&commits, 80, 10);
    gate_commits_add(&commits, 10, 104);
    gate_commits_add(&commits, 13, 200);
    gate_commits_add(&commits, 12, 304);
    return 0;
}

static void advance(struct visible_commits *v, lsn_t seen)
{
    if (visible_commits_may_rise(v, seen, v->upto))
        visible_commits_raise(v, seen, gate_first_unseen(&commits, &v->snapshot, v->upto));
}

static void test_bound(void **state)
{
    (void)state;
    static const struct {
        const char *snapshot;
        lsn_t flushed, seen, upto;
        enum visible_snapshot state;
    } rows[] = {
        {"11:14:11", 400, 400, 400, SNAPSHOT_PASSED},
        {"11:14:11", 400, 504, 400, SNAPSHOT_PASSED},
        {"11:14:11", 400, 320, 320, SNAPSHOT_CURRENT},
        {"11:14:11,12", 400, 400, 303, SNAPSHOT_PASSED},
        {"11:11:", 400, 400, 199, SNAPSHOT_PASSED},
        {"10:14:10,11", 400, 400, 103, SNAPSHOT_PASSED},
        {"11:14:11", 400, 0, 0, SNAPSHOT_CURRENT},
        {"9:14:9,11", 400, 400, 0, SNAPSHOT_UNUSABLE},
        {"", 400, 400, 0, SNAPSHOT_UNUSABLE},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct visible_commits v = {0};
        visible_commits_take(&v, slice_of(rows[i].snapshot), rows[i].flushed);
        advance(&v, rows[i].seen);
        if (v.upto != rows[i].upto || v.state != rows[i].state)
            fail_msg("row %zu: up to %u, state %d", i, (unsigned)v.upto, (int)v.state);
    }
}

static void test_bound_follows_the_stream_and_never_sinks(void **state)
{
    struct visible_commits v = {0};
    (void)state;
    visible_commits_take(&v, slice_of("11:14:11"), 400);
    advance(&v, 320);
    advance(&v, 400);
    assert_int_equal(v.upto, 400);
    visible_commits_take(&v, slice_of("11:11:"), 504);
    advance(&v, 504);
    assert_int_equal(v.upto, 400);
}

/* The session has read on a replica at the moment 15. The primary had flushed 400 at the moment 20. */
static void test_session_waits_for_what_it_has_seen(void **state)
{
    (void)state;
    static const struct positions asked = {.n = 1,
                                           .all = {{.asked_at = 20, .lsn = 400, .inserted = 400}}};
    static const struct {
        lsn_t seen_upto, visible, stream, last;
        bool waits, needs_sample;
    } rows[] = {
        {0, 400, 400, 304, false, false},
        {0, 304, 400, 304, false, false},
        {0, 303, 400, 304, true, false},
        {0, 304, 320, 304, true, false},
        {200, 303, 400, 304, false, false},
        /* The replica may have shown the record that begins at 200 and ends at 304. */
        {201, 303, 400, 304, true, false},
        {201, 303, 400, 200, false, false},
        {201, 304, 400, 304, false, false},
        {200, 400, 0, 0, true, true},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct freshness session = {.seen_at = 15, .seen_upto = rows[i].seen_upto};
        const struct demand d = {.follows_session = true, .session = &session};
        const struct wal_facts wal = {
            &asked, {.seen = rows[i].stream, .last = rows[i].last}, 30, false};
        const struct shortfall s = demand_of_primary(&d, rows[i].visible, &wal);
        if ((s.reason != RR_NONE) != rows[i].waits || s.needs_sample != rows[i].needs_sample)
            fail_msg("row %zu: state %d", i, (int)s.commits.state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bound),
        cmocka_unit_test(test_bound_follows_the_stream_and_never_sinks),
        cmocka_unit_test(test_session_waits_for_what_it_has_seen),
    };
    return cmocka_run_group_tests(tests, stream_commits, NULL);
}
