/* What passes between two processes: words, numbers and descriptors; and sockets that a process is given, found by their addresses. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "proxy/net/inherited.h"
#include "proxy/net/fdpass.h"

static void words_and_descriptors(void **state)
{
    (void)state;
    char path[64];
    struct err e = {0};
    struct fdpass_msg m;
    int pipes[2];
    snprintf(path, sizeof(path), "/tmp/test_passage.%d", (int)getpid());
    assert_true(fdpass_connect(path, &e) < 0);
    const int door = fdpass_listen(path, &e);
    assert_true(door >= 0);
    const int a = fdpass_connect(path, &e), b = fdpass_accept(door, 1000, &e);
    assert_true(a >= 0 && b >= 0);
    assert_int_equal(fdpass_accept(door, 0, &e), ERR_TIMEOUT);
    assert_int_equal(fdpass_recv(b, &m, &e), ERR_AGAIN);
    assert_int_equal(pipe(pipes), 0);
    assert_int_equal(fdpass_send(a, "sockets", 7, pipes, 2, &e), 0);
    assert_int_equal(fdpass_send(a, "end", 0, NULL, 0, &e), 0);
    assert_int_equal(fdpass_await(b, 1000, &m, &e), 0);
    assert_string_equal(m.word, "sockets");
    assert_int_equal(m.number, 7);
    assert_int_equal(m.n_fds, 2);
    assert_int_equal(write(m.fds[1], "x", 1), 1);
    char c;
    assert_int_equal(read(pipes[0], &c, 1), 1);
    assert_int_equal(fdpass_recv(b, &m, &e), 0);
    assert_string_equal(m.word, "end");
    assert_int_equal(m.n_fds, 0);
    /* Neither what is too short, nor what is too long. */
    assert_int_equal(send(a, "x", 1, 0), 1);
    assert_int_equal(fdpass_recv(b, &m, &e), ERR_PROTO);
    char much[100];
    memset(much, 'x', sizeof(much));
    assert_int_equal(send(a, much, sizeof(much), 0), sizeof(much));
    assert_int_equal(fdpass_recv(b, &m, &e), ERR_PROTO);
    close(a);
    assert_int_equal(fdpass_recv(b, &m, &e), ERR_EOF);
    close(b);
    close(door);
    unlink(path);
}

static int listen_on(const struct sockaddr *at, socklen_t n, bool both)
{
    const int fd = socket(at->sa_family, SOCK_STREAM, 0), only6 = !both;
    if (at->sa_family == AF_INET6)
        assert_int_equal(setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only6, sizeof(only6)), 0);
    assert_int_equal(bind(fd, at, n), 0);
    assert_int_equal(listen(fd, 1), 0);
    return fd;
}

static void sockets_by_address(void **state)
{
    (void)state;
    struct inherited in = {.n = 0};
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    socklen_t n = sizeof(at);
    snprintf(un.sun_path, sizeof(un.sun_path), "/tmp/test_passage_un.%d", (int)getpid());
    const int tcp = listen_on((struct sockaddr *)&at, sizeof(at), false);
    const int local = listen_on((struct sockaddr *)&un, sizeof(un), false);
    assert_int_equal(getsockname(tcp, (struct sockaddr *)&at, &n), 0);
    assert_true(inherited_add(&in, tcp));
    assert_true(inherited_add(&in, local));
    assert_false(inherited_add(&in, socket(AF_INET, SOCK_STREAM, 0)));
    assert_false(inherited_add(&in, socket(AF_INET, SOCK_DGRAM, 0)));
    struct sockaddr_in other = at;
    other.sin_addr.s_addr = htonl(INADDR_ANY);
    assert_int_equal(inherited_take(&in, (struct sockaddr *)&other), INHERITED_NONE);
    assert_int_equal(inherited_take(&in, (struct sockaddr *)&at), tcp);
    assert_int_equal(inherited_take(&in, (struct sockaddr *)&at), INHERITED_NONE);
    assert_int_equal(inherited_close(&in), 1);
    assert_int_equal(close(tcp), 0);
    assert_int_equal(close(local), -1);
    unlink(un.sun_path);
}

/* One IPv6 socket takes the connections of both families, unless it was told not to. */
static void one_socket_for_both_families(void **state)
{
    (void)state;
    for (int both = 0; both < 2; both++) {
        struct inherited in = {.n = 0};
        struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_ANY_INIT};
        struct sockaddr_in four = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_ANY)};
        socklen_t n = sizeof(six);
        const int probe = socket(AF_INET6, SOCK_STREAM, 0);
        if (probe < 0)
            skip();
        close(probe);
        const int fd = listen_on((struct sockaddr *)&six, sizeof(six), both);
        assert_int_equal(getsockname(fd, (struct sockaddr *)&six, &n), 0);
        four.sin_port = six.sin6_port;
        assert_true(inherited_add(&in, fd));
        assert_int_equal(inherited_take(&in, (struct sockaddr *)&four),
                         both ? INHERITED_COVERED : INHERITED_NONE);
        assert_int_equal(inherited_take(&in, (struct sockaddr *)&six), fd);
        assert_int_equal(inherited_take(&in, (struct sockaddr *)&four),
                         both ? INHERITED_COVERED : INHERITED_NONE);
        close(fd);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_and_descriptors),
        cmocka_unit_test(sockets_by_address),
        cmocka_unit_test(one_socket_for_both_families),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
