/* What a daemon has of libuv and of its machine: timers, messages between threads, chance, the
 * wall clock and the log. */
#include <stdarg.h>
#include <string.h>
#include <sys/random.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "sim.h"

/* ---- timers ---- */

static struct sim_timer *timer_of(const uv_timer_t *handle)
{
    struct sim_timer *timers = sim_current()->process.timers;
    for (int i = 0; i < SIM_TIMERS_MAX; i++)
        if (timers[i].handle == handle)
            return &timers[i];
    BUG("a timer of another daemon, or more than SIM_TIMERS_MAX");
}

/* Most timers are started again before they are due, so an earlier event is kept for them. */
static void queue_timer(struct sim *s, struct sim_daemon *d, struct sim_timer *t)
{
    if (t->event && t->event_at <= t->due)
        return;
    t->event = sim_id(s);
    t->event_at = t->due;
    sim_push(s, t->due - s->now,
             (struct sim_event){.kind = SIM_EV_TIMER,
                                .daemon = d->index,
                                .a = (int)(t - d->process.timers),
                                .id = t->event});
}

WRAP(uv_timer_init);
int __wrap_uv_timer_init(uv_loop_t *loop, uv_timer_t *handle)
{
    BUG_ON(loop != &sim_current()->process.loop.uv);
    *timer_of(NULL) = (struct sim_timer){.handle = handle};
    return 0;
}

WRAP(uv_timer_start);
int __wrap_uv_timer_start(uv_timer_t *handle, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
    struct sim_timer *t = timer_of(handle);
    BUG_ON(repeat != 0);
    handle->timer_cb = cb;
    /* A turn of the loop takes time too. */
    t->due = sim_world->now + (usec_t)timeout * SIM_MS + 50;
    queue_timer(sim_world, sim_current(), t);
    return 0;
}

WRAP(uv_timer_stop);
int __wrap_uv_timer_stop(uv_timer_t *handle)
{
    timer_of(handle)->due = 0;
    return 0;
}

WRAP(uv_update_time);
void __wrap_uv_update_time(uv_loop_t *loop)
{
    (void)loop;
}

static void on_timer_closed(void *arg)
{
    uv_handle_t *handle = arg;
    handle->close_cb(handle);
}

WRAP(uv_close);
void __wrap_uv_close(uv_handle_t *handle, uv_close_cb close_cb)
{
    *timer_of((uv_timer_t *)handle) = (struct sim_timer){0};
    handle->close_cb = close_cb;
    sim_loop_close_later(sim_current(), on_timer_closed, handle);
}

static void run_timer(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_timer *t = &d->process.timers[ev->a];
    if (t->event != ev->id)
        return;
    t->event = 0;
    if (t->due > s->now) {
        queue_timer(s, d, t);
    } else if (t->due) {
        t->due = 0;
        t->handle->timer_cb(t->handle);
    }
}

/* ---- the manager and its workers ---- */

WRAP(loop_mail);
void *__wrap_loop_mail(struct loop *l, int slot, void *item)
{
    struct sim_daemon *d = sim_current();
    BUG_ON(slot != PUBLISH_SLOT(0));
    return sim_proxy_mail(sim_world, d, (int)(l - d->process.worker_loops), item);
}

/* A worker reads such mail before its next event, so its clients see no difference. */
WRAP(loop_mail_lazily);
void *__wrap_loop_mail_lazily(struct loop *l, int slot, void *item)
{
    return __wrap_loop_mail(l, slot, item);
}

WRAP(loop_post);
void __wrap_loop_post(struct loop *l, struct loop_msg *m)
{
    struct sim_daemon *d = sim_current();
    BUG_ON(l != &d->process.loop || d->process.posted);
    d->process.posted = m;
    sim_push(sim_world, 50, (struct sim_event){.kind = SIM_EV_WAKE, .daemon = d->index});
}

static void run_posted(struct sim_process *p)
{
    struct loop_msg *m = p->posted;
    p->posted = NULL;
    if (m)
        m->run(m, &p->loop);
}

void sim_loop_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    if (ev->kind == SIM_EV_TIMER)
        run_timer(s, d, ev);
    else
        run_posted(&d->process);
}

void sim_loop_close_later(struct sim_daemon *d, void (*done)(void *arg), void *arg)
{
    struct sim_process *p = &d->process;
    BUG_ON(p->n_closes == SIM_CLOSES_MAX);
    p->closes[p->n_closes].done = done;
    p->closes[p->n_closes++].arg = arg;
}

void sim_loop_end(struct sim_daemon *d)
{
    struct sim_process *p = &d->process;
    run_posted(p);
    for (int i = 0; i < p->n_closes; i++)
        p->closes[i].done(p->closes[i].arg);
    p->n_closes = 0;
}

/* ---- the machine ---- */

WRAP(getrandom);
ssize_t __wrap_getrandom(void *buffer, size_t length, unsigned int flags)
{
    const uint64_t x = sim_id(sim_world) * UINT64_C(0x9e3779b97f4a7c15);
    (void)flags;
    BUG_ON(length != sizeof(x));
    memcpy(buffer, &x, sizeof(x));
    return sizeof(x);
}

WRAP(clock_wall);
usec_t __wrap_clock_wall(void)
{
    return sim_world->now;
}

WRAP(log_event);
PRINTF_LIKE(5, 6)
void __wrap_log_event(enum log_level level, const char *event, const struct log_kv *kv, int n,
                      const char *fmt, ...)
{
    char text[512];
    va_list ap;
    if (!sim_current()->alive)
        return;
    sim_history_logged(sim_world, event, kv, n);
    if (!sim_world->trace || level < LOG_INFO)
        return;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    printf("# %9.3f t%d | %s: %s\n", (double)sim_world->now / 1e6, sim_world->who, event, text);
}
