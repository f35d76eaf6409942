/* A message to a name that has several addresses, of which only the last one accepts it. With real sockets. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "proxy/net/oneshot.h"

enum { LONG_MS = 60000 };

/* Without a host, the resolver returns ::1 and 127.0.0.1, whatever /etc/hosts says. */
static const char *const both_loopbacks = NULL;

static struct loop loop;
static struct oneshot sender;
static struct addrinfo *addresses;
static char port[NI_MAXSERV];
static int ends;
static bool failed, closed;

static void resolve(void)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    if (addresses)
        freeaddrinfo(addresses);
    assert_int_equal(getaddrinfo(both_loopbacks, port, &hints, &addresses), 0);
    assert_non_null(addresses->ai_next);
}

/* Returns -1 if the machine lacks the address, or the port is taken. */
static int bind_to(const struct addrinfo *a)
{
    const int fd = socket(a->ai_family, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, a->ai_addr, a->ai_addrlen) == 0)
        return fd;
    close(fd);
    return -1;
}

/* Binds one port on both addresses. Until a socket listens, its address refuses connections. */
static void bind_both(int *first, int *last)
{
    for (int tries = 0; tries < 100; tries++) {
        struct sockaddr_storage own;
        socklen_t n = sizeof(own);
        snprintf(port, sizeof(port), "0");
        resolve();
        *last = bind_to(addresses->ai_next);
        if (*last < 0)
            skip(); /* no IPv6 */
        assert_int_equal(getsockname(*last, (struct sockaddr *)&own, &n), 0);
        assert_int_equal(
            getnameinfo((struct sockaddr *)&own, n, NULL, 0, port, sizeof(port), NI_NUMERICSERV),
            0);
        resolve();
        *first = bind_to(addresses);
        if (*first >= 0)
            return;
        close(*last);
    }
    fail_msg("no port is free on both addresses");
}

static void on_end(struct oneshot *c, const struct err *why)
{
    (void)c;
    ends++;
    failed = why != NULL;
}

static void on_closed(struct oneshot *c)
{
    (void)c;
    closed = true;
}

/* Returns when the connection to the first address has been started. */
static void start(void)
{
    struct err e = {0};
    sender = (struct oneshot){.timeout_ms = LONG_MS, .on_end = on_end, .on_closed = on_closed};
    sender.bytes[0] = 'x';
    sender.message = writer_of(sender.bytes, sizeof(sender.bytes));
    sender.message.n = 1;
    ends = 0;
    closed = false;
    assert_int_equal(oneshot_start_by_name(&sender, &loop, both_loopbacks, port, &e), 0);
    while (sender.resolving)
        uv_run(&loop.uv, UV_RUN_ONCE);
}

static void time_out(void)
{
    sender.timer.timer_cb(&sender.timer);
}

/* Nobody answers, so a message that was sent ends with the timeout. */
static void finish(void)
{
    while (sender.st.state == STREAM_CONNECTING)
        uv_run(&loop.uv, UV_RUN_ONCE);
    if (ends == 0)
        time_out();
    assert_int_equal(ends, 1);
    while (!closed)
        uv_run(&loop.uv, UV_RUN_ONCE);
}

static bool has_connection(int listener, int wait_ms)
{
    return poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, wait_ms) == 1;
}

static void expect_message(int listener)
{
    char got[2];
    assert_true(has_connection(listener, LONG_MS));
    const int fd = accept(listener, NULL, NULL);
    assert_int_equal(read(fd, got, sizeof(got)), 1);
    assert_int_equal(got[0], 'x');
    close(fd);
}

static void tries_each_address(void **state)
{
    struct err e = {0};
    int first = -1, last = -1;
    (void)state;
    bind_both(&first, &last);
    assert_int_equal(loop_init(&loop, "test", 0, &e), 0);

    start(); /* both refuse */
    finish();
    assert_true(failed);

    assert_int_equal(listen(last, 8), 0);
    start();
    finish();
    assert_false(failed);
    expect_message(last);

    assert_int_equal(listen(first, 0), 0);
    start(); /* a message that was sent is not sent again */
    finish();
    assert_true(has_connection(first, LONG_MS));
    assert_false(has_connection(last, 0));

    start(); /* that connection fills the backlog, so the first address is now silent */
    time_out();
    finish();
    expect_message(last);
    expect_message(first);

    loop_fini(&loop);
    close(first);
    close(last);
    freeaddrinfo(addresses);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(tries_each_address)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
