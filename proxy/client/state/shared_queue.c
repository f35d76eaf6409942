#include "shared_queue.h"

#include "client.h"
#include "proxy/context/worker.h"
#include "proxy/core/route/sharing.h"
#include "proxy/pool/holds.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "replication/base/bug.h"

enum {
    CHECK_MS = 3,
    /* Followers are released one check later, so that the loop first reads what has arrived meanwhile. */
    LATE_US = SHARE_SLOW_US - CHECK_MS * 1000,
    /* A longer wait for a connection belongs in the pool's queue, where it is shown and limited. */
    LINKING_MAX_US = 100 * 1000
};

static_assert(SHARE_SLOW_US + (CHECK_MS + 2) * 1000 <= 20 * 1000,
              "a slow read delays those behind it by at most 20 ms");

static struct shared_queue *queue_at(struct list_node *n)
{
    return LIST_ENTRY(n, struct shared_queue, node);
}

static void close_queue(struct shared_queue *q)
{
    shared_release_all(q);
    q->room = 0;
}

void shared_reroute(struct worker *w)
{
    LIST_FOR_EACH (n, &w->shared.open)
        close_queue(queue_at(n));
}

static void on_check(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    const usec_t now = worker_now();
    size_t followers = 0;
    LIST_FOR_EACH (n, &w->shared.open) {
        struct shared_queue *q = queue_at(n);
        if (now - q->since >= LINKING_MAX_US)
            close_queue(q);
        followers += q->followers.count;
    }
    LIST_FOR_EACH (n, &w->shared.sent) {
        struct shared_queue *q = queue_at(n);
        if (q->state == SHARED_LATE && !list_empty(&q->followers)) {
            /* The slow read must not keep its followers out of the pool's window. */
            holds_end(q->server);
            shared_release_all(q);
        } else if (now - q->since >= LATE_US) {
            q->state = SHARED_LATE;
        }
        followers += q->followers.count;
    }
    if (followers == 0)
        uv_timer_stop(timer);
}

void shared_start(struct worker *w)
{
    uv_timer_init(&w->loop.uv, &w->shared.timer);
    w->shared.timer.data = w;
    list_init(&w->shared.open);
    list_init(&w->shared.sent);
}

void shared_stop(struct worker *w)
{
    while (!list_empty(&w->shared.open))
        shared_queue_free(queue_at(list_first(&w->shared.open)));
    BUG_ON(!list_empty(&w->shared.sent));
    uv_close((uv_handle_t *)&w->shared.timer, NULL);
}

struct shared_queue *shared_queue_new(struct worker *w, usec_t now)
{
    struct shared_queue *q = slab_get(&w->shared.slab);
    if (!q)
        return NULL;
    q->w = w;
    q->since = now;
    q->room = SHARE_DEPTH;
    list_init(&q->followers);
    list_push_front(&w->shared.open, &q->node);
    return q;
}

void shared_queue_add(struct shared_queue *q, struct client *c)
{
    uv_timer_t *timer = &q->w->shared.timer;
    BUG_ON(q->state >= SHARED_SENT || q->room == 0);
    q->room--;
    wait_begin(&c->session.lease.wait, WAIT_SHARED_READ, &q->followers);
    if (UNLIKELY(!uv_is_active((uv_handle_t *)timer)))
        uv_timer_start(timer, on_check, CHECK_MS, CHECK_MS);
}

struct client *shared_first_follower(const struct shared_queue *q)
{
    BUG_ON(list_empty(&q->followers));
    return client_of(lease_at(list_first(&q->followers)));
}

void shared_queue_lead(struct shared_queue *q, struct client *head)
{
    BUG_ON(q->state != SHARED_COLLECTING);
    head->shared = q;
    q->state = SHARED_LINKING;
}

void shared_queue_advance(struct client *head, struct client *next, usec_t now)
{
    struct shared_queue *q = head->shared;
    BUG_ON(q->state < SHARED_SENT);
    q->owed--;
    q->head_since = now;
    head->shared = NULL;
    next->shared = q;
}

void shared_queue_sent(struct shared_queue *q, struct server *s, usec_t now)
{
    BUG_ON(q->state != SHARED_LINKING);
    list_remove(&q->w->shared.open, &q->node);
    list_push_back(&q->w->shared.sent, &q->node);
    q->state = SHARED_SENT;
    q->server = s;
    holds_share(s);
    q->since = q->head_since = now;
}

void shared_queue_free(struct shared_queue *q)
{
    struct worker *w = q->w;
    shared_release_all(q);
    loop_unschedule(&w->loop, &q->task);
    list_remove(q->state < SHARED_SENT ? &w->shared.open : &w->shared.sent, &q->node);
    slab_put(&w->shared.slab, q);
}

void shared_release(struct client *follower)
{
    BUG_ON(!wait_is_unlinked(&follower->session.lease.wait));
    follower->group->stats.shared_repeats += follower->phase == PHASE_SHARED;
    follower->activity.runs_alone = true;
    wait_end(&follower->session.lease.wait);
    client_wake(follower);
}

void shared_may_rejoin(struct client *c)
{
    c->activity.runs_alone = false;
}

void shared_release_all(struct shared_queue *q)
{
    while (!list_empty(&q->followers))
        shared_release(shared_first_follower(q));
}

void shared_abandon(struct client *head)
{
    struct shared_queue *q = head->shared;
    struct server *s = head->session.server;
    BUG_ON(!q);
    BUG_ON(q->owed > 0 && !s);
    head->shared = NULL;
    for (uint32_t i = 0; i < q->owed; i++)
        if (!answer_expect(s, PL_QUERY, NULL, NULL))
            s->close_after = true;
    shared_queue_free(q);
}
