/* The sender of internal statements and the callbacks of their answers, without a socket. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/context/worker.h"
#include "proxy/pool/lease.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/wire/frame.h"
#include "expect_bug.h"

static struct worker worker;
static struct server server;
static struct lease lease;
static uint8_t sent[4 * GATHER_SCRATCH];
static size_t n_sent;
static char calls[256];
static struct strbuf trace;

void stream_send(struct stream *s, const void *p, size_t n)
{
    assert_ptr_equal(s, &server.st);
    memcpy(sent + n_sent, p, n);
    n_sent += n;
}

void stream_sendv(struct stream *s, const struct iovec *iov, int n)
{
    for (int i = 0; i < n; i++)
        stream_send(s, iov[i].iov_base, iov[i].iov_len);
}

void reports_settle(struct server *s)
{
    (void)s;
}

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    (void)s;
    strbuf_addf(&trace, "row(%.*s) ", (int)n, (const char *)body);
}

static void on_piece(struct server *s, void *ref, uint8_t type, const uint8_t *p, size_t n)
{
    assert_ptr_equal(ref, s);
    strbuf_addf(&trace, "%c(%.*s) ", type ? type : '+', (int)n, (const char *)p);
}

static void on_ended(struct server *s, const struct pl_entry *e)
{
    static const char *const fates[] = {
        [PL_DONE] = "done ", [PL_FAILED] = "failed ", [PL_SKIPPED] = "skipped "};
    (void)s;
    strbuf_adds(&trace, fates[e->fate]);
}

static void then(struct server *s, const struct err *refused)
{
    assert_false(s->awaited);
    assert_int_equal(s->refused.code, 0);
    strbuf_addf(&trace, "then(%s) ", refused ? refused->text : "");
}

static const struct internal awaited = {.at_once = true,
                                        .answer = {.row = on_row, .ended = on_ended, .then = then}};
static const struct answer_ops in_pieces = {.piece = on_piece, .ended = on_ended};

static int setup(void **state)
{
    (void)state;
    server = (struct server){.w = &worker, .lease = &lease, .state = SERVER_LINKED, .tx = 'I'};
    pipeline_init(&server.pl, server.pl_inline, PL_INLINE);
    gather_drop(&worker.gather);
    strbuf_init(&trace, calls, sizeof(calls));
    n_sent = 0;
    return 0;
}

/* Every body is "abcd", and n bytes of it have arrived. */
static enum pl_verdict take(char type, size_t n)
{
    struct pl_entry done;
    const struct frame f = {.type = (uint8_t)type, .body_len = 4, .total = FRAME_HEADER + 4};
    return type == 'Z' ? answer_take_ready(&server, (const uint8_t *)"I", 1, &done)
                       : answer_take(&server, &f, (const uint8_t *)"abcd", n);
}

static void swallow(const char *types)
{
    for (; *types; types++)
        assert_int_equal(take(*types, 4), PL_SWALLOW);
}

static void assert_sent(const char *types)
{
    size_t at = 0;
    for (; *types; types++) {
        assert_true(at < n_sent);
        assert_int_equal(sent[at], *types);
        at += 1 + be32(sent + at + 1);
    }
    assert_int_equal(at, n_sent);
}

static void test_forms(void **state)
{
    static const struct {
        enum internal_form form;
        bool drops_unnamed;
        struct slice text;
        const char *messages, *answers;
    } rows[] = {
        {INTERNAL_QUERY, true, {"a;b", 3}, "Q", "TDCCZ"},
        {INTERNAL_CALL, false, {"F\0\0\0\4", 5}, "F", "VZ"},
        {INTERNAL_SYNC, false, {"", 0}, "S", "Z"},
        {INTERNAL_PIPELINED, true, {";a ';';;b", 9}, "PBEPBEC", "12DC12C3"},
        {INTERNAL_COMMITTED, true, {"a", 1}, "PBEPBEPBEC", "12C12C12C3"},
        {INTERNAL_MESSAGES, true, {"E\0\0\0\4", 5}, "EC", "C3"},
        {INTERNAL_BIND, false, {"s", 1}, "B", "2"},
        {INTERNAL_FETCH, false, {"s", 1}, "BEH", "2Ds"},
        {INTERNAL_PORTAL, false, {"s", 1}, "BEC", "2C3"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct internal what = {.form = rows[i].form, .answer.ended = on_ended};
        setup(state);
        server.unnamed = 1;
        assert_true(internal_send_with(&server, &what, rows[i].text, NULL));
        assert_sent("");
        gather_flush(&worker.gather);
        assert_sent(rows[i].messages);
        swallow(rows[i].answers);
        assert_true(pipeline_empty(&server.pl));
        assert_string_equal(calls, "done ");
        assert_int_equal(server.unnamed, !rows[i].drops_unnamed);
    }
}

static void test_long_text_is_not_borrowed(void **state)
{
    static char sql[2 * GATHER_SCRATCH];
    (void)state;
    memset(sql, ' ', sizeof(sql) - 1);
    assert_true(internal_send(&server, &internal_setup, sql));
    assert_sent("Q");
}

static void test_awaited(void **state)
{
    static struct stream other;
    (void)state;
    gather_begin(&worker.gather, &other);
    gather_ref(&worker.gather, "x", 1);
    assert_true(internal_send(&server, &internal_query, "a"));
    assert_true(internal_send(&server, &awaited, "b"));
    assert_sent("QQ");
    assert_true(gather_to(&worker.gather, &other));
    EXPECT_BUG((void)!internal_send(&server, &internal_query, "c"));
    swallow("TDCZTD");
    assert_int_equal(take('D', 2), PL_SWALLOW);
    answer_take_rest(&server, (const uint8_t *)"cd", 2);
    assert_int_equal(pipeline_error(&server.pl), PL_SWALLOW);
    swallow("Z");
    err_set(&server.refused, ERR_STATE, "no");
    answer_continue(&server, &awaited.answer);
    assert_string_equal(calls, "row(abcd) row() failed then(no) ");
}

static void test_client_has_gone(void **state)
{
    (void)state;
    assert_true(internal_send(&server, &awaited, "a"));
    assert_false(answer_abandon(&server));
    assert_false(server.awaited);
    swallow("TDCZ");
    assert_string_equal(calls, "skipped ");
}

static void test_error_skips_to_sync(void **state)
{
    static const struct internal run = {.form = INTERNAL_PORTAL, .answer.ended = on_ended};
    (void)state;
    assert_true(internal_send(&server, &run, "a"));
    swallow("2");
    assert_int_equal(pipeline_error(&server.pl), PL_FORWARD);
    answer_skip(&server);
    assert_true(internal_send(&server, &run, "b"));
    assert_true(answer_expect(&server, PL_SYNC, NULL, NULL));
    assert_int_equal(take('Z', 1), PL_FORWARD);
    assert_string_equal(calls, "failed skipped ");
}

static void test_entry_ends_with_its_last_piece(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++)
        assert_true(answer_expect(&server, PL_DESCRIBE_HIDDEN, &server, &in_pieces));
    assert_int_equal(take('D', 4), PL_BROKEN);
    swallow("t");
    assert_int_equal(take('T', 1), PL_SWALLOW);
    answer_take_rest(&server, (const uint8_t *)"bcd", 3);
    assert_int_equal(take('T', 1), PL_SWALLOW);
    assert_true(answer_abandon(&server));
    answer_drop(&server);
    assert_string_equal(calls, "t(abcd) T(a) +(bcd) done T(a) skipped ");
}

static void test_full_pipeline(void **state)
{
    (void)state;
    for (int i = 0; i < PL_MAX; i++)
        assert_true(answer_expect(&server, PL_BIND, NULL, NULL));
    assert_false(internal_send(&server, &awaited, "a"));
    assert_false(server.awaited);
    assert_sent("");
    assert_string_equal(calls, "skipped ");
    free(server.pl.ring);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test_setup(test_long_text_is_not_borrowed, setup),
        cmocka_unit_test_setup(test_awaited, setup),
        cmocka_unit_test_setup(test_client_has_gone, setup),
        cmocka_unit_test_setup(test_error_skips_to_sync, setup),
        cmocka_unit_test_setup(test_entry_ends_with_its_last_piece, setup),
        cmocka_unit_test_setup(test_full_pipeline, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
