#include "stop.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "listener.h"
#include "proxy/client/request/members.h"
#include "proxy/metadata/peers.h"
#include "proxy/pool/limits.h"
#include "proxy.h"
#include "successor.h"
#include "takeover.h"
#include "worker.h"

enum { STEP_MS = 20 };

/* With its defaults (inter 2s fall 3) HAProxy needs up to 6 s to take a server out. */
static const usec_t DELAY_AUTO = 7 * USEC_PER_SEC;
static const usec_t CHECK_AGE_MAX = 60 * USEC_PER_SEC;
static const usec_t LOGIN_TIME = 250 * USEC_PER_MS;

static bool has_other_tanist(const struct proxy *p)
{
    for (int i = 0; !p->member && i < p->conf->repl.n_clusters; i++)
        if (peers_count(p, i) > 0)
            return true;
    return members_have_other(p->members);
}

/* A delay helps only if a load balancer watches, and has another tanist to send clients to. */
static usec_t delay_of(const struct proxy *p, usec_t now)
{
    const struct tanist_conf *conf = &p->conf->tanist;
    if (successor_is_there(p->successor) || takeover_waits(p->takeover))
        return 0;
    if (conf->stop_delay >= 0)
        return conf->stop_delay;
    const usec_t checked_at = atomic_load_explicit(&p->stop.checked_at, memory_order_relaxed);
    if (!checked_at || now - checked_at > CHECK_AGE_MAX || !has_other_tanist(p))
        return 0;
    return conf->stop_timeout < DELAY_AUTO ? conf->stop_timeout : DELAY_AUTO;
}

static usec_t enter_announced(struct proxy *p, usec_t now)
{
    const usec_t delay = delay_of(p, now);
    atomic_store_explicit(&p->stop.announced, true, memory_order_relaxed);
    if (delay > 0)
        log_notice("daemon.stop.announced",
                   "health checks fail from now on; clients are accepted for another %lld ms",
                   (long long)(delay / USEC_PER_MS));
    return now + delay;
}

static usec_t enter_closing(struct proxy *p, usec_t now)
{
    /* A new process that is taking over has yet to learn which sockets are held. */
    if (successor_is_there(p->successor) || listeners_close_held(p->listeners) == 0)
        return now;
    return now + LOGIN_TIME;
}

static usec_t enter_draining(struct proxy *p, usec_t now)
{
    log_notice("daemon.leaving",
               "shutting down as soon as the transactions of %d clients have ended",
               limits_clients(p->limits));
    return now + p->conf->tanist.stop_timeout;
}

/* Enters the next phase. */
static void advance(struct proxy *p, usec_t now)
{
    /* Each returns the time at which its phase ends. */
    static usec_t (*const enter[STOP_PHASE_NR])(struct proxy *, usec_t) = {
        [STOP_ANNOUNCED] = enter_announced,
        [STOP_CLOSING] = enter_closing,
        [STOP_DRAINING] = enter_draining,
    };
    struct stop *s = &p->stop;
    BUG_ON(s->phase >= STOP_DRAINING);
    s->phase++;
    s->phase_ends_at = enter[s->phase](p, now);
    p->leaves_until =
        s->phase_ends_at + (s->phase == STOP_DRAINING ? 0 : p->conf->tanist.stop_timeout);
}

/* Clients of the process that we took over from count, because it ends with this one. */
static bool has_clients(const struct proxy *p)
{
    return limits_clients(p->limits) > 0 ||
           (takeover_has_old_process(p->takeover) && !takeover_waits(p->takeover));
}

static void on_step(uv_timer_t *t)
{
    struct proxy *p = t->data;
    const struct stop *s = &p->stop;
    const usec_t now = clock_now(clock_real());
    while (s->phase < STOP_DRAINING && now >= s->phase_ends_at)
        advance(p, now);
    if (s->phase < STOP_DRAINING)
        return;
    if (!has_clients(p) || now >= s->phase_ends_at) {
        proxy_shutdown(p);
        return;
    }
    /* At every step, so that sessions whose login was under way end, too. */
    for (int i = 0; i < p->n_workers; i++)
        worker_leave(p->workers[i]);
}

void stop_init(struct stop *s, struct loop *l)
{
    uv_timer_init(&l->uv, &s->timer);
    s->timer.data = l->data;
}

void stop_begin(struct proxy *p)
{
    BUG_ON(p->stop.phase != STOP_NONE);
    advance(p, clock_now(clock_real()));
    uv_timer_start(&p->stop.timer, on_step, 0, STEP_MS);
}

void stop_close(struct stop *s)
{
    uv_close((uv_handle_t *)&s->timer, NULL);
}
