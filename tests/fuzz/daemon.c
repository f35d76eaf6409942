#include "daemon.h"

#include <poll.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/prng.h"
#include "proxy/daemon/listener.h"
#include "proxy/daemon/proxy.h"
#include "proxy/daemon/service.h"
#include "proxy/daemon/tls_renewal.h"
#include "proxy/daemon/worker.h"
#include "proxy/http/http.h"
#include "proxy/net/inherited.h"
#include "fake_client.h"
#include "fake_manager.h"
#include "fake_node.h"
#include "wrap.h"

enum { TURNS_MAX = 3000, SAMPLES_MAX = 3, WAIT_STEPS = 6 };

/* The product may poll a node or wait for a sample, so time passes in a long exchange, and the
 * nodes are sampled. */
enum { TURNS_TIMELESS = 50, TURN_MS = 50 };

/* libuv reads the machine's clock, so its timers are set this far ahead and never fire by
 * themselves. What is left beyond this is the time at which a timer is due by our clock. */
static const uint64_t FAR_MS = UINT64_C(1) << 40;

static usec_t now;
static struct prng random_numbers;
static void (*driver)(struct proxy *p);

static uint64_t now_ms(void)
{
    return (uint64_t)(now / USEC_PER_MS);
}

/* No two readings are equal, as the product orders events by them. */
static usec_t read_clock(void *arg)
{
    (void)arg;
    return ++now;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,misc-unused-parameters) */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-parameter"

WRAP(clock_real);
const struct clock *__wrap_clock_real(void)
{
    static const struct clock clock = {.now = read_clock};
    return &clock;
}

WRAP(uv_timer_start);
int __wrap_uv_timer_start(uv_timer_t *t, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
    const uint64_t due = now_ms() + (timeout < FAR_MS ? timeout : FAR_MS);
    return __real_uv_timer_start(t, cb, FAR_MS + due - uv_now(t->loop), repeat);
}

WRAP(crypto_random);
int __wrap_crypto_random(void *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        ((uint8_t *)p)[i] = (uint8_t)prng_next(&random_numbers);
    return 0;
}

/* Both sides of every login use this, so one iteration serves as well as thousands. */
WRAP(crypto_pbkdf2);
int __wrap_crypto_pbkdf2(struct slice password, struct slice salt, uint32_t iterations,
                         struct crypto_key *out)
{
    return __real_crypto_pbkdf2(password, salt, iterations ? 1 : 0, out);
}

WRAP(loop_start);
int __wrap_loop_start(struct loop *l, void (*on_start)(struct loop *l), struct err *e)
{
    on_start(l);
    return 0;
}

WRAP(loop_run_here);
void __wrap_loop_run_here(struct loop *l)
{
    struct proxy *p = l->data;
    daemon_settle(p);
    driver(p);
    proxy_shutdown(p);
    __real_loop_run_here(l);
    /* The fake manager has stopped the loop before it ran, so no handle has finished closing yet. */
    uv_run(&l->uv, UV_RUN_NOWAIT);
}

/* The worker has the message that stops it. */
WRAP(loop_join);
void __wrap_loop_join(struct loop *l)
{
    __real_loop_run_here(l);
}

/* clang-format off */
WRAP(uv_signal_start); int __wrap_uv_signal_start(uv_signal_t *h, uv_signal_cb cb, int signum) { return 0; }
WRAP(service_ready); void __wrap_service_ready(void) {}
WRAP(service_stopping); void __wrap_service_stopping(void) {}
WRAP(tls_renewal_tick); void __wrap_tls_renewal_tick(struct proxy *p) {}
WRAP(listeners_new); int __wrap_listeners_new(struct proxy *p, struct listeners **out, struct err *e) { return 0; }
WRAP(listeners_commit); void __wrap_listeners_commit(struct listeners *l) {}
WRAP(listeners_close); void __wrap_listeners_close(struct listeners *l, bool given) {}
WRAP(listeners_free); void __wrap_listeners_free(struct listeners *l) {}
WRAP(http_new); int __wrap_http_new(struct proxy *p, struct http **out, struct err *e) { return 0; }
WRAP(http_commit); void __wrap_http_commit(struct http *h) {}
WRAP(http_move); void __wrap_http_move(struct http *h) {}
WRAP(http_close); void __wrap_http_close(struct http *h) {}
WRAP(http_free); void __wrap_http_free(struct http *h) {}
/* clang-format on */

#pragma GCC diagnostic pop
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,misc-unused-parameters) */

void daemon_reset(void)
{
    now = 100000 * USEC_PER_SEC;
    prng_init(&random_numbers, 1);
}

void daemon_run(struct config *conf, void (*drive)(struct proxy *p))
{
    static const struct conf_source no_files;
    const struct proxy_inherited heritage = {.sockets = calloc(1, sizeof(struct inherited))};
    BUG_ON(!heritage.sockets);
    driver = drive;
    config_ref(conf);
    BUG_ON(proxy_run(conf, &no_files, NULL, &heritage) != 0);
}

static void fire_if_due(uv_handle_t *h, void *fired)
{
    uv_timer_t *t = (uv_timer_t *)h;
    if (uv_handle_get_type(h) != UV_TIMER || !uv_is_active(h) ||
        uv_now(t->loop) + uv_timer_get_due_in(t) > FAR_MS + now_ms())
        return;
    const uint64_t repeat = uv_timer_get_repeat(t);
    if (repeat)
        uv_timer_start(t, t->timer_cb, repeat, repeat);
    else
        uv_timer_stop(t);
    *(bool *)fired = true;
    t->timer_cb(t);
}

/* Returns true if the loop had something to do. libuv registers a new socket only when it runs. */
static bool turn_loop(struct loop *l)
{
    bool busy = false;
    struct pollfd events = {.fd = uv_backend_fd(&l->uv), .events = POLLIN};
    uv_walk(&l->uv, fire_if_due, &busy);
    busy = busy || !list_empty(&l->tasks) || uv_backend_timeout(&l->uv) == 0 ||
           poll(&events, 1, 0) > 0;
    if (busy)
        uv_run(&l->uv, UV_RUN_NOWAIT);
    return busy;
}

void daemon_settle(struct proxy *p)
{
    int samples = 0;
    for (int turn = 0; turn < TURNS_MAX; turn++) {
        now += turn < TURNS_TIMELESS ? 0 : TURN_MS * USEC_PER_MS;
        if (turn > 0 && turn % TURNS_TIMELESS == 0)
            fake_manager_sample();
        bool moved = fake_clients_turn();
        moved |= fake_nodes_turn();
        moved |= fake_manager_turn();
        moved |= turn_loop(&p->loop);
        for (int i = 0; i < p->n_workers; i++)
            moved |= turn_loop(&p->workers[i]->loop);
        if (moved)
            continue;
        if (!fake_manager_sample_wanted() || samples++ == SAMPLES_MAX)
            return;
        fake_manager_sample();
    }
    BUG("the daemon does not come to rest");
}

void daemon_wait(struct proxy *p, usec_t duration)
{
    for (int i = 0; i < WAIT_STEPS; i++) {
        now += duration / WAIT_STEPS;
        fake_manager_sample();
        daemon_settle(p);
    }
}

void daemon_reload(struct proxy *p, struct config *conf)
{
    config_ref(conf);
    config_unref(p->conf);
    p->conf = conf;
    for (int i = 0; i < p->n_workers; i++)
        worker_configure(p->workers[i]);
}
