/* Which reads may share a server connection: the history of a kind, and the forms of requests. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/route/sharing.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "replication/base/prng.h"

static const struct share_call quick = {.took = 100, .answer_bytes = 80};

static struct share_history after(int n, const struct share_call *call)
{
    struct share_history h = {0};
    for (int i = 0; i < n; i++)
        share_history_add(&h, call);
    return h;
}

static void a_kind_shares_after_enough_short_calls(void **state)
{
    struct share_history h = after(SHARE_RUNS - 1, &quick);
    (void)state;
    assert_false(share_history_allows(&h));
    share_history_add(&h, &quick);
    assert_true(share_history_allows(&h));
    h = after(100000, &quick);
    assert_true(share_history_allows(&h));
}

static void one_bad_call_starts_the_count_again(void **state)
{
    const struct share_call bad[] = {{.took = SHARE_SLOW_US, .own = SHARE_SLOW_US, .shared = true},
                                     {.took = 100, .answer_bytes = SHARE_ANSWER_MAX + 1},
                                     {.took = 100, .failed = true}};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        struct share_history h = after(SHARE_RUNS, &quick);
        share_history_add(&h, &bad[i]);
        for (int j = 0; j < SHARE_RUNS; j++) {
            assert_false(share_history_allows(&h));
            share_history_add(&h, &quick);
        }
        assert_true(share_history_allows(&h));
    }
}

static void very_slow_calls_leave_a_bounded_debt(void **state)
{
    static const struct {
        int slow_calls, calls_to_share;
    } rows[] = {{1, 2 * SHARE_RUNS}, {2, 3 * SHARE_RUNS}, {1000, SHARE_CREDIT_MAX + SHARE_RUNS}};
    const struct share_call slow = {.took = 3600 * USEC_PER_SEC, .own = 3600 * USEC_PER_SEC};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct share_history h = after(SHARE_CREDIT_MAX, &quick);
        for (int j = 0; j < rows[i].slow_calls; j++)
            share_history_add(&h, &slow);
        /* A failure does not cancel the debt. */
        share_history_add(&h, &(struct share_call){.failed = true});
        for (int j = 0; j < rows[i].calls_to_share; j++) {
            assert_false(share_history_allows(&h));
            share_history_add(&h, &quick);
        }
        assert_true(share_history_allows(&h));
    }
}

static void the_best_time_counts_not_the_load(void **state)
{
    const struct share_call loaded = {.took = SHARE_SHORT_US + 1};
    struct share_history h = after(10 * SHARE_RUNS, &loaded);
    (void)state;
    assert_false(share_history_allows(&h));
    share_history_add(&h, &quick);
    share_history_add(&h, &loaded);
    assert_true(share_history_allows(&h));

    /* A best time is forgotten with the credit. */
    share_history_add(&h, &(struct share_call){.failed = true});
    for (int i = 0; i < SHARE_RUNS; i++)
        share_history_add(&h, &loaded);
    assert_false(share_history_allows(&h));
}

static void a_stall_does_not_end_a_long_history(void **state)
{
    const struct share_call slow = {.took = SHARE_SLOW_US, .own = SHARE_SLOW_US, .shared = true};
    struct share_history h = after(SHARE_CREDIT_MAX, &quick);
    (void)state;
    for (int i = 0; i < 4 * SHARE_DEPTH; i++)
        share_history_add(&h,
                          i % SHARE_DEPTH ? &(struct share_call){.took = SHARE_SLOW_US} : &slow);
    assert_true(share_history_allows(&h));
    share_history_add(&h,
                      &(struct share_call){.took = SHARE_VERY_SLOW_US, .own = SHARE_VERY_SLOW_US});
    assert_false(share_history_allows(&h));
}

/* Sharing is what ends the stalls of an overloaded node, so they must not keep it from beginning. */
static void stalls_of_calls_that_do_not_share_cost_nothing(void **state)
{
    const struct share_call slow = {.took = SHARE_SLOW_US, .own = SHARE_SLOW_US};
    struct share_history h = {0};
    (void)state;
    for (int i = 0; i < SHARE_RUNS; i++) {
        share_history_add(&h, &slow);
        assert_false(share_history_allows(&h));
        share_history_add(&h, &quick);
    }
    assert_true(share_history_allows(&h));
}

/* Returns how many calls in a thousand are queued behind a slow one, which has on average half of a full send behind it. */
static int delayed_permille(uint64_t one_in, usec_t slow_us)
{
    enum { CALLS = 500000 };
    struct share_history h = {0};
    struct prng rng;
    int delayed = 0;
    prng_init(&rng, one_in);
    for (int i = 0; i < CALLS; i++) {
        const bool slow = prng_next(&rng) % one_in == 0;
        delayed += slow && share_history_allows(&h) ? (SHARE_DEPTH - 1) / 2 : 0;
        share_history_add(&h, slow ? &(struct share_call){.took = slow_us,
                                                          .own = slow_us,
                                                          .shared = share_history_allows(&h)}
                                   : &quick);
    }
    return delayed / (CALLS / 1000);
}

static void few_reads_are_queued_behind_slow_ones(void **state)
{
    (void)state;
    assert_int_equal(delayed_permille(100, SHARE_VERY_SLOW_US), 0);
    for (uint64_t one_in = 2; one_in <= 8192; one_in *= 2) {
        assert_in_range(delayed_permille(one_in, SHARE_VERY_SLOW_US), 0, 11);
        assert_in_range(delayed_permille(one_in, SHARE_SLOW_US), 0, 28);
    }
}

/* A letter for each message; lower case names a statement or, in Bind as 'x', a portal. */
static size_t build(const char *letters, uint8_t *out, size_t cap)
{
    struct writer w = writer_of(out, cap);
    for (const char *l = letters; *l; l++) {
        if (*l == 'Q') {
            encode_query(&w, "SELECT 1");
        } else if (*l == 'P' || *l == 'p') {
            encode_parse(&w, *l == 'p' ? "name" : "", slice_of("SELECT 1"), NULL, 0);
        } else if (strchr("Bbx", *l)) {
            encode_bind_head(&w, *l == 'x' ? "portal" : "", *l == 'B' ? "" : "name",
                             ENCODE_BIND_REST_EMPTY);
            encode_bind_rest_empty(&w);
        } else if (*l == 'D' || *l == 'd') {
            encode_describe(&w, *l == 'D' ? 'P' : 'S', "");
        } else if (*l == 'E' || *l == 'e') {
            encode_execute(&w, *l == 'e' ? "portal" : "", 0);
        } else if (*l == 'C') {
            encode_close(&w, 'S', "name");
        } else {
            encode_empty(&w, (uint8_t)*l);
        }
    }
    assert_false(w.bad);
    return w.n;
}

static void forms_of_requests(void **state)
{
    static const struct {
        const char *letters;
        bool shares;
        const char *statement;
    } rows[] = {{"Q", true, ""},        {"PBES", true, ""},     {"PBDES", true, ""},
                {"bES", true, "name"},  {"bDES", true, "name"}, {"", false, NULL},
                {"S", false, NULL},     {"QQ", false, NULL},    {"QS", false, NULL},
                {"BES", false, NULL},   {"PbES", false, NULL},  {"pbES", false, NULL},
                {"pBES", false, NULL},  {"xES", false, NULL},   {"beS", false, NULL},
                {"PBdES", false, NULL}, {"PBS", false, NULL},   {"PBE", false, NULL},
                {"PBEH", false, NULL},  {"bEES", false, NULL},  {"bEbES", false, NULL},
                {"bECS", false, NULL},  {"bESS", false, NULL},  {"PBEQ", false, NULL}};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        uint8_t bytes[256];
        struct share_request r;
        const size_t n = build(rows[i].letters, bytes, sizeof(bytes));
        if (share_request_read(bytes, n, &r) != rows[i].shares)
            fail_msg("%s", rows[i].letters);
        if (!rows[i].shares)
            continue;
        assert_true(slice_eq(r.statement, rows[i].statement));
        if (r.statement.n > 0) {
            assert_int_equal(r.rest_len, ENCODE_BIND_REST_EMPTY);
            assert_int_equal(bytes[r.rest_at + r.rest_len], rows[i].letters[1]);
        }
        for (size_t cut = 0; cut < n; cut++)
            assert_false(share_request_read(bytes, cut, &r));
    }
}

static void a_long_request_does_not_share(void **state)
{
    static uint8_t bytes[2 * SHARE_REQUEST_MAX];
    static char sql[SHARE_REQUEST_MAX];
    struct writer w = writer_of(bytes, sizeof(bytes));
    struct share_request r;
    (void)state;
    memset(sql, ' ', sizeof(sql) - 1);
    encode_query(&w, sql);
    assert_false(share_request_read(bytes, w.n, &r));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_kind_shares_after_enough_short_calls),
        cmocka_unit_test(one_bad_call_starts_the_count_again),
        cmocka_unit_test(very_slow_calls_leave_a_bounded_debt),
        cmocka_unit_test(the_best_time_counts_not_the_load),
        cmocka_unit_test(a_stall_does_not_end_a_long_history),
        cmocka_unit_test(stalls_of_calls_that_do_not_share_cost_nothing),
        cmocka_unit_test(few_reads_are_queued_behind_slow_ones),
        cmocka_unit_test(forms_of_requests),
        cmocka_unit_test(a_long_request_does_not_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
