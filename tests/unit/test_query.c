/* The query service, on a connection whose attempts and queries the test ends by hand. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/service/manager_private.h"
#include "replication/service/query.h"
#include "tests/fuzz/wrap.h"

static struct loop loop;
static struct node node = {.address.observed.host = "/unused"};
static struct cluster cluster;
static usec_t now = USEC_PER_SEC;

static usec_t read_now(void *arg)
{
    (void)arg;
    return now;
}

static const struct clock test_clock = {.now = read_now};
static struct manager manager = {
    .loop = &loop, .clock = &test_clock, .n_clusters = 1, .clusters = {&cluster}};
static pgconn_connect_cb end_attempt;
static void *attempt;
static pgconn_query_cb end_query;
static void *query;
static usec_t query_timeout;
static int n_answers;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
WRAP(pgconn_connect);
void __wrap_pgconn_connect(struct pgconn *c, const struct pgconn_target *t, usec_t timeout,
                           pgconn_connect_cb cb, void *arg)
{
    (void)c;
    (void)t;
    (void)timeout;
    end_attempt = cb;
    attempt = arg;
}

WRAP(pgconn_query);
void __wrap_pgconn_query(struct pgconn *c, const struct pgconn_query *q, pgconn_query_cb cb,
                         void *arg)
{
    (void)c;
    query_timeout = q->timeout;
    end_query = cb;
    query = arg;
}

WRAP(pgconn_usable);
bool __wrap_pgconn_usable(const struct pgconn *c)
{
    (void)c;
    return true;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void send_query(query_cb cb)
{
    const struct query_spec spec = {.sql = "SELECT", .timeout = USEC_PER_SEC};
    struct err e = {0};
    assert_int_equal(manager_query(&manager, &spec, cb, NULL, &e), 0);
}

static void on_refused(void *arg, const struct query_result *r, const struct err *e)
{
    (void)arg;
    assert_null(r);
    assert_int_equal(e->code, ERR_AUTH);
    if (n_answers++ == 0)
        send_query(on_refused);
}

static void on_closed(void *arg)
{
    (void)arg;
}

static int start_service(void **state)
{
    struct err e = {0};
    (void)state;
    assert_int_equal(loop_init(&loop, "manager", -1, &e), 0);
    cluster.nodes[0] = &node;
    cluster.topo.nodes[0].unreadable = READ_OK;
    manager.query = query_service_new(&manager);
    return 0;
}

static int close_service(void **state)
{
    (void)state;
    query_service_close(manager.query, on_closed, NULL);
    loop_fini(&loop);
    return 0;
}

static void a_query_from_a_callback_leaves_the_error_to_the_others(void **state)
{
    const struct err refusal = {.code = ERR_AUTH};
    (void)state;
    send_query(on_refused);
    send_query(on_refused);
    end_attempt(attempt, &refusal, PGCONN_AUTH);
    assert_int_equal(n_answers, 2);
    end_attempt(attempt, &refusal, PGCONN_AUTH);
    assert_int_equal(n_answers, 3);
}

static void ignore_answer(void *arg, const struct query_result *r, const struct err *e)
{
    (void)arg;
    (void)r;
    (void)e;
}

/* Returns the timeout of a query of one second, whose connection is ready after that wait. */
static usec_t timeout_after(usec_t wait)
{
    const struct err none = {0};
    send_query(ignore_answer);
    now += wait;
    end_attempt(attempt, &none, PGCONN_OK);
    end_query(query, NULL, &none, PGCONN_OK); /* the greeting */
    return query_timeout;
}

static void a_query_has_the_rest_of_its_time(void **state)
{
    (void)state;
    assert_int_equal(timeout_after(200 * USEC_PER_MS), 800 * USEC_PER_MS);
}

static void a_query_that_is_sent_late_has_half_of_its_time(void **state)
{
    (void)state;
    assert_int_equal(timeout_after(999 * USEC_PER_MS), 500 * USEC_PER_MS);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start_service, close_service)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_query_from_a_callback_leaves_the_error_to_the_others),
        TEST(a_query_has_the_rest_of_its_time),
        TEST(a_query_that_is_sent_late_has_half_of_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
