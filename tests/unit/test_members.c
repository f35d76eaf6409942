/* A cancel request that is passed on: to the member that has the session, or to all if nobody knows which one. With real sockets. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <arpa/inet.h>
#include <netinet/in.h>

#include "proxy/core/cancel_key.h"
#include "proxy/client/request/members.h"
#include "proxy/wire/startup.h"
#include "replication/base/loop.h"
#include "replication/base/table.h"

enum { PEERS = 3 };

/* What another tanist would be: it takes one packet from each connection and closes it. */
struct peer {
    uv_tcp_t listener, from;
    char name[16], address[32];
    char packet[64];
    int n, asked;
};

static struct loop loop;
static struct peer peers[PEERS];
static bool alone;
static int silent = -1; /* row */
static int done;

static void on_alloc(uv_handle_t *h, size_t want, uv_buf_t *b)
{
    struct peer *p = h->data;
    (void)want;
    *b = uv_buf_init(p->packet + p->n, (unsigned)(sizeof(p->packet) - (size_t)p->n));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
    struct peer *p = s->data;
    (void)b;
    p->n += n > 0 ? (int)n : 0;
    if (n < 0 || p->n == 16)
        uv_close((uv_handle_t *)s, NULL);
}

static void on_connection(uv_stream_t *s, int status)
{
    struct peer *p = s->data;
    assert_int_equal(status, 0);
    p->asked++;
    p->n = 0;
    assert_int_equal(uv_tcp_init(&loop.uv, &p->from), 0);
    p->from.data = p;
    assert_int_equal(uv_accept(s, (uv_stream_t *)&p->from), 0);
    assert_int_equal(uv_read_start((uv_stream_t *)&p->from, on_alloc, on_read), 0);
}

static void peer_open(struct peer *p, int i)
{
    struct sockaddr_in a;
    int n = sizeof(a);
    assert_int_equal(uv_ip4_addr("127.0.0.1", 0, &a), 0);
    assert_int_equal(uv_tcp_init(&loop.uv, &p->listener), 0);
    p->listener.data = p;
    assert_int_equal(uv_tcp_bind(&p->listener, (const struct sockaddr *)&a, 0), 0);
    assert_int_equal(uv_listen((uv_stream_t *)&p->listener, 8, on_connection), 0);
    assert_int_equal(uv_tcp_getsockname(&p->listener, (struct sockaddr *)&a, &n), 0);
    snprintf(p->name, sizeof(p->name), "member%d", i);
    snprintf(p->address, sizeof(p->address), i == 1 ? "localhost:%d" : "127.0.0.1:%d",
             ntohs(a.sin_port));
}

/* The first one is this tanist. Each serves two clusters. */
static struct table *rows(void *arg)
{
    static const char *const columns[] = {"cluster", "member", "address", "here", "state"};
    struct table *t = table_new(columns, 5);
    (void)arg;
    for (int i = 0; i < 2 * PEERS && !alone; i++) {
        table_cell(t, i < PEERS ? "a" : "b");
        table_cell(t, peers[i % PEERS].name);
        table_cell(t, peers[i % PEERS].address);
        table_cell_bool(t, i % PEERS == 0);
        table_cell(t, i == silent ? "silent" : "following");
    }
    return t;
}

static void on_done(void *arg)
{
    (void)arg;
    done++;
    loop_stop(&loop);
}

static void ask(struct members *m, int number)
{
    static const uint8_t key[4] = {1, 2, 3, 4};
    const int before = done;
    for (int i = 0; i < PEERS; i++)
        peers[i].asked = 0;
    members_cancel(
        m,
        &(struct members_cancel){.number = number, .pid = 77 << 24 | 5, .key_len = 4, .key = key},
        on_done, NULL);
    while (done == before) /* a stop outside of a run ends the next one */
        loop_run_here(&loop);
    assert_int_equal(done, before + 1);
}

static void passes_on(void **state)
{
    struct err e = {0};
    struct startup s;
    (void)state;
    assert_int_equal(loop_init(&loop, "manager", 0, &e), 0);
    for (int i = 0; i < PEERS; i++)
        peer_open(&peers[i], i);
    struct members *m = members_new(&loop, rows, NULL);
    assert_int_equal(members_own(m), members_number("member0"));

    assert_false(members_unheard(m));
    silent = 1; /* another one */
    assert_false(members_unheard(m));
    silent = PEERS; /* ourselves, for one of the clusters */
    assert_true(members_unheard(m));
    silent = -1;

    ask(m, members_number("member1"));
    assert_int_equal(peers[0].asked + peers[2].asked, 0);
    assert_int_equal(peers[1].asked, 1);
    assert_int_equal(startup_parse((const uint8_t *)peers[1].packet, (size_t)peers[1].n, &s),
                     STARTUP_CANCEL);
    assert_int_equal(s.pid, KEY_PID_PASSED_ON | 77 << 24 | 5);
    assert_memory_equal(s.key, "\1\2\3\4", 4);

    ask(m, 0); /* once each, and not ourselves */
    assert_int_equal(peers[0].asked, 0);
    assert_int_equal(peers[1].asked, 1);
    assert_int_equal(peers[2].asked, 1);

    ask(m, members_number("somebody"));
    assert_int_equal(peers[1].asked + peers[2].asked, 0);

    snprintf(peers[1].address, sizeof(peers[1].address), "127.0.0.1:1"); /* nobody is there */
    ask(m, members_number("member1"));
    snprintf(peers[1].address, sizeof(peers[1].address), "nonsense");
    ask(m, members_number("member1"));

    alone = true;
    assert_int_equal(members_own(m), 0);
    ask(m, 0);

    members_close(m, on_done, NULL);
    ask(m, 0);
    for (int i = 0; i < PEERS; i++)
        uv_close((uv_handle_t *)&peers[i].listener, NULL);
    members_free(m);
    loop_fini(&loop);
}

static void keys(void **state)
{
    (void)state;
    for (int i = 0; i < MEMBERS_NUMBERS; i += 63) {
        const uint32_t pid = cancel_pid(i, 63, 262143);
        assert_true(pid >= KEY_PID_VIRTUAL && pid < KEY_PID_PASSED_ON);
        assert_int_equal(cancel_member(pid), i);
    }
    assert_int_equal(cancel_pid(0, 0, 0), KEY_PID_VIRTUAL);
    assert_int_equal(cancel_member(4194304), 0); /* of a home */
    assert_int_equal(cancel_worker(cancel_pid(5, 3, 7), 4), 3);
    assert_int_equal(cancel_worker(cancel_pid(5, 3, 7), 2), 1); /* there were more */
    assert_int_equal(cancel_worker(4194303, 4), 0);
    assert_in_range(members_number(""), 1, MEMBERS_NUMBERS - 1);
    assert_int_not_equal(members_number("a"), members_number("b"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(passes_on),
        cmocka_unit_test(keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
