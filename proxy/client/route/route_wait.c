#include "route_wait.h"

#include "replication/manager.h"
#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/transaction/replica_wait.h"
#include "proxy/client/state/kept_request.h"

/* A session that reads without a pause stays on its replica. When others are behind in their shares it waits for a sample, to choose
 * anew: for so long at most, which is a twentieth of its time (core/route/turns.h). */
static const usec_t TURN_WAIT = TURNS_GAP / 20;

static void on_due(uv_timer_t *t);

/* One timer for all who wait: it is armed for the first of them. */
static void arm(struct worker *w, usec_t at)
{
    if (w->fresh_due && w->fresh_due <= at)
        return;
    const usec_t now = worker_now();
    w->fresh_due = at;
    uv_update_time(&w->loop.uv);
    uv_timer_start(&w->fresh_timer, on_due,
                   at > now ? (uint64_t)((at - now + USEC_PER_MS - 1) / USEC_PER_MS) : 0, 0);
}

void client_route_wait(struct client *c, enum route_reason why)
{
    usec_t wait = c->reads.wait;
    if (c->wait.kind == AWAITS_TURN && wait > TURN_WAIT)
        wait = TURN_WAIT;
    if (why == RR_SHOWN && c->wait.kind != AWAITS_SHOWN) {
        c->wait.kind = AWAITS_SHOWN;
        c->wait.until = 0;
        wait = c->w->conf->routing.monotonic_wait;
    }
    const usec_t until = c->wait.until ? c->wait.until : c->reads.began + wait;
    c->wait.reason = (uint8_t)why;
    client_wait_in(c, &c->w->fresh[c->group->cluster]);
    c->wait.until = until;
    arm(c->w, until);
}

void client_route_settling(struct client *c, usec_t until)
{
    c->wait.reason = RR_DIRTY;
    client_route_pause(c, until);
    c->wait.kind = AWAITS_FLOOR;
}

void client_route_pause(struct client *c, usec_t until)
{
    manager_want_sample(c->w->proxy->manager, c->group->cluster);
    client_wait_in(c, &c->w->fresh[c->group->cluster]);
    c->wait.until = until;
    arm(c->w, until);
}

static bool still_waits(struct client *c, usec_t now)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (UNLIKELY(c->phase == PHASE_DOUBT)) {
        const struct doubt_case *f = &c->doubt->fact;
        return f->status == DOUBT_NOT_ASKED || f->status == DOUBT_IN_PROGRESS ||
               doubt_judge(f, t) == DOUBT_WAIT;
    }
    if (c->wait.kind == AWAITS_FLOOR) {
        if (t)
            freshness_update(&c->session.floor, t, now);
        return !freshness_settled(&c->session.floor);
    }
    return client_route_waits(c, now);
}

/* Those who need wait no more; processing one may change every list, so they are taken out first. */
static void look_again(struct worker *w, int cluster)
{
    struct list *l = &w->fresh[cluster];
    struct list ready;
    const usec_t now = worker_now();
    usec_t next = 0;
    bool behind = false, turning = true;
    list_init(&ready);
    for (struct list_node *n = list_first(l), *after; n; n = after) {
        struct client *c = LIST_ENTRY(n, struct client, session.lease.node);
        after = list_next(l, n);
        if (now < c->wait.until && still_waits(c, now)) {
            next = next && next < c->wait.until ? next : c->wait.until;
            behind |= c->wait.kind == AWAITS_SHOWN;
            turning &= c->wait.kind == AWAITS_TURN;
            continue;
        }
        list_remove(l, n);
        list_push_back(&ready, n);
        c->session.lease.in = &ready;
    }
    if (behind)
        manager_want_shown(w->proxy->manager, cluster);
    else if (next && turning)
        manager_want_turn(w->proxy->manager, cluster);
    else if (next)
        manager_want_sample(w->proxy->manager, cluster);
    if (next)
        arm(w, next);
    while (!list_empty(&ready)) {
        struct client *c = LIST_ENTRY(list_first(&ready), struct client, session.lease.node);
        const usec_t until = c->wait.until;
        const enum client_awaits awaited = c->wait.kind;
        client_wait_end(c);
        c->wait.until = c->doubt ? 0 : until; /* that pause is no wait of its next read */
        c->wait.kind = awaited == AWAITS_SHOWN ? awaited : AWAITS_FRESH;
        /* No server is granted for SHOW tanist.floor, which would end the wait of its request. */
        if (awaited == AWAITS_FLOOR)
            lease_stop_clock(&c->session.lease);
        client_wake(c);
    }
}

void client_route_wake(struct worker *w, int cluster)
{
    client_async_look(w, cluster);
    replica_wait_wake(w);
    if (!list_empty(&w->fresh[cluster]))
        look_again(w, cluster);
}

static void on_due(uv_timer_t *t)
{
    struct worker *w = t->data;
    w->fresh_due = 0;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        client_route_wake(w, i);
}

void client_route_init(struct worker *w)
{
    uv_timer_init(&w->loop.uv, &w->fresh_timer);
    w->fresh_timer.data = w;
}

void client_route_fini(struct worker *w)
{
    uv_close((uv_handle_t *)&w->fresh_timer, NULL);
}
