/* The control connection, on a pgconn that the test answers by hand. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/pg/pgcontrol.h"

struct pgconn {
    bool open;
    struct pgconn_peer peer;
    pgconn_lost_cb on_lost;
    pgconn_connect_cb on_connect;
    pgconn_query_cb on_answer;
    void *arg;
};

static struct pgconn conns[16];
static int n_conns;
static usec_t now;
static struct pgcontrol control, successor;
static struct pgconn_target to;
static const struct err no_error;

struct pgconn *pgconn_new(uv_loop_t *loop, pgconn_lost_cb on_lost, pgconn_notify_cb on_notify,
                          void *arg)
{
    (void)loop;
    (void)on_notify;
    conns[n_conns] = (struct pgconn){.open = true, .on_lost = on_lost, .arg = arg};
    return &conns[n_conns++];
}

void pgconn_connect(struct pgconn *c, const struct pgconn_target *t, usec_t timeout,
                    pgconn_connect_cb cb, void *arg)
{
    (void)timeout;
    assert_ptr_equal(arg, c->arg);
    c->peer.server = t->server;
    c->on_connect = cb;
}

void pgconn_query(struct pgconn *c, const struct pgconn_query *q, pgconn_query_cb cb, void *arg)
{
    (void)q;
    assert_ptr_equal(arg, c->arg);
    c->on_answer = cb;
}

bool pgconn_repeat(struct pgconn *c)
{
    return c->open;
}

void pgconn_copy_send(struct pgconn *c, const void *data, size_t n)
{
    assert_true(c->open && data && n > 0);
}

void pgconn_set_arg(struct pgconn *c, void *arg)
{
    c->arg = arg;
}

bool pgconn_usable(const struct pgconn *c)
{
    return c->open;
}

const struct pgconn_peer *pgconn_peer(const struct pgconn *c)
{
    return &c->peer;
}

void pgconn_close(struct pgconn *c)
{
    assert_true(c->open);
    c->open = false;
}

static usec_t read_now(void *arg)
{
    (void)arg;
    return now;
}

static void end_attempt(enum pgconn_fail fail)
{
    conns[n_conns - 1].on_connect(conns[n_conns - 1].arg, &no_error, fail);
}

static void on_answer(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    (void)arg;
    (void)r;
    (void)e;
    (void)fail;
    assert_int_equal(control.state, control.unanswered > 0 ? PGCONTROL_BUSY : PGCONTROL_IDLE);
}

static int begin_attempt(void **state)
{
    static const struct clock clock = {.now = read_now};
    static const struct pgcontrol_kind kind = {.pause_min = 10, .pause_max = 30};
    (void)state;
    n_conns = 0;
    control = successor = (struct pgcontrol){.kind = &kind, .clock = &clock};
    to = (struct pgconn_target){
        .node = "a", .conninfo = "user=u", .host = "h", .addr = "::1", .server = 1};
    return pgcontrol_ensure(&control, &to);
}

static enum pgcontrol_state ensured(void)
{
    (void)pgcontrol_ensure(&control, &to);
    return control.state;
}

static void pauses_grow_until_the_target_changes(void **state)
{
    static const usec_t pauses[] = {10, 20, 30, 30};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(pauses); i++) {
        end_attempt(PGCONN_REFUSED);
        now += pauses[i] - 1;
        assert_int_equal(ensured(), PGCONTROL_CLOSED);
        now++;
        assert_int_equal(ensured(), PGCONTROL_CONNECTING);
    }
    end_attempt(PGCONN_REFUSED);
    to.server++;
    assert_int_equal(ensured(), PGCONTROL_CONNECTING);
}

static void the_server_counts_and_not_its_address(void **state)
{
    (void)state;
    end_attempt(PGCONN_OK);
    to.addr = "";
    assert_int_equal(ensured(), PGCONTROL_IDLE);
    to.server++;
    assert_int_equal(ensured(), PGCONTROL_CLOSED);
    assert_false(conns[0].open);
    to.addr = "127.0.0.1";
    assert_int_equal(ensured(), PGCONTROL_CONNECTING);
}

static void a_reload_waits_for_the_answer(void **state)
{
    (void)state;
    end_attempt(PGCONN_OK);
    pgcontrol_query(&control, &(struct pgconn_query){.sql = ""}, on_answer);
    to.conninfo = "user=v";
    assert_int_equal(ensured(), PGCONTROL_BUSY);
    conns[0].on_answer(conns[0].arg, NULL, &no_error, PGCONN_SERVER);
    assert_int_equal(ensured(), PGCONTROL_CONNECTING);
    assert_false(conns[0].open);
}

static void a_reload_ends_the_repeats(void **state)
{
    (void)state;
    end_attempt(PGCONN_OK);
    pgcontrol_query(&control, &(struct pgconn_query){.sql = ""}, on_answer);
    assert_true(pgcontrol_repeat(&control, &to));
    to.conninfo = "user=v";
    assert_false(pgcontrol_repeat(&control, &to));
    for (int left = 2; left > 0; left--) {
        assert_int_equal(ensured(), PGCONTROL_BUSY);
        assert_int_equal(control.unanswered, left);
        conns[0].on_answer(conns[0].arg, NULL, &no_error, PGCONN_SERVER);
    }
    assert_int_equal(ensured(), PGCONTROL_CONNECTING);
}

static void a_session_serves_until_its_successor_does(void **state)
{
    (void)state;
    control.successor = &successor;
    end_attempt(PGCONN_OK);
    to.conninfo = "user=v";
    assert_int_equal(ensured(), PGCONTROL_IDLE);
    end_attempt(PGCONN_AUTH);
    now += 10;
    assert_int_equal(ensured(), PGCONTROL_IDLE);
    end_attempt(PGCONN_OK);
    assert_true(conns[0].open);
    pgcontrol_move(&control, &successor);
    assert_false(conns[0].open);
    assert_int_equal(ensured(), PGCONTROL_IDLE);
    assert_int_equal(n_conns, 3);

    /* A lost session takes its successor along. */
    to.port++;
    assert_int_equal(ensured(), PGCONTROL_IDLE);
    assert_true(conns[3].open);
    conns[2].on_lost(conns[2].arg, &no_error);
    assert_int_equal(control.state, PGCONTROL_CLOSED);
    assert_false(conns[3].open);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(pauses_grow_until_the_target_changes, begin_attempt),
        cmocka_unit_test_setup(the_server_counts_and_not_its_address, begin_attempt),
        cmocka_unit_test_setup(a_reload_waits_for_the_answer, begin_attempt),
        cmocka_unit_test_setup(a_reload_ends_the_repeats, begin_attempt),
        cmocka_unit_test_setup(a_session_serves_until_its_successor_does, begin_attempt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
