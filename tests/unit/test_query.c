/* The query service, on a connection whose attempts the test ends by hand. */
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
static struct manager manager = {.loop = &loop, .n_clusters = 1, .clusters = {&cluster}};
static pgconn_connect_cb end_attempt;
static void *attempt;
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

static void a_query_from_a_callback_leaves_the_error_to_the_others(void **state)
{
    const struct err refusal = {.code = ERR_AUTH};
    struct err e = {0};
    (void)state;
    assert_int_equal(loop_init(&loop, "manager", -1, &e), 0);
    cluster.nodes[0] = &node;
    cluster.topo.nodes[0].unreadable = READ_OK;
    manager.clock = clock_real();
    manager.query = query_service_new(&manager);
    send_query(on_refused);
    send_query(on_refused);
    end_attempt(attempt, &refusal, PGCONN_AUTH);
    assert_int_equal(n_answers, 2);
    end_attempt(attempt, &refusal, PGCONN_AUTH);
    assert_int_equal(n_answers, 3);
    query_service_close(manager.query, on_closed, NULL);
    loop_fini(&loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_query_from_a_callback_leaves_the_error_to_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
