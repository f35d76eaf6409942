#include "node.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

static void run(struct node *n);

/* ---- addresses ---- */

const char *node_addr(const struct node *n)
{
    return n->address.observed.addrs[0];
}

int64_t node_server(const struct node *n)
{
    return n->address.observed.server;
}

struct pgconn_target node_target(const struct node *n)
{
    return probe_place(&n->address.observed, n->conf.name);
}

void node_suspect(struct node *n)
{
    if (!n->on_closed)
        node_address_suspect(&n->address);
}

void node_tick(struct node *n, usec_t timeout, bool follows)
{
    BUG_ON(n->on_closed);
    const struct pgconn_target to = node_target(n);
    pgcontrol_check(&n->fencing_lock.control, &to);
    node_address_tick(&n->address, timeout, follows);
}

static void tell_addr(struct node *n)
{
    if (strcmp(n->published_addr, node_addr(n)) == 0 && n->published_server == node_server(n))
        return;
    str_copy(n->published_addr, sizeof(n->published_addr), node_addr(n));
    n->published_server = node_server(n);
    n->sink.on_addr(n->sink.arg, n);
}

/* The probe of a failing node is not interrupted: its misses must add up. */
static void on_move(void *arg)
{
    struct node *n = arg;
    if (!n->address.answers && probe_busy(&n->probe))
        return;
    probe_disconnect(&n->probe);
    probe_disconnect(&n->second);
    node_probe(n, n->timeout);
}

static void closed_one(void *arg)
{
    struct node *n = arg;
    BUG_ON(n->closing <= 0);
    if (--n->closing > 0)
        return;
    void (*cb)(void *) = n->on_closed;
    void *cb_arg = n->closed_arg;
    free(n->shutdown_backends);
    free(n);
    cb(cb_arg);
}

static void report_unresolved(struct node *n, const char *error)
{
    struct probe_result r = {.obs = {.outcome = OBSERVE_UNREACHABLE}};
    r.obs.sent_at = r.obs.received_at = clock_now(n->clock);
    snprintf(r.obs.detail, sizeof(r.obs.detail), "host name \"%.60s\": %s", n->conf.host, error);
    n->probes++;
    n->failures++;
    n->sink.on_result(n->sink.arg, n, &r);
}

static void on_lookup(void *arg, const char *error)
{
    struct node *n = arg;
    tell_addr(n);
    if (!n->probe_when_resolved)
        return;
    n->probe_when_resolved = false;
    if (n->target.n_addrs > 0)
        run(n);
    else
        report_unresolved(n, error);
}

/* Records which server the probe p has reached. Returns r; or `rejected`, a failure, if that server is not the node. */
static const struct probe_result *identify(struct node *n, struct probe *p,
                                           const struct probe_result *r,
                                           struct probe_result *rejected)
{
    if (r->obs.outcome != OBSERVE_OK)
        return r;
    if (node_address_observed(&n->address, &p->control.peer, r->obs.role == ROLE_REPLICA)) {
        tell_addr(n);
        return r;
    }
    *rejected = (struct probe_result){.obs = {.outcome = OBSERVE_UNREACHABLE,
                                              .sent_at = r->obs.sent_at,
                                              .received_at = r->obs.received_at}};
    snprintf(rejected->obs.detail, sizeof(rejected->obs.detail),
             "no connection to %.45s; another address of the name leads to a replica",
             node_addr(n));
    probe_disconnect(p);
    return rejected;
}

/* ---- probes ---- */

static void deliver(struct node *n, const struct probe_result *r)
{
    n->probes++;
    if (r->obs.outcome != OBSERVE_OK)
        n->failures++;
    n->sink.on_result(n->sink.arg, n, r);
}

static void deliver_miss(struct node *n)
{
    const struct probe_result r = {.obs = n->miss};
    n->has_miss = false;
    deliver(n, &r);
}

static void keep_miss(struct node *n, const struct observation *o)
{
    n->miss = *o;
    n->has_miss = true;
}

static void on_result(void *arg, const struct probe_result *r)
{
    struct node *n = arg;
    struct probe_result rejected;
    r = identify(n, &n->probe, r, &rejected);
    const bool good = r->obs.outcome == OBSERVE_OK;
    n->last_duration = r->obs.received_at - r->obs.sent_at;
    if (!good)
        node_address_missed(&n->address);
    n->first_failed = !good;
    if (good) {
        probe_disconnect(&n->second);
        fencing_lock_keep(&n->fencing_lock);
    }
    if (good || !n->has_miss) {
        n->has_miss = false;
        deliver(n, r);
        return;
    }
    /* Who is told of the first may start the next probe, which overwrites r. */
    const struct probe_result last = {.obs = r->obs};
    deliver_miss(n);
    deliver(n, &last);
}

static void on_second(void *arg, const struct probe_result *r)
{
    struct node *n = arg;
    struct probe_result rejected;
    r = identify(n, &n->second, r, &rejected);
    if (r->obs.outcome == OBSERVE_OK) {
        /* The server lives, only our old connection hangs. */
        probe_disconnect(&n->probe);
        n->has_miss = false;
        deliver(n, r);
    } else if (n->first_failed) {
        deliver(n, r);
    } else {
        keep_miss(n, &r->obs);
    }
    probe_disconnect(&n->second);
}

static void on_second_sample(void *arg, const struct probe_sample *s, bool timed_out)
{
    (void)arg;
    (void)s;
    (void)timed_out;
    BUG("the second opinion is never asked for samples");
}

static void on_second_lost(void *arg, const struct err *e)
{
    (void)arg;
    (void)e;
}

static void on_half_time(uv_timer_t *t)
{
    struct node *n = t->data;
    if (n->probe.state >= PROBE_OBSERVING && n->probe.state != PROBE_SAMPLING &&
        !probe_busy(&n->second))
        probe_run(&n->second, n->timeout - n->timeout / 2);
}

static void run(struct node *n)
{
    if (!probe_busy(&n->second))
        n->first_failed = false; /* else the second witness still speaks about the probe before */
    probe_run(&n->probe, n->timeout);
    uv_update_time(n->loop);
    uv_timer_start(&n->timer, on_half_time, (uint64_t)(n->timeout / 2 / USEC_PER_MS), 0);
}

static void on_sample(void *arg, const struct probe_sample *s, bool timed_out)
{
    struct node *n = arg;
    n->sink.on_sample(n->sink.arg, n, s);
    if (s)
        return;
    if (!timed_out) {
        node_probe(n, n->timeout);
        return;
    }
    /* The established connection was silent for half of check_timeout: the new one has the other half. */
    struct observation o = {.outcome = OBSERVE_TIMEOUT, .sent_at = n->probe.sample.sent_at};
    o.received_at = clock_now(n->clock);
    str_copy(o.detail, sizeof(o.detail), "no answer within the deadline");
    keep_miss(n, &o);
    node_probe(n, n->sample_timeout);
}

static void on_lost(void *arg, const struct err *e)
{
    struct node *n = arg;
    LOG_AT(LOG_DEBUG, "probe.closed", LOG_KV({"node", n->conf.name}, {"sqlstate", e->sqlstate}),
           "%s", e->text);
    node_probe(n, n->timeout);
}

void node_probe(struct node *n, usec_t timeout)
{
    if (n->on_closed || (probe_busy(&n->probe) && n->probe.state != PROBE_SAMPLING))
        return; /* a probe under way is as good */
    n->timeout = timeout;
    uv_timer_stop(&n->timer);
    if (n->target.is_socket || n->target.n_addrs > 0) {
        run(n);
        return;
    }
    n->probe_when_resolved = true;
    node_address_lookup(&n->address);
}

static void on_timer(uv_timer_t *t)
{
    struct node *n = t->data;
    node_probe(n, n->timeout);
}

usec_t node_asked_at(const struct node *n)
{
    const struct probe *p = &n->probe;
    if (!probe_busy(p))
        return 0;
    return p->state == PROBE_SAMPLING ? p->sample.sent_at : p->result.obs.sent_at;
}

void node_schedule(struct node *n, const struct health *h, const struct health_policy *p)
{
    if (n->on_closed || probe_busy(&n->probe))
        return;
    const usec_t now = clock_now(n->clock), at = health_next_probe(h);
    const usec_t wait = at > now ? at - now : 0;
    n->timeout = health_probe_timeout(h, p);
    uv_update_time(n->loop);
    uv_timer_start(&n->timer, on_timer, (uint64_t)((wait + USEC_PER_MS - 1) / USEC_PER_MS), 0);
}

void node_beat(struct node *n, bool on)
{
    n->probe.beat = on;
}

bool node_sample(struct node *n, usec_t timeout, const struct probe_ask *ask)
{
    n->sample_timeout = timeout;
    return !n->on_closed && probe_sample(&n->probe, timeout, ask);
}

void node_claim(struct node *n, uint32_t term)
{
    /* No action is ever sent to a found node. */
    fencing_lock_claim(&n->fencing_lock, n->on_closed || n->conf.found_at[0] ? 0 : term);
}

static void on_patroni(void *arg)
{
    struct node *n = arg;
    n->sink.on_patroni(n->sink.arg);
}

/* ---- life ---- */

struct node *node_new(uv_loop_t *loop, const struct clock *clock, const struct node_conf *conf,
                      const char *monitor, const struct node_sink *sink)
{
    struct node *n = calloc(1, sizeof(*n));
    if (!n)
        return NULL;
    n->loop = loop;
    n->clock = clock;
    n->conf = *conf;
    n->sink = *sink;
    n->timeout = USEC_PER_SEC;
    const struct node_address_events address = {
        .on_lookup = on_lookup, .on_move = on_move, .on_closed = closed_one, .arg = n};
    node_address_init(&n->address, loop, clock, &n->target, &address);
    node_address_configure(&n->address, &n->conf, monitor);
    str_copy(n->published_addr, sizeof(n->published_addr), node_addr(n));
    BUG_ON(uv_timer_init(loop, &n->timer) != 0);
    n->timer.data = n;
    const struct probe_events events = {
        .on_result = on_result, .on_sample = on_sample, .on_lost = on_lost, .arg = n};
    const struct probe_events second = {
        .on_result = on_second, .on_sample = on_second_sample, .on_lost = on_second_lost, .arg = n};
    probe_init(&n->probe, loop, clock, &n->target, &events);
    probe_init(&n->second, loop, clock, &n->target, &second);
    n->second.config_at = USEC_NEVER;
    fencing_lock_init(&n->fencing_lock, loop, clock, &n->address.observed, n->conf.name);
    patroni_api_init(&n->patroni, loop, clock, &n->conf, on_patroni, n);
    return n;
}

void node_reconfigure(struct node *n, const struct node_conf *conf, const char *monitor)
{
    const bool moved = strcmp(n->conf.host, conf->host) != 0 || n->conf.port != conf->port ||
                       strcmp(n->conf.found_at, conf->found_at) != 0 ||
                       strcmp(n->target.conninfo, monitor) != 0;
    const bool other_api = strcmp(n->conf.patroni, conf->patroni) != 0;
    n->conf = *conf;
    if (other_api)
        patroni_api_reset(&n->patroni);
    if (!moved)
        return;
    probe_disconnect(&n->probe);
    probe_disconnect(&n->second);
    n->probe_when_resolved = false;
    node_address_configure(&n->address, &n->conf, monitor);
    tell_addr(n);
    node_probe(n, n->timeout);
}

static void on_timer_closed(uv_handle_t *h)
{
    closed_one(h->data);
}

void node_close(struct node *n, void (*on_closed)(void *arg), void *arg)
{
    BUG_ON(n->on_closed);
    n->on_closed = on_closed;
    n->closed_arg = arg;
    n->closing = 2;
    patroni_api_close(&n->patroni);
    node_address_close(&n->address);
    fencing_lock_claim(&n->fencing_lock, 0);
    uv_close((uv_handle_t *)&n->timer, on_timer_closed);
    probe_close(&n->probe);
    probe_close(&n->second);
}
