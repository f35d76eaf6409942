/* A connection that breaks: what the peer sent before is read first where it is wanted. An answer that is wanted as a whole. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proxy/net/stream.h"
#include "replication/base/err.h"
#include "replication/base/loop.h"
#include "connected_pair.h"

static char got[64];
static size_t got_n;
static int errors, ends;

static void over(struct stream *s)
{
    struct loop *l = s->loop;
    stream_close(s);
    loop_stop(l);
}

/* In small pieces, so that the rest has to be come back for. */
static void on_readable(struct stream *s)
{
    struct err e = {0};
    const long n = stream_recv(s, got + got_n, 4, &e);
    if (n > 0) {
        got_n += (size_t)n;
    } else if (n != ERR_AGAIN) {
        ends++;
        over(s);
    }
}

static void on_error(struct stream *s, const struct err *e)
{
    (void)e;
    errors++;
    over(s);
}

static void nothing(struct stream *s)
{
    (void)s;
}

static void run(bool last_words)
{
    const struct stream_ops ops = {.on_ready = nothing,
                                   .on_readable = on_readable,
                                   .on_drained = nothing,
                                   .on_hangup = nothing,
                                   .on_error = on_error,
                                   .last_words = last_words};
    const struct linger reset = {.l_onoff = 1, .l_linger = 0};
    struct loop l;
    struct stream s;
    struct err e = {0};
    int fd[2];
    got_n = 0;
    errors = ends = 0;
    connected_pair(fd, 0);
    assert_int_equal(send(fd[0], "last words", 10, 0), 10);
    assert_int_equal(setsockopt(fd[0], SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
    close(fd[0]);
    assert_int_equal(loop_init(&l, "test", 0, &e), 0);
    assert_int_equal(stream_open(&s, &ops, &l, fd[1], &e), 0);
    loop_run_here(&l);
    loop_fini(&l);
}

static void test_reset_behind_data(void **state)
{
    (void)state;
    run(true);
    assert_int_equal(got_n, 10);
    assert_memory_equal(got, "last words", 10);
    assert_int_equal(errors + ends, 1);
}

static void test_reset_not_wanted(void **state)
{
    (void)state;
    run(false);
    assert_int_equal(got_n, 0);
    assert_int_equal(errors, 1);
}

static bool is_told(const struct stream *s)
{
    struct pollfd p = {.fd = s->fd, .events = POLLIN};
    return poll(&p, 1, 0) == 1;
}

static void test_expected_length(void **state)
{
    (void)state;
    const struct stream_ops ops = {.on_readable = on_readable, .on_error = on_error};
    struct loop l;
    struct stream s;
    struct err e = {0};
    int fd[2];
    connected_pair(fd, 0);
    assert_int_equal(loop_init(&l, "test", 0, &e), 0);
    assert_int_equal(stream_open(&s, &ops, &l, fd[1], &e), 0);
    stream_expect(&s, 8);
    stream_send(&s, "?", 1);
    assert_int_equal(send(fd[0], "first", 5, 0), 5);
    assert_false(is_told(&s));
    assert_true(stream_holds_back(&s));
    assert_int_equal(send(fd[0], "rest", 4, 0), 4);
    assert_true(is_told(&s));
    got_n = 0;
    while (stream_recv(&s, got, 4, &e) > 0)
        got_n++;
    assert_int_equal(got_n, 3);
    /* It holds until something else is sent, or the rest is wanted as it comes, or nothing more will. */
    assert_int_equal(send(fd[0], "x", 1, 0), 1);
    assert_false(is_told(&s));
    stream_send(&s, "?", 1);
    assert_true(is_told(&s));
    stream_expect(&s, 8);
    stream_send(&s, "?", 1);
    assert_false(is_told(&s));
    stream_expect_any(&s);
    assert_true(is_told(&s));
    assert_false(stream_holds_back(&s));
    stream_expect(&s, 8);
    stream_send(&s, "?", 1);
    close(fd[0]);
    assert_true(is_told(&s));
    stream_close(&s);
    loop_fini(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_expected_length),
        cmocka_unit_test(test_reset_behind_data),
        cmocka_unit_test(test_reset_not_wanted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
